"""A newer term does not clear votedFor.

So each server votes once in its life.

Test: TestReElection2A
Cause: no vote granted
"""

import _plain as plain


class Raft(plain.Raft):
    def follow(self, term):
        if term > self.currentTerm:
            self.currentTerm, self.state = term, "follower"
            self.persist()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
