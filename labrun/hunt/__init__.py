"""`--hunt`: search for a short scenario that breaks a solution, and print it as a lab test.

A scenario is a number of servers and a list of calls of the harness (`disconnect`, `crash1`, `Start`, ...) with pauses.
Each runs in its own simulated world, and is checked against the lab's checks and the paper's rules. The first scenario
that fails is shrunk as long as it still fails in the same way. If none fails, the first one with a warning is shrunk.

    steps         scenarios and their steps, as data
    scenario      how steps become lines of a lab test
    waits         the states for which steps wait
    habits        the solution's timers and names, with which steps scale their pauses and hold messages
    patterns      sequences of steps for situations that random steps rarely bring about
    boundaries    patterns for each position next to a snapshot's index
    phrases       short forms of steps, for both kinds of patterns
    situations    what a scenario has brought about, so that the hunt can prefer what it has rarely seen
    rounds        the order of the patterns, and which of them have reached their situations
    generate      random scenarios for a part of the lab, and smaller variants of a scenario
    execute       run one scenario in one simulated world
    search        the hunt: generate scenarios until one fails, then shrink it

`labrun.items.hunt_items` runs the hunt as a test of pytest, and reports it.

**Correct Rafts pass.** After the last step, all servers are restarted and connected, and all delays end. Then
there must be one leader (2A), or the servers must agree on a new command (`Config.one`, from 2B on). If only this final
check fails, the scenario runs again with a pause of 7 s before the check, because a Call to a disconnected server may
take up to 7 s. Commands are unique. There are few of them, so that a leader has time to decrease nextIndex by one entry
for each refused AppendEntries. 2A and 2B have no crashes, because their Rafts save no state. In lab 3, clients use the
service during the whole scenario, and the history of their operations is checked.

**A hunt can be repeated.** The seed of the hunt and the solution determine the scenarios and the seeds of their
worlds. With a number of scenarios (`--hunt 500x`), a hunt gives the same result on each machine with the same version
of Python. With a number of seconds (`--hunt 60`), it runs more scenarios on a faster machine. Shrinking is limited by
the number of runs and by time, so a slow machine may print a longer scenario. A hunt starts with the scenario that
failed in the previous hunt. With `-n`, each process has its own seed.
"""
