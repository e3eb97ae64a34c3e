"""The additions to raft.config that scenarios use: held messages, crashes, waits, liveness checks and a walk's steps.

A simulated world loads these modules, like those of labrun.harness.
"""
