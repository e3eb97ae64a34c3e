"""RequestVote returns its reply, and leaves the one that it is given empty.

In Python a function returns its result; Go's handlers fill in a pointer.

Test: TestInitialElection2A
Cause: lost reply
"""

import _plain as plain


class Raft(plain.Raft):
    def RequestVote(self, args, reply):
        mine = plain.RequestVoteReply()
        super().RequestVote(args, mine)
        return mine


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
