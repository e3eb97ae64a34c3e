"""The additions to the harness of every service: the stand-in for Raft, the record of the clerks' RPCs, and walks.

A simulated world loads these modules, like those of labrun.harness.
"""
