"""Start returns the index and the term, but not whether the server leads.

Test: TestBasicAgree2B
Cause: wrong return value
"""

import _plain as plain


class Raft(plain.Raft):
    def Start(self, command):
        index, term, leads = super().Start(command)
        return (index, term) if leads else (index, term, leads)


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
