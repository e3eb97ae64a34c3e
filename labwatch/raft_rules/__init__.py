"""What the rules of Raft know about a trial."""
