"""Tests of labrun.items."""
