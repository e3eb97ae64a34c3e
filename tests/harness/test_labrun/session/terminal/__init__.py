"""Tests of the terminal's output."""
