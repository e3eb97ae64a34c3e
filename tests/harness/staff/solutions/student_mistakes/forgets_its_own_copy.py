"""The leader counts only the followers that have an entry.

With all servers up nothing is wrong.

Test: TestFollowerFailure2B
Cause: majority not committed
"""

import _plain as plain


class Raft(plain.Raft):
    def advanceCommitIndex(self):
        self.matchIndex[self.me] = 0
        majority = sorted(self.matchIndex)[(len(self.peers) - 1) // 2]
        if majority > self.commitIndex and self.log[majority].Term == self.currentTerm:
            self.commitIndex = majority


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
