"""The leader sends its log from PrevLogIndex on, not from the entry after it.

So the placeholder at index 0 arrives as entry 1.

Test: TestBasicAgree2B
Cause: placeholder sent
"""

import _plain as plain


class Raft(plain.Raft):
    def broadcast(self):
        for peer in range(len(self.peers)):
            if peer != self.me:
                prev = self.nextIndex[peer] - 1
                args = plain.AppendEntriesArgs(
                    self.currentTerm, self.me, prev, self.log[prev].Term, self.log[prev:], self.commitIndex
                )
                self.go(self.sendEntries, peer, args)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
