"""Tests of labwatch."""
