"""Tests of labgrade.results.upload."""
