"""Stops its election timer when it becomes the leader, and never starts it again.

A leader needs no timer, but it may become a follower again (Figure 2, Followers). The cluster goes on for as long as
another server can win an election.

Part: 2A
Caught by: TestManyElections2A: expected one leader, got none
Rate: 3%
Cause: no candidate
"""

import raft.raft as base


class Raft(base.Raft):
    hasTimer = True

    def broadcast(self):
        self.hasTimer = False
        super().broadcast()

    def startElection(self):
        if self.hasTimer:
            super().startElection()
        else:
            self.resetElectionTimer()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
