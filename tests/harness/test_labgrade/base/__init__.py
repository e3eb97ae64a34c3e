"""Tests of labgrade.base."""
