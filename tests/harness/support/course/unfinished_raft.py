"""A plain Raft of which a student has written only some steps. `without` returns its source."""

import re
from collections.abc import Collection

# A line that ends in "# step" is there once this step is written, and one with "# no step" until then.
# The mark also holds for the line's block.
SOURCE = """\
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

from raft.api import ApplyMsg

@dataclass
class Entry:
    Term: int = 0
    Command: Any = None

@dataclass
class RequestVoteArgs:
    Term: int = 0
    CandidateId: int = 0
    LastLogIndex: int = 0  # restriction
    LastLogTerm: int = 0  # restriction

@dataclass
class RequestVoteReply:
    Term: int = 0
    VoteGranted: bool = False

@dataclass
class AppendEntriesArgs:
    Term: int = 0
    LeaderId: int = 0
    PrevLogIndex: int = 0  # sending
    PrevLogTerm: int = 0  # sending
    Entries: list[Entry] = field(default_factory=list)  # sending
    LeaderCommit: int = 0  # sending

@dataclass
class AppendEntriesReply:
    Term: int = 0
    Success: bool = False

def go(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()

def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, applyCh)
    go(rf.ticker)
    go(rf.applier)  # applying
    return rf

class Raft:
    def __init__(self, peers, me, applyCh):
        self.mu = threading.Lock()
        self.peers = peers
        self.others = [peer for peer in range(len(peers)) if peer != me]
        self.me = me
        self.applyCh = applyCh
        self.role = "follower"
        self.currentTerm = 0
        self.votedFor = None
        self.log = [Entry()]
        self.commitIndex = 0
        self.lastApplied = 0
        self.resetTimer()

    def GetState(self):
        with self.mu:
            return self.currentTerm, self.role == "leader"  # GetState
            return 0, False  # no GetState

    def Start(self, command):
        with self.mu:
            if self.role == "leader":  # Start
                self.log.append(Entry(self.currentTerm, command))
                return len(self.log) - 1, self.currentTerm, True
            return -1, self.currentTerm, False

    def resetTimer(self):
        self.deadline = time.monotonic() + random.uniform(0.4, 0.8)

    def follow(self, term):
        if term > self.currentTerm:
            self.currentTerm = term
            self.votedFor = None
            self.role = "follower"

    def ticker(self):
        while True:
            with self.mu:  # elections
                if self.role != "leader" and time.monotonic() > self.deadline:
                    self.startElection()
            time.sleep(0.02)

    def startElection(self):  # elections
        self.role = "candidate"
        self.currentTerm += 1
        self.votedFor = self.me
        self.votes = 1  # counting
        self.resetTimer()
        args = RequestVoteArgs(self.currentTerm, self.me, len(self.log) - 1, self.log[-1].Term)  # restriction
        args = RequestVoteArgs(self.currentTerm, self.me)  # no restriction
        for peer in self.others:
            go(self.askForVote, peer, args)

    def askForVote(self, peer, args):  # elections
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:  # counting
            self.follow(reply.Term)
            if reply.VoteGranted and self.role == "candidate" and self.currentTerm == args.Term:
                self.votes += 1
                if self.votes > len(self.peers) // 2:
                    self.role = "leader"
                    self.nextIndex = [len(self.log)] * len(self.peers)  # sending
                    self.matchIndex = [0] * len(self.peers)  # sending
                    go(self.lead, self.currentTerm)  # heartbeats

    def RequestVote(self, args, reply):
        pass  # no voting
        with self.mu:  # voting
            self.follow(args.Term)
            reply.Term = self.currentTerm
            if (args.LastLogTerm, args.LastLogIndex) < (self.log[-1].Term, len(self.log) - 1):  # restriction
                return
            if args.Term == self.currentTerm and self.votedFor in (None, args.CandidateId):
                self.votedFor = args.CandidateId
                reply.VoteGranted = True
                self.resetTimer()

    def lead(self, term):  # heartbeats
        while True:
            with self.mu:
                if self.currentTerm != term:
                    return
                for peer in self.others:
                    go(self.send, peer, self.request(peer))
            time.sleep(0.1)

    def request(self, peer):  # no sending
        return AppendEntriesArgs(self.currentTerm, self.me)

    def request(self, peer):  # sending
        prev = self.nextIndex[peer] - 1
        entries = self.log[prev + 1 :]
        return AppendEntriesArgs(self.currentTerm, self.me, prev, self.log[prev].Term, entries, self.commitIndex)

    def send(self, peer, args):  # heartbeats
        reply = AppendEntriesReply()
        if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with self.mu:
            self.follow(reply.Term)
            if reply.Success and self.currentTerm == args.Term:  # committing
                self.matchIndex[peer] = max(self.matchIndex[peer], args.PrevLogIndex + len(args.Entries))
                self.nextIndex[peer] = self.matchIndex[peer] + 1
                for index in range(self.commitIndex + 1, len(self.log)):
                    copies = 1 + sum(match >= index for match in self.matchIndex)
                    if copies > len(self.peers) // 2 and self.log[index].Term == self.currentTerm:
                        self.commitIndex = index
            if not reply.Success and self.currentTerm == args.Term:  # retrying
                self.nextIndex[peer] = self.matchIndex[peer] + 1

    def AppendEntries(self, args, reply):
        pass  # no following
        with self.mu:  # following
            self.follow(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.role = "follower"
            self.resetTimer()
            reply.Success = True  # no storing
            if args.PrevLogIndex < len(self.log) and self.log[args.PrevLogIndex].Term == args.PrevLogTerm:  # storing
                reply.Success = True
                for index, entry in enumerate(args.Entries, args.PrevLogIndex + 1):
                    if index == len(self.log) or self.log[index].Term != entry.Term:
                        self.log[index:] = [entry]
                last = args.PrevLogIndex + len(args.Entries)  # learning
                self.commitIndex = max(self.commitIndex, min(args.LeaderCommit, last))  # learning

    def applier(self):  # applying
        while True:
            with self.mu:
                indices = range(self.lastApplied + 1, self.commitIndex + 1)
                messages = [ApplyMsg(True, self.log[index].Command, index) for index in indices]
                self.lastApplied = self.commitIndex
            for message in messages:
                self.applyCh.put(message)
            time.sleep(0.02)
"""


def without(steps: Collection[str]) -> str:
    source = SOURCE
    for step in sorted(set(re.findall(r"# (\w+)$", SOURCE, re.MULTILINE))):
        mark = step if step in steps else f"no {step}"
        source = re.sub(rf"(?m)^( *)\S.*  # {mark}\n(\1 .*\n)*", "", source)
    return re.sub(r"  # .*", "", source)
