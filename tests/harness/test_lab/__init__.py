"""Tests of the lab's tests: correct solutions pass them, and each of their checks can fail."""
