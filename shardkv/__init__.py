"""Lab 4, part B: the sharded key/value service (server.py, client.py), its skeleton, and the test harness."""
