"""The parts of kvraft/config.py that lab 4 uses, too: servers that contain a Raft, clerks, and their history."""
