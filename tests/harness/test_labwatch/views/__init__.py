"""Tests of labwatch.views."""
