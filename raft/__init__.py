"""The Raft lab: a reference Raft (raft.py), a skeleton for students (skeleton.py), and the harness (config.py).

The lab's tests are tests/test_2a.py and its siblings.
"""
