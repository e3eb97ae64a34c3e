"""Tests of labrun.labs.lab4."""
