"""The applier waits for a notify before it looks for committed entries.

It misses a notify that comes while it puts a message on applyCh. The next commit wakes it, so the entries stay
unapplied only if no further command comes.

Part: 2B
Caught by: TestConcurrentStarts2B: only N decided for index N; wanted N
Rate: 10%
Cause: nothing applied
"""

import raft.raft as base


class Raft(base.Raft):
    def applier(self):
        while True:
            with self.mu:
                if self.killed():
                    return
                self.applying.wait()
                messages = []
                while self.lastApplied < self.commitIndex:
                    self.lastApplied += 1
                    messages.append(base.ApplyMsg(True, self.log[self.lastApplied].Command, self.lastApplied))
            for message in messages:
                self.applyCh.put(message)


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
