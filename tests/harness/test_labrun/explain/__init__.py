"""Tests of labrun.explain."""
