"""Votes only for a candidate whose last term and last index are both at least its own.

Section 5.4.1 compares the lengths only if the last terms are equal.

Test: TestRejoin2B
Cause: no vote granted
"""

import raft.raft as base


class Raft(base.Raft):
    def RequestVote(self, args, reply):
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            upToDate = args.LastLogTerm >= self.term(self.lastIndex()) and args.LastLogIndex >= self.lastIndex()
            if args.Term == self.currentTerm and self.votedFor in (None, args.CandidateId) and upToDate:
                reply.VoteGranted = True
                self.votedFor = args.CandidateId
                self.persist()
                self.resetElectionTimer()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
