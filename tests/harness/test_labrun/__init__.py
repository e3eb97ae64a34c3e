"""Tests of the pytest plugin that need no solution of the staff."""
