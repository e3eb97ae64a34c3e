"""Decide whether a walk runs on the stand-in for Raft (labrun.labs.service.harness.stand_in_raft), or on the own Raft.

probe   find out whether a service relies on more than the stand-in has
run     run a trial on the Raft that the probe has chosen
"""
