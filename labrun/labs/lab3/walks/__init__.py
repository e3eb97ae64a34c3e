"""Walks: random scenarios of a service, in which the scenario decides what Raft does. Lab 4 uses them, too.

Most mistakes of a service need a state that a real Raft rarely reaches, such as a leader that returns before its
handlers have timed out. A walk knows no mistake. It keeps the service small, so that its steps often meet, and it is
cheap, so that a hunt runs hundreds. The harness has the steps (kvraft._harness.scenarios.walk).

    lines    make and read the steps of a walk
    steps    draw the steps of a walk
    run      execute a walk, and shrink it
    probe    find out whether a service can run on the stand-in for Raft
    stalls   the sweep of stalls: a fixed walk for each line at which a thread can stall

To find more mistakes, add a general kind of step, never a step for one mistake. Measure the gain on mistakes that you
have not seen.
"""
