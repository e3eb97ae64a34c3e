"""Commits nothing as leader until it has caught up after a restart, but only a snapshot ends this state.

The cluster works for as long as the leader is a server that has never restarted.

Part: 2C
Caught by: TestPersist12C: one(N) failed to reach agreement
Rate: 95%
Cause: majority not committed
"""

import raft.raft as base


class Raft(base.Raft):
    def readPersist(self):
        super().readPersist()
        self.recovering = self.currentTerm > 0

    def InstallSnapshot(self, args, reply):
        super().InstallSnapshot(args, reply)
        self.recovering = False

    def advanceCommitIndex(self):
        if not self.recovering:
            super().advanceCommitIndex()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
