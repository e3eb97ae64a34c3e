"""The hunts of lab 2 (labrun.hunt). The written scenarios are in labrun.labs.lab2.scenarios.

parts   the plan of each part
walks   the generator of walks
"""
