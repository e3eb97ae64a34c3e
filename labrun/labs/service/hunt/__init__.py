"""The walks of services (labrun.hunt). The written scenarios are in labrun.labs.service.scenarios.

    walks   the generator of walks, which lab 4 extends
    lines   make and read the lines of a service's walk

In a service's walk, the scenario decides what Raft does. Most mistakes of a service need a state that a real Raft
rarely reaches, such as a leader that returns before its handlers have timed out. A walk keeps the service small, so
that its steps often meet, and it is cheap, so that a hunt runs hundreds. labrun.labs.service.harness.walk has the
steps.
"""
