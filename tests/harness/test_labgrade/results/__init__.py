"""Tests of labgrade.results."""
