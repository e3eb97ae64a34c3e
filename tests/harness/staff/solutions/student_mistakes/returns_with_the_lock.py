"""RequestVote returns early without releasing the lock.

Go has `defer mu.Unlock()`; who writes acquire and release by hand forgets one of the ways out.

Test: TestManyElections2A
Cause: unreleased lock
"""

import _plain as plain


class Raft(plain.Raft):
    def RequestVote(self, args, reply):
        self.mu.acquire()
        if args.Term < self.currentTerm:
            reply.Term = self.currentTerm
            return
        self.mu.release()
        super().RequestVote(args, reply)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
