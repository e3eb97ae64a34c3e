"""Stable storage for the state and the snapshot of a Raft. Its methods are in labrpc/harness/persister.py."""

from labrpc.harness.persister import Buffer, Observer, Persister

__all__ = ["Buffer", "Observer", "Persister"]
