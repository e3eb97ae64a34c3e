"""Tests of labrun.guards."""
