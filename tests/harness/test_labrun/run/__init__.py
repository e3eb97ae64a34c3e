"""Tests of labrun.run."""
