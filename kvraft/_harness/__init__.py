"""The parts of lab 3's harness behind kvraft/config.py: the history of operations, and its checks."""
