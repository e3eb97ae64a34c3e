"""AppendEntries refuses an older term before it sets the term of its reply.

An old leader then hears of a newer term only when another server calls it. The lab's tests pass.

Cause: refusal without the term
"""

import _plain as plain


class Raft(plain.Raft):
    def AppendEntries(self, args, reply):
        with self.mu:
            if args.Term < self.currentTerm:
                return
        super().AppendEntries(args, reply)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
