"""Raft with one lock, condition variables, a replicator thread for each peer, and a class for the log."""

import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"
NO_VOTE = -1
HEARTBEAT_INTERVAL = 0.1
MIN_SEND_INTERVAL = 0.01


@dataclass
class Entry:
    term: int = 0
    command: Any = None


@dataclass
class RequestVoteArgs:
    term: int = 0
    candidateId: int = 0
    lastLogIndex: int = 0
    lastLogTerm: int = 0


@dataclass
class RequestVoteReply:
    term: int = 0
    voteGranted: bool = False


@dataclass
class AppendEntriesArgs:
    term: int = 0
    leaderId: int = 0
    prevLogIndex: int = 0
    prevLogTerm: int = 0
    entries: list[Entry] = field(default_factory=list)
    leaderCommit: int = 0


@dataclass
class AppendEntriesReply:
    term: int = 0
    success: bool = False
    conflictTerm: int = 0  # 0 if the follower has no entry at prevLogIndex
    conflictIndex: int = 0


@dataclass
class InstallSnapshotArgs:
    term: int = 0
    leaderId: int = 0
    lastIncludedIndex: int = 0
    lastIncludedTerm: int = 0
    data: bytes = b""


@dataclass
class InstallSnapshotReply:
    term: int = 0


class Log:
    """The entries after the snapshot, addressed by their Raft index."""

    def __init__(self, snapshotIndex=0, snapshotTerm=0, entries=()):
        self.snapshotIndex = snapshotIndex
        self.snapshotTerm = snapshotTerm
        self.entries = list(entries)

    def position(self, index):
        return index - self.snapshotIndex - 1

    def lastIndex(self):
        return self.snapshotIndex + len(self.entries)

    def lastTerm(self):
        return self.term(self.lastIndex())

    def get(self, index):
        return self.entries[self.position(index)]

    def term(self, index):
        return self.snapshotTerm if index == self.snapshotIndex else self.get(index).term

    def has(self, index, term):
        return self.snapshotIndex <= index <= self.lastIndex() and self.term(index) == term

    def since(self, index):
        return self.entries[self.position(index) :]

    def append(self, entry):
        self.entries.append(entry)

    def merge(self, first, entries):
        """Store `entries` from index `first` on, and return whether the log has changed."""
        for index, entry in enumerate(entries, first):
            if not self.has(index, entry.term):
                del self.entries[self.position(index) :]
                self.entries.extend(entries[index - first :])
                return True
        return False

    def indicesOf(self, term):
        return [index for index, entry in enumerate(self.entries, self.snapshotIndex + 1) if entry.term == term]

    def compact(self, index, term):
        """Discard the entries up to `index`. Keep the later ones only if the log agrees with the snapshot."""
        self.entries = self.since(index + 1) if self.has(index, term) else []
        self.snapshotIndex = index
        self.snapshotTerm = term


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
        self.votedFor = NO_VOTE
        self.log = Log()
        self.snapshot = b""

        self.state = FOLLOWER
        self.votes = 0
        self.commitIndex = 0
        self.lastApplied = 0
        self.nextIndex = dict.fromkeys(self.others, 1)
        self.matchIndex = dict.fromkeys(self.others, 0)
        self.sendAt = dict.fromkeys(self.others, 0.0)  # when each replicator sends its next message
        self.resetElectionTimer()

    def GetState(self):
        with self.mu:
            return self.currentTerm, self.state == LEADER

    def Start(self, command):
        with self.mu:
            if self.state != LEADER:
                return -1, self.currentTerm, False
            self.log.append(Entry(self.currentTerm, command))
            self.persist()
            self.sendNow(self.others)
            return self.log.lastIndex(), self.currentTerm, True

    def Snapshot(self, index, snapshot):
        with self.mu:
            if index <= self.log.snapshotIndex:
                return
            self.log.compact(index, self.log.term(index))
            self.snapshot = snapshot
            self.persist()

    def Kill(self):
        self.dead.set()
        with self.mu:
            self.applyCond.notify_all()
            self.sendCond.notify_all()

    def killed(self):
        return self.dead.is_set()

    # Persistence

    def persist(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.currentTerm)
        e.Encode(self.votedFor)
        e.Encode(self.log.snapshotIndex)
        e.Encode(self.log.snapshotTerm)
        e.Encode(self.log.entries)
        self.persister.Save(w.getvalue(), self.snapshot)

    def readPersist(self, data):
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        self.currentTerm = d.Decode(int)
        self.votedFor = d.Decode(int)
        self.log = Log(d.Decode(int), d.Decode(int), d.Decode(list[Entry]))
        self.snapshot = self.persister.ReadSnapshot()
        self.commitIndex = self.lastApplied = self.log.snapshotIndex

    # Helpers; the caller holds the lock

    def resetElectionTimer(self):
        self.electionDeadline = time.monotonic() + random.uniform(0.3, 0.6)

    def isMajority(self, count):
        return count > len(self.peers) // 2

    def stepDown(self, term):
        if self.state == LEADER:
            self.resetElectionTimer()
        self.state = FOLLOWER
        self.currentTerm = term
        self.votedFor = NO_VOTE
        self.persist()

    def acceptLeader(self, term):
        """Follow the sender of a request and return True, unless its term is outdated."""
        if term < self.currentTerm:
            return False
        if term > self.currentTerm:
            self.stepDown(term)
        self.state = FOLLOWER
        self.resetElectionTimer()
        return True

    def replyCounts(self, args, reply, state):
        """Adopt a newer term, and return whether this server is still in the request's term and state."""
        if reply.term > self.currentTerm:
            self.stepDown(reply.term)
        return self.state == state and self.currentTerm == args.term

    def sendNow(self, peers):
        for peer in peers:
            self.sendAt[peer] = 0.0
        self.sendCond.notify_all()

    def setCommitIndex(self, index):
        if index > self.commitIndex:
            self.commitIndex = index
            self.applyCond.notify()

    # Elections

    def ticker(self):
        while not self.dead.wait(0.02):
            with self.mu:
                if self.state != LEADER and time.monotonic() >= self.electionDeadline:
                    self.startElection()

    def startElection(self):
        self.state = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.votes = 1
        self.persist()
        self.resetElectionTimer()
        args = RequestVoteArgs(self.currentTerm, self.me, self.log.lastIndex(), self.log.lastTerm())
        for peer in self.others:
            spawn(self.askForVote, peer, args)

    def askForVote(self, peer, args):
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            if self.replyCounts(args, reply, CANDIDATE) and reply.voteGranted:
                self.votes += 1
                if self.isMajority(self.votes):
                    self.becomeLeader()

    def becomeLeader(self):
        self.state = LEADER
        for peer in self.others:
            self.nextIndex[peer] = self.log.lastIndex() + 1
            self.matchIndex[peer] = 0
        self.sendNow(self.others)

    def RequestVote(self, args, reply):
        with self.mu:
            if args.term > self.currentTerm:
                self.stepDown(args.term)
            reply.term = self.currentTerm
            if args.term < self.currentTerm:
                return
            upToDate = (args.lastLogTerm, args.lastLogIndex) >= (self.log.lastTerm(), self.log.lastIndex())
            if self.votedFor in (NO_VOTE, args.candidateId) and upToDate:
                self.votedFor = args.candidateId
                self.persist()
                self.resetElectionTimer()
                reply.voteGranted = True

    # Replication: the leader

    def replicator(self, peer):
        """Send entries and heartbeats to one peer. Each Call gets a thread, so a slow Call delays nothing."""
        while not self.dead.wait(MIN_SEND_INTERVAL):
            with self.mu:
                while not self.killed():
                    if self.state != LEADER:
                        self.sendCond.wait()
                    elif (delay := self.sendAt[peer] - time.monotonic()) > 0:
                        self.sendCond.wait(max(delay, 0.001))
                    else:
                        self.sendTo(peer)
                        break

    def sendTo(self, peer):
        self.sendAt[peer] = time.monotonic() + HEARTBEAT_INTERVAL
        log, prev = self.log, self.nextIndex[peer] - 1
        if prev < log.snapshotIndex:
            args = InstallSnapshotArgs(self.currentTerm, self.me, log.snapshotIndex, log.snapshotTerm, self.snapshot)
            spawn(self.sendSnapshot, peer, args)
        else:
            entries = log.since(prev + 1)
            args = AppendEntriesArgs(self.currentTerm, self.me, prev, log.term(prev), entries, self.commitIndex)
            spawn(self.sendEntries, peer, args)

    def sendEntries(self, peer, args):
        reply = AppendEntriesReply()
        if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with self.mu:
            if not self.replyCounts(args, reply, LEADER) or reply.term != args.term:
                return
            if reply.success:
                self.recordMatch(peer, args.prevLogIndex + len(args.entries))
            elif args.prevLogIndex == self.nextIndex[peer] - 1:
                self.backUp(peer, reply)

    def sendSnapshot(self, peer, args):
        reply = InstallSnapshotReply()
        if not self.peers[peer].Call("Raft.InstallSnapshot", args, reply):
            return
        with self.mu:
            if self.replyCounts(args, reply, LEADER):
                self.recordMatch(peer, args.lastIncludedIndex)

    def backUp(self, peer, reply):
        shared = self.log.indicesOf(reply.conflictTerm)
        index = shared[-1] + 1 if shared else reply.conflictIndex
        self.nextIndex[peer] = max(index, self.matchIndex[peer] + 1)
        self.sendNow([peer])

    def recordMatch(self, peer, index):
        if index > self.matchIndex[peer]:
            self.matchIndex[peer] = index
            self.nextIndex[peer] = index + 1
            self.advanceCommitIndex()

    def advanceCommitIndex(self):
        for index in range(self.log.lastIndex(), self.commitIndex, -1):
            if self.log.term(index) != self.currentTerm:
                return
            if self.isMajority(1 + sum(match >= index for match in self.matchIndex.values())):
                self.setCommitIndex(index)
                return

    # Replication: the follower

    def AppendEntries(self, args, reply):
        with self.mu:
            accepted = self.acceptLeader(args.term)
            reply.term = self.currentTerm
            if not accepted:
                return

            prev = args.prevLogIndex
            if prev < self.log.snapshotIndex:
                reply.conflictIndex = self.log.snapshotIndex + 1
                return
            if prev > self.log.lastIndex():
                reply.conflictIndex = self.log.lastIndex() + 1
                return
            if self.log.term(prev) != args.prevLogTerm:
                reply.conflictTerm = self.log.term(prev)
                reply.conflictIndex = self.log.indicesOf(reply.conflictTerm)[0]
                return

            if self.log.merge(prev + 1, args.entries):
                self.persist()
            self.setCommitIndex(min(args.leaderCommit, prev + len(args.entries)))
            reply.success = True

    def InstallSnapshot(self, args, reply):
        with self.mu:
            accepted = self.acceptLeader(args.term)
            reply.term = self.currentTerm
            if not accepted or args.lastIncludedIndex <= self.commitIndex:
                return
            self.log.compact(args.lastIncludedIndex, args.lastIncludedTerm)
            self.snapshot = args.data
            self.persist()
            self.setCommitIndex(args.lastIncludedIndex)

    # Applying

    def applier(self):
        while True:
            with self.mu:
                while self.lastApplied >= self.commitIndex and not self.killed():
                    self.applyCond.wait()
                if self.killed():
                    return
                msg = self.nextMessage()
            self.applyCh.put(msg)

    def nextMessage(self):
        if self.lastApplied < self.log.snapshotIndex:
            self.lastApplied = self.log.snapshotIndex
            return ApplyMsg(
                SnapshotValid=True,
                Snapshot=self.snapshot,
                SnapshotTerm=self.log.snapshotTerm,
                SnapshotIndex=self.log.snapshotIndex,
            )
        self.lastApplied += 1
        command = self.log.get(self.lastApplied).command
        return ApplyMsg(CommandValid=True, Command=command, CommandIndex=self.lastApplied)
