"""The diagnoses of a Raft. `order` lists them."""
