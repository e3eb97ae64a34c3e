"""Tests of labrun."""
