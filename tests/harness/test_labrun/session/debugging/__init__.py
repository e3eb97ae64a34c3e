"""Tests of the help for debugging."""
