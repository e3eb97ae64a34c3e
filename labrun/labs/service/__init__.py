"""What all services on Raft share: the diagnoses of one group, scenarios, walks, and isolated servers."""
