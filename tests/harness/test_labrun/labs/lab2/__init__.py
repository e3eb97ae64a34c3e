"""Tests of labrun.labs.lab2."""
