"""Tests of labrun.watchers."""
