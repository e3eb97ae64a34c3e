"""Tests of virtual time and of the race detector."""
