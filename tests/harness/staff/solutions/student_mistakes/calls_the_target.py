"""A thread's target is called instead of passed.

`target=f(x)` runs f at once, here while the ticker holds the lock.

Test: TestReElection2A
Cause: lock taken twice
Cause: Call with a lock held
Cause: called target
"""

import threading

import _plain as plain


class Raft(plain.Raft):
    def go(self, function, *args):
        if function == self.askForVote:
            peer, request = args
            threading.Thread(target=self.askForVote(peer, request), daemon=True).start()
        else:
            super().go(function, *args)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
