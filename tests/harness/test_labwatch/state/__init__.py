"""Tests of labwatch.state."""
