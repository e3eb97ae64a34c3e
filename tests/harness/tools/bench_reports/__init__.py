"""Measure where the report of a failure leads, and how long a student waits for it."""
