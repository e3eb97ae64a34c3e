"""Four workers of a pool make all Calls of a server.

A Call to a server that is cut off takes up to 7 s.

Test: TestManyElections2A
Cause: waits for a Call
Cause: entry of an older term waits
"""

from concurrent.futures import ThreadPoolExecutor

import _plain as plain


class Raft(plain.Raft):
    def __init__(self, peers, me, persister, applyCh):
        self.pool = ThreadPoolExecutor(4)
        super().__init__(peers, me, persister, applyCh)

    def go(self, function, *args):
        if function in (self.askForVote, self.sendEntries):
            self.pool.submit(function, *args)
        else:
            super().go(function, *args)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
