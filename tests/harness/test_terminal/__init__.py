"""Tests of the way in which a run shows its failures."""
