"""Tests of labrun.installation."""
