"""The Raft lab: a reference Raft (raft.py), a skeleton for students (skeleton.py), and the test harness (config.py)."""

from raft._harness import released_names  # noqa: F401 - the old paths of moved modules
