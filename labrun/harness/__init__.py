"""The plugin's additions to the harness of every lab: subclasses that supervise the solution's threads.

They notice calls that hang, end leaked threads and servers without Kill, and name the line of each. A lab adds its own
subclasses in its folder, such as labrun/labs/raft/harness/.

This code uses `threading` and `time`, so a simulated world loads it like the port (lab_files.ATTACHED). It may import
only modules that a world loads, too, or modules without state, threads and clocks.
"""
