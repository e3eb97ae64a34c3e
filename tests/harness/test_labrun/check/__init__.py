"""Tests of labrun.check."""
