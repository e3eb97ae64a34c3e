"""Tests of labrun.labs.raft.harness."""
