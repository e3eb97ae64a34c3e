"""Tests of pytest sessions."""
