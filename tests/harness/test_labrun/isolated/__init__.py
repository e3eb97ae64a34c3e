"""Tests of labrun.isolated."""
