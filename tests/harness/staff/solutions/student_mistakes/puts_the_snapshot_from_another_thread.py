"""The handler of InstallSnapshot starts a thread that puts the snapshot on applyCh.

Meanwhile the applier goes on with the entries after it.

Test: TestSnapshotInstall2D
Cause: applies out of order
"""

import threading

import raft.raft as base


class Raft(base.Raft):
    def InstallSnapshot(self, args, reply):
        super().InstallSnapshot(args, reply)
        with self.mu:
            if message := self.snapshotToApply:
                self.snapshotToApply, self.lastApplied = None, message.SnapshotIndex
                threading.Thread(target=self.applyCh.put, args=(message,), daemon=True).start()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
