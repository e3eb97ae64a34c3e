"""Tests of labgrade.students."""
