"""Tests of a course's work: handouts, submissions, class lists and platforms."""
