"""Keeps its leader while it works, and gives it up when it does not (Ongaro's dissertation, sections 4.2.3 and 6.2).

A server ignores candidates for a while after a request of its leader. A leader that has not heard from a majority for
that long steps down, without a newer term. After three elections in vain, a candidate waits twice as long.
"""

import random
import time

import raft.raft as base

LEASE = 0.4  # s, the shortest election timeout


class Raft(base.Raft):
    heardOfLeader = float("-inf")
    elections = 0  # since it last heard of a leader

    def RequestVote(self, args, reply):
        with self.mu:
            if self.role == base.LEADER or time.monotonic() < self.heardOfLeader + LEASE:
                reply.Term = self.currentTerm
                return
        super().RequestVote(args, reply)

    def AppendEntries(self, args, reply):
        super().AppendEntries(args, reply)
        with self.mu:
            if args.Term == self.currentTerm:
                self.heardOfLeader, self.elections = time.monotonic(), 0

    def startElection(self):
        self.elections += 1
        super().startElection()
        if self.elections > 3:
            self.electionDue += random.uniform(*base.ELECTION_TIMEOUT)

    def becomeLeaderIfElected(self):
        self.heardOf = [time.monotonic()] * len(self.peers)
        super().becomeLeaderIfElected()

    def entriesSender(self, peer):
        return self.noting(peer, super().entriesSender(peer))

    def snapshotSender(self, peer):
        return self.noting(peer, super().snapshotSender(peer))

    def noting(self, peer, send):
        def sendAndNote():
            progress = send()
            with self.mu:
                if progress:
                    self.heardOf[peer] = time.monotonic()
            return progress

        return sendAndNote

    def broadcast(self):
        heard = sum(self.heardOf[peer] > time.monotonic() - 2 * LEASE for peer in self.others)
        if 1 + heard > len(self.peers) // 2:
            super().broadcast()
        else:
            self.stepDown()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf
