"""Run one trial in one process, on real threads or in virtual time."""
