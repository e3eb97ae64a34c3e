"""The facts behind the failures of a Raft."""
