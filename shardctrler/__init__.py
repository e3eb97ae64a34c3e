"""Lab 4, part A: the shard controller (server.py, client.py), its skeleton, and the test harness."""
