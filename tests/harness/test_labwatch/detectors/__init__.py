"""Tests of labwatch.detectors."""
