"""A candidate counts every reply as a vote.

Test: TestRejoin2B
Cause: leader without a majority
Cause: leader lacks a committed entry
"""

import _plain as plain


class Raft(plain.Raft):
    def askForVote(self, peer, args):
        reply = plain.RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            self.follow(reply.Term)
            if self.state == "candidate" and self.currentTerm == args.Term:
                self.votes += 1
                if self.votes > len(self.peers) // 2:
                    self.state = "leader"
                    self.nextIndex = [len(self.log)] * len(self.peers)
                    self.matchIndex = [0] * len(self.peers)
                    self.heartbeatDue = 0.0


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
