"""Watchers of a running trial: they notice hangs, busy loops, refused calls and broken rules."""
