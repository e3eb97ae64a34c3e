"""Lowers nextIndex only if a follower refuses entries, and not if it refuses a heartbeat.

A new leader assumes that its followers have its whole log. One that lacks entries refuses the heartbeats, and stays
behind until the next command. The lab's tests send one in time, so only a warning shows the mistake.

Part: 2B
Caught by: nothing
"""

import _plain as plain


class Raft(plain.Raft):
    def sendEntries(self, peer, args):
        if args.Entries:
            super().sendEntries(peer, args)
            return
        reply = plain.AppendEntriesReply()
        if self.peers[peer].Call("Raft.AppendEntries", args, reply):
            with self.mu:
                self.follow(reply.Term)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
