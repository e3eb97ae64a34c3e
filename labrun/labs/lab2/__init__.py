"""All that the machinery knows about Raft."""
