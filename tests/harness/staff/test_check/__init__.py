"""Tests of --check and --inspect with real trials."""
