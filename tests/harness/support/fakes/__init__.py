"""Journals and recordings that a test writes itself, without running a Raft."""
