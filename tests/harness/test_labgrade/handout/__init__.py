"""Tests of labgrade.handout."""
