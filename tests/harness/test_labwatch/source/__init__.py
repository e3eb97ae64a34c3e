"""Tests of labwatch.source."""
