"""The hunts of lab 4 (labrun.hunt). The written scenarios are in labrun.labs.shards.scenarios.

parts   the plan of each part
walks   the walks of both parts, which extend those of lab 3
"""
