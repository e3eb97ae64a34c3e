"""Tests of labrun.catalog."""
