"""Tests of labgrade.store."""
