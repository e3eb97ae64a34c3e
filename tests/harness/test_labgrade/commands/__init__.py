"""Tests of labgrade.commands."""
