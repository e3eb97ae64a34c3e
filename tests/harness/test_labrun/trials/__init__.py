"""Tests of labrun.trials."""
