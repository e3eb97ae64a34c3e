"""`--hunt`: search for a short scenario that breaks a solution, and print it as a lab test.

A scenario is a number of servers and a list of calls of the harness (`disconnect`, `crash1`, ...) with pauses.
Each runs in its own simulated world, and is checked against the lab's checks and rules. The first scenario
that fails is shrunk for as long as it keeps its failure. If none fails, the first one with a warning is shrunk.
`search` and `shrink` explain the design, the invariants and the limits.

    steps         scenarios and their steps, as data
    plan          what a lab provides for the hunt of one part (`HuntTools.hunts`)
    fixed         scenarios that are written as lab tests, for the traps of an assignment
    stall_sweep   a fixed scenario for each line at which a thread can stall
    activity      the solution's lines and kinds of messages, at which stalls and dense faults aim
    execute       run one scenario in one simulated world
    rounds        the order of the patterns, and which of them have reached their situations
    shrink        the smaller variants of a failing scenario, and their order
    search        the hunt: generate scenarios until one fails, then shrink it

`labrun.items.hunt_items` runs the hunt as a test of pytest, and reports it.

**A hunt can be repeated.** The seed of the hunt and the solution determine the scenarios and the seeds of their
worlds. With a number of scenarios (`--hunt 500x`), a hunt gives the same result on each machine with the same version
of Python. With a number of seconds (`--hunt 60`), a faster machine runs more scenarios, and may print a shorter one. A
hunt starts with the scenario that failed in the previous hunt. With `-n`, each process has its own seed.
"""
