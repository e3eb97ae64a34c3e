"""Tests of labrun.run.isolated."""
