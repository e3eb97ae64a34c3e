"""Tests of labwatch.findings."""
