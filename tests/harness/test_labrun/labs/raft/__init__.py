"""Tests of labrun.labs.raft."""
