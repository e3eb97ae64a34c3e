"""Tests of labrun.labs.service."""
