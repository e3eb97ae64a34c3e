"""Tests of labrun.harness."""
