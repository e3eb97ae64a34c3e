"""Tests of labrun.labs.lab3."""
