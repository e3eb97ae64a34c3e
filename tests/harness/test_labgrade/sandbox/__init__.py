"""Tests of labgrade.sandbox."""
