"""The fields of the reply have no types, so they are no fields.

`Term = 0` in a dataclass is an attribute of the class. labgob sends fields.

Test: TestInitialElection2A
Cause: field without a type
"""

from dataclasses import dataclass

import _plain as plain


@dataclass
class VoteReply:
    Granted = False
    Term: int = 0


class Raft(plain.Raft):
    def RequestVote(self, args, reply):
        mine = plain.RequestVoteReply()
        super().RequestVote(args, mine)
        reply.Term, reply.Granted = mine.Term, mine.VoteGranted

    def askForVote(self, peer, args):
        reply = VoteReply()
        if self.peers[peer].Call("Raft.RequestVote", args, reply):
            with self.mu:
                self.follow(reply.Term)
                if reply.Granted:
                    self.state = "leader"


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
