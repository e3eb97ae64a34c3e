"""The ticker sleeps for 20 s, as its author thinks of milliseconds.

Go writes 20 * time.Millisecond; Python's sleep takes seconds.

Test: TestInitialElection2A
Cause: long sleep
Cause: no candidate
"""

import time

import _plain as plain

TICK = 20


class Raft(plain.Raft):
    def ticker(self):
        while not self.dead:
            with self.mu:
                if self.state != "leader" and time.monotonic() >= self.electionDue:
                    self.startElection()
            time.sleep(TICK)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
