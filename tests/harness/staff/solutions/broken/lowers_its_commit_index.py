"""Takes commitIndex from every AppendEntries, also if that lowers it.

Figure 2 says "if leaderCommit > commitIndex" (AppendEntries, rule 5). An overtaken request has an older LeaderCommit,
and the follower then applies entries a second time. The services of parts 2A to 2C do not mind; the paper's rules do.

Part: 2C
Caught by: nothing
"""

import _plain as plain


class Raft(plain.Raft):
    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        with self.mu:
            if reply.Success:
                self.commitIndex = min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries))


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
