"""AppendEntries never sets Success.

The author took it for the caller's.

Test: TestBasicAgree2B
Cause: entries refused
"""

import _plain as plain


class Raft(plain.Raft):
    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        reply.Success = False


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
