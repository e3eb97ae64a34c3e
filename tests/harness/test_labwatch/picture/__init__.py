"""Tests of labwatch.picture."""
