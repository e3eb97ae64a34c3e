"""Draws its election timeout in a default argument, which Python evaluates only once.

So all servers have the same timeout for ever (section 5.2). As in same_election_timeout_on_a_tick, their ticks drift
apart, and elections succeed nevertheless. Only a warning shows the mistake.

Part: 2A
Caught by: nothing
"""

import random
import time

import _plain as plain


class Raft(plain.Raft):
    def resetElectionTimer(self, timeout=random.uniform(0.3, 0.5)):  # noqa: B008 - the mistake
        self.electionDue = time.monotonic() + timeout


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
