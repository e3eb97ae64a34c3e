"""Tests of labrun.solution."""
