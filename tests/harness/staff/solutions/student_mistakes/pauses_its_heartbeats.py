"""The leader once sends no heartbeats for 1.2 s, so another is elected while an entry is on its way.

The new leader may not commit it: section 5.4.2.

Test: TestBasicAgree2B
Cause: entry of an older term waits
"""

import time

import _plain as plain


class Raft(plain.Raft):
    def Start(self, command):
        answer = super().Start(command)
        if answer[2]:
            self.heartbeatDue += 1.2
        return answer

    def advanceCommitIndex(self):
        time.sleep(0)
        if self.heartbeatDue < time.monotonic() + 0.2:
            super().advanceCommitIndex()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
