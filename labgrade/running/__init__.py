"""Run the missing trials of a class, on this machine or on a cluster."""
