"""The model of Raft in a trial: the fields of its messages, and its terms, roles, leaders and logs."""
