"""From the files that a student handed in to one Raft that can run."""
