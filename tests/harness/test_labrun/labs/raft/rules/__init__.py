"""Tests of the rules of the Raft paper."""
