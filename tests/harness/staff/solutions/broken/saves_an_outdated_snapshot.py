"""Saves the snapshot in InstallSnapshot before it looks whether the snapshot is newer than its own.

A delayed request then replaces the saved snapshot by an older one, and the entries between the two are lost at the next
restart (Figure 13, rule 5). The lab's network hardly delays requests; in a hunt, a warning shows the mistake.

Part: 2D
Caught by: nothing
"""

import raft.raft as base


class Raft(base.Raft):
    def InstallSnapshot(self, args, reply):
        with self.mu:
            self.persist(args.Data)
        super().InstallSnapshot(args, reply)


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
