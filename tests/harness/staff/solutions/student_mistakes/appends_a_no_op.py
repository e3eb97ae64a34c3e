"""A new leader appends an entry without a command.

Section 8 of the paper does so; the lab expects the first command at index 1.

Test: TestBasicAgree2B
Cause: wrong first index
"""

import _plain as plain


class Raft(plain.Raft):
    def broadcast(self):
        if self.log[-1].Term < self.currentTerm:
            self.log.append(plain.LogEntry(self.currentTerm))
        super().broadcast()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
