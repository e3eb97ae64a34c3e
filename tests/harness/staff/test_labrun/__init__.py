"""Tests of the pytest plugin that run the staff's solutions."""
