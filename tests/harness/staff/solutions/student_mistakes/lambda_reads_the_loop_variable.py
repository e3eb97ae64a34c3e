"""The threads that ask for votes read the loop's variable when they run.

A closure holds the variable, not its value, so most requests go to the last peer. Its vote may then count twice.

Test: TestReElection2A
Cause: late binding
Cause: leader without a majority
"""

import threading

import _plain as plain


class Raft(plain.Raft):
    def startElection(self):
        self.state = "candidate"
        self.currentTerm += 1
        self.votedFor, self.votes = self.me, 1
        self.persist()
        self.resetElectionTimer()
        args = plain.RequestVoteArgs(self.currentTerm, self.me, len(self.log) - 1, self.log[-1].Term)
        for peer in range(len(self.peers)):
            if peer != self.me:
                self.go(lambda: self.askForVote(peer, args))  # noqa: B023

    def go(self, function, *args):
        threading.Thread(target=function, args=args, daemon=True).start()


def Make(peers, me, persister, applyCh):
    return plain.make(Raft, peers, me, persister, applyCh)
