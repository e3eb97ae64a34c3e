"""Tests of labrun.run.watchers."""
