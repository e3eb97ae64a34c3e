"""A leader that hears of a newer term adopts it, and remains leader.

It forgets that the term's number is not all that changes (Figure 2, All Servers, rule 2).

Test: TestRejoin2B
Cause: leads on in a newer term
Cause: two leaders
"""

import _plain as plain


class Raft(plain.Raft):
    def follow(self, term):
        if term > self.currentTerm:
            self.currentTerm, self.votedFor = term, -1
            self.persist()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
