"""Lab 2, Raft. Other code reaches it through its `description` and its `tools`."""
