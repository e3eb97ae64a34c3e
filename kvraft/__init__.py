"""Lab 3: a key/value service on Raft (server.py, client.py), its skeleton, and the test harness."""

from raft._harness import released_names  # noqa: F401 - the old paths of moved modules
