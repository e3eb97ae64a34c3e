"""Tests of labrun.labs."""
