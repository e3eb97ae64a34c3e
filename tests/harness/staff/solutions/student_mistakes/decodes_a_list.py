"""What was saved is decoded as a `list`, so the log consists of dicts.

labgob cannot know the class of the elements.

Test: TestPersist12C
Cause: decodes dicts
"""

import io

import _plain as plain

import labgob
from raft.persister import Persister


class Raft(plain.Raft):
    def __init__(self, peers, me, persister, applyCh):
        super().__init__(peers, me, Persister(), applyCh)
        self.persister = persister
        if data := persister.ReadRaftState():
            d = labgob.NewDecoder(io.BytesIO(data))
            self.currentTerm, self.votedFor, self.log = d.Decode(int), d.Decode(int), d.Decode(list)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
