"""Tests of labgrade."""
