"""The hunts of lab 2 (labrun.hunt). The written scenarios are in labrun.labs.raft.scenarios.

parts   the plan of each part
walks   the generator of walks
"""
