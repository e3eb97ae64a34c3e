"""Watchers of a running trial: they notice hangs, busy loops, a busy machine and broken rules."""
