"""Tests of the harness in raft/."""
