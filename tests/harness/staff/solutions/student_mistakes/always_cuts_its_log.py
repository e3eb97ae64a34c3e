"""Replaces everything behind PrevLogIndex, whatever AppendEntries brings.

Test: TestUnreliableAgree2C
Test: TestCount2B
Cause: removes an entry
Cause: loses acknowledged entries
"""

import _plain as plain


class Raft(plain.Raft):
    def AppendEntries(self, args, reply):
        with self.mu:
            self.follow(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.state = "follower"
            self.resetElectionTimer()
            reply.Next = min(args.PrevLogIndex, len(self.log))
            if reply.Next < len(self.log) and self.log[reply.Next].Term == args.PrevLogTerm:
                self.log = self.log[: args.PrevLogIndex + 1] + args.Entries
                self.persist()
                self.commitIndex = max(self.commitIndex, min(args.LeaderCommit, len(self.log) - 1))
                reply.Success = True


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
