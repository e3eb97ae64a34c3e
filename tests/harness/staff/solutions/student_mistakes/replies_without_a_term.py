"""No reply says in which term its sender is.

An old leader then hears of a newer term only when another server calls it. The lab's tests pass.

Cause: no term in replies
"""

import _plain as plain


class Raft(plain.Raft):
    def RequestVote(self, args, reply):
        super().RequestVote(args, reply)
        reply.Term = 0

    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        reply.Term = 0


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
