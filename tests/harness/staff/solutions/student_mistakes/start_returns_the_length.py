"""Start returns the length of the log, which begins with a placeholder for entry 0.

The first command has index 1 on applyCh, but the lab waits for it at index 2.

Test: TestBasicAgree2B
Cause: wrong first index
"""

import _plain as plain


class Raft(plain.Raft):
    def Start(self, command):
        index, term, isLeader = super().Start(command)
        return index + isLeader, term, isLeader


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
