"""Helpers of raft/config.py, which check the types that Go's compiler would, and word the facts of a failure."""
