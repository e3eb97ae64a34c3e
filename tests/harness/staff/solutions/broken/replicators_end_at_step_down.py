"""Stops sending for good when it loses office, as threads for each peer do that only Make starts.

If the server wins again, it sends nothing. Its followers time out, and one of them takes over.

Part: 2A
Caught by: nothing
"""

import raft.raft as base


class Raft(base.Raft):
    stopped = False

    def stepDown(self):
        if self.role == base.LEADER:
            self.stopped = True
        super().stepDown()

    def replicate(self, peer):
        if not self.stopped:
            super().replicate(peer)


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
