"""The parts of the harness behind raft/config.py. A student need not read them."""
