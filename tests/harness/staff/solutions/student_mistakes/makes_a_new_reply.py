"""AppendEntries assigns a new object to its parameter `reply`.

The caller keeps the object that it has passed.

Test: TestBasicAgree2B
Cause: lost reply
"""

import _plain as plain


class Raft(plain.Raft):
    def AppendEntries(self, args, reply):
        reply = plain.AppendEntriesReply()
        super().AppendEntries(args, reply)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
