"""Start returns -1 as its term.

Only its index was looked at in part 2B's first test.

Test: TestConcurrentStarts2B
Cause: wrong term from Start
"""

import _plain as plain


class Raft(plain.Raft):
    def Start(self, command):
        index, _, isLeader = super().Start(command)
        return index, -1, isLeader


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
