"""Notes that it has won, so that further votes do not make it the leader again, and never resets this flag.

A former leader then gets the votes of a majority, and remains a candidate. Another server usually wins the next term.

Part: 2A
Caught by: TestManyElections2A: expected one leader, got none
Rate: 3%
Cause: winner does not lead
"""

import raft.raft as base


class Raft(base.Raft):
    hasWon = False

    def becomeLeaderIfElected(self):
        if not self.hasWon:
            super().becomeLeaderIfElected()
            self.hasWon = self.role == base.LEADER


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
