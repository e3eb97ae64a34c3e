"""A leader's own election timer goes on, so it starts elections that it wins.

The lab's tests pass, with the warning that the term changed.

Cause: heartbeats pause
Cause: needless election
"""

import time

import _plain as plain


class Raft(plain.Raft):
    def ticker(self):
        while not self.dead:
            with self.mu:
                now = time.monotonic()
                if now >= self.electionDue:
                    self.startElection()
                elif self.state == "leader" and now >= self.heartbeatDue:
                    self.heartbeatDue = now + plain.HEARTBEAT
                    self.broadcast()
            time.sleep(plain.TICK)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
