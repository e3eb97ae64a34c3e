"""Raft with one long-lived replicator thread per peer.

A replicator decides when its peer needs a message, and makes each Call in a short-lived thread. log[0] stands for the
last discarded entry. The applier delivers committed entries in batches; a snapshot from the leader waits for the
applier in pendingSnapshot.
"""

import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"
HEARTBEAT = 0.11


@dataclass
class LogEntry:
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
    Entries: list[LogEntry] = field(default_factory=list)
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


def spawn(target, *args):
    threading.Thread(target=target, args=args, daemon=True).start()


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.readPersist(persister.ReadRaftState())
    spawn(rf.ticker)
    spawn(rf.applier)
    for peer in rf.others:
        spawn(rf.replicator, peer)
    return rf


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.mu = threading.Lock()
        self.applyCond = threading.Condition(self.mu)
        self.sendCond = threading.Condition(self.mu)
        self.dead = threading.Event()
        self.peers = peers
        self.me = me
        self.others = [peer for peer in range(len(peers)) if peer != me]
        self.persister = persister
        self.applyCh = applyCh

        self.currentTerm = 0
        self.votedFor = None
        self.log = [LogEntry()]
        self.lastIncludedIndex = 0
        self.snapshot = b""

        self.role = FOLLOWER
        self.votes = 0
        self.commitIndex = 0
        self.lastApplied = 0
        self.pendingSnapshot = None
        self.nextIndex = [1] * len(peers)
        self.matchIndex = [0] * len(peers)
        self.sendAt = [0.0] * len(peers)
        self.resetTimer()

    def lastIndex(self):
        return self.lastIncludedIndex + len(self.log) - 1

    def pos(self, index):
        return index - self.lastIncludedIndex

    def termAt(self, index):
        return self.log[self.pos(index)].Term

    def persist(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.currentTerm)
        e.Encode(self.votedFor)
        e.Encode(self.lastIncludedIndex)
        e.Encode(self.log)
        self.persister.Save(w.getvalue(), self.snapshot)

    def readPersist(self, data):
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        self.currentTerm = d.Decode(int)
        self.votedFor = d.Decode(int | None)
        self.lastIncludedIndex = d.Decode(int)
        self.log = d.Decode(list[LogEntry])
        self.snapshot = self.persister.ReadSnapshot()
        self.commitIndex = self.lastApplied = self.lastIncludedIndex

    def GetState(self):
        with self.mu:
            return self.currentTerm, self.role == LEADER

    def Start(self, command):
        with self.mu:
            if self.role != LEADER:
                return -1, self.currentTerm, False
            self.log.append(LogEntry(self.currentTerm, command))
            self.persist()
            self.advanceCommit()
            self.wake(self.others)
            return self.lastIndex(), self.currentTerm, True

    def Snapshot(self, index, snapshot):
        with self.mu:
            if index <= self.lastIncludedIndex:
                return
            self.log = [LogEntry(self.termAt(index))] + self.log[self.pos(index) + 1 :]
            self.lastIncludedIndex = index
            self.snapshot = snapshot
            self.persist()

    def Kill(self):
        self.dead.set()
        with self.mu:
            self.applyCond.notify_all()
            self.sendCond.notify_all()

    def killed(self):
        return self.dead.is_set()

    # Elections

    def resetTimer(self):
        self.deadline = time.monotonic() + random.uniform(0.35, 0.7)

    def checkTerm(self, term):
        if term > self.currentTerm:
            self.role = FOLLOWER
            self.currentTerm = term
            self.votedFor = None
            self.persist()

    def ticker(self):
        while not self.dead.wait(0.03):
            with self.mu:
                if self.role == LEADER:
                    self.resetTimer()
                elif time.monotonic() >= self.deadline:
                    self.startElection()

    def startElection(self):
        self.role = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.persist()
        self.resetTimer()
        self.votes = 0
        self.countVote()
        args = RequestVoteArgs(self.currentTerm, self.me, self.lastIndex(), self.termAt(self.lastIndex()))
        for peer in self.others:
            spawn(self.askForVote, peer, args)

    def askForVote(self, peer, args):
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            self.checkTerm(reply.Term)
            if self.role == CANDIDATE and self.currentTerm == args.Term and reply.VoteGranted:
                self.countVote()

    def countVote(self):
        self.votes += 1
        if self.votes > len(self.peers) // 2:
            self.role = LEADER
            self.nextIndex = [self.lastIndex() + 1] * len(self.peers)
            self.matchIndex = [0] * len(self.peers)
            self.wake(self.others)

    def RequestVote(self, args, reply):
        with self.mu:
            self.checkTerm(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm or self.votedFor not in (None, args.CandidateId):
                return
            if (args.LastLogTerm, args.LastLogIndex) >= (self.termAt(self.lastIndex()), self.lastIndex()):
                self.votedFor = args.CandidateId
                self.persist()
                self.resetTimer()
                reply.VoteGranted = True

    # The leader

    def wake(self, peers):
        for peer in peers:
            self.sendAt[peer] = 0.0
        self.sendCond.notify_all()

    def replicator(self, peer):
        with self.mu:
            while not self.killed():
                pause = self.sendAt[peer] - time.monotonic()
                if self.role != LEADER:
                    self.sendCond.wait()
                elif pause > 0.001:
                    self.sendCond.wait(pause)
                else:
                    self.sendAt[peer] = time.monotonic() + HEARTBEAT
                    self.replicate(peer)

    def replicate(self, peer):
        prev = self.nextIndex[peer] - 1
        if prev < self.lastIncludedIndex:
            index = self.lastIncludedIndex
            args = InstallSnapshotArgs(self.currentTerm, self.me, index, self.termAt(index), self.snapshot)
            spawn(self.sendSnapshot, peer, args)
        else:
            entries = self.log[self.pos(prev) + 1 :]
            args = AppendEntriesArgs(self.currentTerm, self.me, prev, self.termAt(prev), entries, self.commitIndex)
            spawn(self.sendEntries, peer, args)

    def sendEntries(self, peer, args):
        reply = AppendEntriesReply()
        if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with self.mu:
            self.checkTerm(reply.Term)
            if self.currentTerm != args.Term:
                return
            if reply.Success:
                self.recordMatch(peer, args.PrevLogIndex + len(args.Entries))
            elif self.matchIndex[peer] < args.PrevLogIndex == self.nextIndex[peer] - 1:
                self.nextIndex[peer] = max(reply.ConflictIndex, self.matchIndex[peer] + 1)
                self.wake([peer])

    def sendSnapshot(self, peer, args):
        reply = InstallSnapshotReply()
        if not self.peers[peer].Call("Raft.InstallSnapshot", args, reply):
            return
        with self.mu:
            self.checkTerm(reply.Term)
            if self.currentTerm == args.Term:
                self.recordMatch(peer, args.LastIncludedIndex)

    def recordMatch(self, peer, index):
        self.matchIndex[peer] = max(self.matchIndex[peer], index)
        self.nextIndex[peer] = self.matchIndex[peer] + 1
        self.advanceCommit()

    def advanceCommit(self):
        self.matchIndex[self.me] = self.lastIndex()
        index = sorted(self.matchIndex, reverse=True)[len(self.peers) // 2]
        if index > self.commitIndex and self.termAt(index) == self.currentTerm:
            self.commit(index)

    # The follower

    def acceptLeader(self, args, reply):
        self.checkTerm(args.Term)
        reply.Term = self.currentTerm
        if args.Term < self.currentTerm:
            return False
        self.role = FOLLOWER
        self.resetTimer()
        return True

    def AppendEntries(self, args, reply):
        with self.mu:
            if not self.acceptLeader(args, reply):
                return
            prev = args.PrevLogIndex
            if prev > self.lastIndex():
                reply.ConflictIndex = self.lastIndex() + 1
                return
            if prev >= self.lastIncludedIndex and self.termAt(prev) != args.PrevLogTerm:
                first = prev
                while first - 1 > self.lastIncludedIndex and self.termAt(first - 1) == self.termAt(prev):
                    first -= 1
                reply.ConflictIndex = first
                return
            for i, entry in enumerate(args.Entries):
                index = prev + 1 + i
                if index <= self.lastIncludedIndex:
                    continue
                if index > self.lastIndex() or self.termAt(index) != entry.Term:
                    del self.log[self.pos(index) :]
                    self.log.extend(args.Entries[i:])
                    self.persist()
                    break
            reply.Success = True
            self.commit(min(args.LeaderCommit, prev + len(args.Entries)))

    def InstallSnapshot(self, args, reply):
        with self.mu:
            index, term = args.LastIncludedIndex, args.LastIncludedTerm
            if not self.acceptLeader(args, reply) or index <= self.commitIndex:
                return
            kept = []
            if index <= self.lastIndex() and self.termAt(index) == term:
                kept = self.log[self.pos(index) + 1 :]
            self.log = [LogEntry(term)] + kept
            self.lastIncludedIndex = index
            self.snapshot = args.Data
            self.persist()
            msg = ApplyMsg(SnapshotValid=True, Snapshot=args.Data, SnapshotTerm=term, SnapshotIndex=index)
            self.pendingSnapshot = msg
            self.commit(index)

    # Applying

    def commit(self, index):
        if index > self.commitIndex:
            self.commitIndex = index
            self.applyCond.notify()

    def applier(self):
        while True:
            with self.mu:
                self.applyCond.wait_for(lambda: self.killed() or self.lastApplied < self.commitIndex)
                if self.killed():
                    return
                if self.pendingSnapshot is not None:
                    batch = [self.pendingSnapshot]
                    self.lastApplied = self.pendingSnapshot.SnapshotIndex
                    self.pendingSnapshot = None
                else:
                    batch = [
                        ApplyMsg(CommandValid=True, Command=self.log[self.pos(i)].Command, CommandIndex=i)
                        for i in range(self.lastApplied + 1, self.commitIndex + 1)
                    ]
                    self.lastApplied = self.commitIndex
            for msg in batch:
                self.applyCh.put(msg)
