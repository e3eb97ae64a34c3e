"""The facts behind a failed trial: the few changes of fields that matter, each with its line (labwatch.state).

    1.713 s  server 2  votedFor: -1 -> 0  in RequestVote (myraft.py:169)
    2.401 s  server 2  votedFor: 0 -> -1  in sendEntries (myraft.py:194)
    2.401 s  server 2  votedFor: -1 -> 1  in RequestVote (myraft.py:169)

A fact only repeats what was recorded, in the solution's own names, so it is true even if it was badly chosen.
`selection` has the order in which the choices are tried. Each choice is a generator that yields the most telling facts
first.
"""
