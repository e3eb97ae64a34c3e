"""Tests of labrun.session.items."""
