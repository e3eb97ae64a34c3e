"""Tests of labgrade.running."""
