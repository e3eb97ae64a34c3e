"""Tests of labgrade.submissions."""
