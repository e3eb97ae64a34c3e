"""Read the stacks of a solution's threads, to report hangs and to end leaked threads.

These modules use `threading`, so a simulated world loads them, as it does the harness.
"""
