"""Tests of labgrade.platforms."""
