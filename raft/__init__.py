"""The Raft lab: a reference Raft (raft.py), a skeleton for students (skeleton.py), and the test harness (config.py).

Importing this package appends a finder to `sys.meta_path`, so that the old paths of moved modules still work.
"""

from raft._harness import released_names  # noqa: F401 - the old paths of moved modules
