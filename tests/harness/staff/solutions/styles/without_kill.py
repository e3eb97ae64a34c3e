"""A Raft as the course's current pages describe it: no Kill, no CondInstallSnapshot, and only Save.

Its loops never end. One thread sleeps between elections, one between heartbeats, and the applier waits for a Condition.
As in Go, some methods release the lock with a call instead of a `with` block.
"""

import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg


@dataclass
class Entry:
    Term: int = 0
    Command: Any = None


@dataclass
class RequestVoteArgs:
    Term: int = 0
    CandidateId: int = 0
    LastLogIndex: int = 0
    LastLogTerm: int = 0


@dataclass
class RequestVoteReply:
    Term: int = 0
    VoteGranted: bool = False


@dataclass
class AppendEntriesArgs:
    Term: int = 0
    LeaderId: int = 0
    PrevLogIndex: int = 0
    PrevLogTerm: int = 0
    Entries: list[Entry] = field(default_factory=list)
    LeaderCommit: int = 0


@dataclass
class AppendEntriesReply:
    Term: int = 0
    Success: bool = False
    ConflictIndex: int = 0


@dataclass
class InstallSnapshotArgs:
    Term: int = 0
    LeaderId: int = 0
    LastIncludedIndex: int = 0
    LastIncludedTerm: int = 0
    Data: bytes = b""


@dataclass
class InstallSnapshotReply:
    Term: int = 0


def go(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    for loop in (rf.ticker, rf.heartbeats, rf.applier):
        go(loop)
    return rf


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.mu = threading.Lock()
        self.committed = threading.Condition(self.mu)
        self.peers = peers
        self.me = me
        self.persister = persister
        self.applyCh = applyCh
        self.currentTerm = 0
        self.votedFor = None
        self.first = 0  # the index of log[0], with which the snapshot ends
        self.log = [Entry()]
        self.snapshot = persister.ReadSnapshot() or None
        self.readPersist(persister.ReadRaftState())
        self.commitIndex = self.lastApplied = self.first
        self.state = "follower"
        self.voters = set()
        self.nextIndex = {}
        self.matchIndex = {}
        self.sending = set()  # peers for which Start has started a thread that has not read the log yet
        self.postponeElection()

    def GetState(self):
        self.mu.acquire()
        state = self.currentTerm, self.state == "leader"
        self.mu.release()
        return state

    def PersistBytes(self):
        with self.mu:
            return self.persister.RaftStateSize()

    def Start(self, command):
        with self.mu:
            if self.state != "leader":
                return -1, self.currentTerm, False
            self.log.append(Entry(self.currentTerm, command))
            self.persist()
            for peer in self.nextIndex:
                if peer not in self.sending:
                    self.sending.add(peer)
                    go(self.replicate, peer)
            return self.lastIndex(), self.currentTerm, True

    def Snapshot(self, index, snapshot):
        with self.mu:
            if index > self.first:
                self.log = self.log[index - self.first :]
                self.first, self.snapshot = index, snapshot
                self.persist()

    def persist(self):
        w = io.BytesIO()
        labgob.NewEncoder(w).Encode((self.currentTerm, self.votedFor, self.first))
        labgob.NewEncoder(w).Encode(self.log)
        self.persister.Save(w.getvalue(), self.snapshot)

    def readPersist(self, data):
        if data:
            d = labgob.NewDecoder(io.BytesIO(data))
            self.currentTerm, self.votedFor, self.first = d.Decode(tuple)
            self.log = d.Decode(list[Entry])

    def lastIndex(self):
        return self.first + len(self.log) - 1

    def termAt(self, index):
        return self.log[index - self.first].Term

    def postponeElection(self):
        self.deadline = time.monotonic() + 0.4 + random.random() * 0.4

    def isCurrent(self, term):
        """Follow a newer term, and return whether `term` is the current one."""
        if term > self.currentTerm:
            if self.state == "leader":
                self.postponeElection()
            self.currentTerm, self.votedFor, self.state = term, None, "follower"
            self.persist()
        return term == self.currentTerm

    def ticker(self):
        while True:
            self.mu.acquire()
            if self.state != "leader" and time.monotonic() > self.deadline:
                self.currentTerm += 1
                self.state, self.votedFor, self.voters = "candidate", self.me, {self.me}
                self.persist()
                self.postponeElection()
                args = RequestVoteArgs(self.currentTerm, self.me, self.lastIndex(), self.log[-1].Term)
                for peer in range(len(self.peers)):
                    if peer != self.me:
                        go(self.sendRequestVote, peer, args)
            self.mu.release()
            time.sleep(0.02 + random.random() * 0.03)

    def sendRequestVote(self, peer, args):
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            self.isCurrent(reply.Term)
            if reply.VoteGranted and (self.state, self.currentTerm) == ("candidate", args.Term):
                self.voters.add(peer)
                if 2 * len(self.voters) > len(self.peers):
                    self.state = "leader"
                    self.nextIndex = {i: self.lastIndex() + 1 for i in range(len(self.peers)) if i != self.me}
                    self.matchIndex = dict.fromkeys(self.nextIndex, 0)
                    self.broadcast()

    def RequestVote(self, args, reply):
        with self.mu:
            is_new_enough = (args.LastLogTerm, args.LastLogIndex) >= (self.log[-1].Term, self.lastIndex())
            if self.isCurrent(args.Term) and self.votedFor in (None, args.CandidateId) and is_new_enough:
                self.votedFor = args.CandidateId
                self.persist()
                self.postponeElection()
                reply.VoteGranted = True
            reply.Term = self.currentTerm

    def heartbeats(self):
        while True:
            time.sleep(0.11)
            with self.mu:
                if self.state == "leader":
                    self.broadcast()

    def broadcast(self):
        for peer in self.nextIndex:
            go(self.replicate, peer)

    def replicate(self, peer):
        with self.mu:
            self.sending.discard(peer)
            if self.state != "leader":
                return
            prev = self.nextIndex[peer] - 1
            if prev < self.first:
                args = InstallSnapshotArgs(self.currentTerm, self.me, self.first, self.log[0].Term, self.snapshot)
                method, reply, last = "Raft.InstallSnapshot", InstallSnapshotReply(), self.first
            else:
                entries = self.log[prev + 1 - self.first :]
                args = AppendEntriesArgs(self.currentTerm, self.me, prev, self.termAt(prev), entries, self.commitIndex)
                method, reply, last = "Raft.AppendEntries", AppendEntriesReply(), self.lastIndex()
        if not self.peers[peer].Call(method, args, reply):
            return
        with self.mu:
            if not self.isCurrent(reply.Term) or self.currentTerm != args.Term:
                return
            if getattr(reply, "Success", True):
                self.matchIndex[peer] = max(self.matchIndex[peer], last)
                self.nextIndex[peer] = self.matchIndex[peer] + 1
                self.countReplicas()
            elif self.nextIndex[peer] == prev + 1 and self.matchIndex[peer] < reply.ConflictIndex <= prev:
                self.nextIndex[peer] = reply.ConflictIndex
                go(self.replicate, peer)
            elif self.nextIndex[peer] == prev + 1:
                self.nextIndex[peer] = self.matchIndex[peer] + 1

    def countReplicas(self):
        index = sorted([self.lastIndex(), *self.matchIndex.values()], reverse=True)[len(self.peers) // 2]
        if index > self.commitIndex and self.termAt(index) == self.currentTerm:
            self.commit(index)

    def commit(self, index):
        self.commitIndex = max(self.commitIndex, index)
        self.committed.notify()

    def acceptsLeader(self, args, reply):
        is_current = self.isCurrent(args.Term)
        reply.Term = self.currentTerm
        if is_current:
            self.state = "follower"
            self.postponeElection()
        return is_current

    def AppendEntries(self, args, reply):
        with self.mu:
            if not self.acceptsLeader(args, reply):
                return
            prev = args.PrevLogIndex
            if prev > self.lastIndex():
                reply.ConflictIndex = self.lastIndex() + 1
                return
            if prev > self.first and (term := self.termAt(prev)) != args.PrevLogTerm:
                reply.ConflictIndex = next(i for i in range(self.first + 1, prev + 1) if self.termAt(i) == term)
                return
            for index, entry in enumerate(args.Entries, prev + 1):
                if index > self.first and (index > self.lastIndex() or self.termAt(index) != entry.Term):
                    self.log = self.log[: index - self.first] + args.Entries[index - prev - 1 :]
                    self.persist()
                    break
            reply.Success = True
            self.commit(min(args.LeaderCommit, prev + len(args.Entries)))

    def InstallSnapshot(self, args, reply):
        with self.mu:
            index, term = args.LastIncludedIndex, args.LastIncludedTerm
            if self.acceptsLeader(args, reply) and index > self.commitIndex:
                has_entry = index <= self.lastIndex() and self.termAt(index) == term
                self.log = self.log[index - self.first :] if has_entry else [Entry(term)]
                self.first, self.snapshot = index, args.Data
                self.persist()
                self.commit(index)

    def applier(self):
        while True:
            with self.mu:
                self.committed.wait_for(lambda: self.lastApplied < self.commitIndex)
                if self.lastApplied < self.first:
                    self.lastApplied = self.first
                    message = ApplyMsg(
                        SnapshotValid=True,
                        Snapshot=self.snapshot,
                        SnapshotTerm=self.log[0].Term,
                        SnapshotIndex=self.first,
                    )
                else:
                    self.lastApplied += 1
                    command = self.log[self.lastApplied - self.first].Command
                    message = ApplyMsg(CommandValid=True, Command=command, CommandIndex=self.lastApplied)
            self.applyCh.put(message)
