"""ApplyMsg is made from the command and its index, without their names.

The first field is CommandValid.

Test: TestBasicAgree2B
Message: the first argument of ApplyMsg is CommandValid
"""

import time

import _plain as plain

from raft.api import ApplyMsg


class Raft(plain.Raft):
    def applier(self):
        while not self.commitIndex:
            time.sleep(0.01)
        self.applyCh.put(ApplyMsg(self.log[1].Command, 1))


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
