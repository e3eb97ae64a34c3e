"""A vote counts in whatever term it arrives.

The reply's request is not compared with the current term.

Test: TestFigure8Unreliable2C
Cause: counts an older vote
Cause: leader without a majority
Cause: leader lacks a committed entry
"""

import _plain as plain


class Raft(plain.Raft):
    def askForVote(self, peer, args):
        reply = plain.RequestVoteReply()
        if self.peers[peer].Call("Raft.RequestVote", args, reply):
            with self.mu:
                self.follow(reply.Term)
                if reply.VoteGranted and self.state == "candidate":
                    self.votes += 1
                    if self.votes > len(self.peers) // 2:
                        self.state = "leader"
                        self.nextIndex = [len(self.log)] * len(self.peers)
                        self.matchIndex = [0] * len(self.peers)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
