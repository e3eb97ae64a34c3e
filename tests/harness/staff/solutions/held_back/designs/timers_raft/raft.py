"""Raft driven by threading.Timer, with the names of Figure 2. Committed entries go through a queue to applyCh."""

import queue
import random
import threading
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any

import labgob
from raft.api import ApplyMsg

HEARTBEAT_MS = 110
ELECTION_MIN_MS = 400
ELECTION_MAX_MS = 800
NOBODY = -1


class State(Enum):
    FOLLOWER = auto()
    CANDIDATE = auto()
    LEADER = auto()


@dataclass
class LogEntry:
    Term: int = 0
    Command: Any = None


@dataclass
class SavedState:
    CurrentTerm: int = 0
    VotedFor: int = NOBODY
    Log: list[LogEntry] = field(default_factory=list)
    SnapIndex: int = 0
    SnapTerm: int = 0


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
    XTerm: int = 0  # the term of the conflicting entry, or 0 if there is none
    XIndex: int = 0  # where the leader should continue if it does not have XTerm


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


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def after(ms, function, *args):
    timer = threading.Timer(ms / 1000, function, args)
    timer.daemon = True
    timer.start()
    return timer


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.lock = threading.RLock()
        self.peers = peers
        self.me = me
        self.persister = persister
        self.applyCh = applyCh
        self.stopped = False

        self.currentTerm = 0
        self.votedFor = NOBODY
        self.log = []  # log[0] has the index snapIndex + 1
        self.snapIndex = 0
        self.snapTerm = 0

        self.state = State.FOLLOWER
        self.votes = 0
        self.commitIndex = 0
        self.lastApplied = 0
        self.nextIndex = []
        self.matchIndex = []

        self.electionTimer = None
        self.timerId = 0
        self.outbox = queue.Queue()

    # ---- log helpers

    def pos(self, index):
        return index - self.snapIndex - 1

    def lastIndex(self):
        return self.snapIndex + len(self.log)

    def termAt(self, index):
        if index == self.snapIndex:
            return self.snapTerm
        return self.log[self.pos(index)].Term

    # ---- persistence

    def encodeState(self):
        return labgob.encode(SavedState(self.currentTerm, self.votedFor, self.log, self.snapIndex, self.snapTerm))

    def persist(self):
        self.persister.SaveRaftState(self.encodeState())

    def readPersist(self, data):
        if not data:
            return
        saved = labgob.decode(data, SavedState)
        self.currentTerm = saved.CurrentTerm
        self.votedFor = saved.VotedFor
        self.log = saved.Log
        self.snapIndex = saved.SnapIndex
        self.snapTerm = saved.SnapTerm
        self.commitIndex = self.lastApplied = saved.SnapIndex

    # ---- called by the service

    def GetState(self):
        with self.lock:
            return self.currentTerm, self.state is State.LEADER

    def Start(self, command):
        with self.lock:
            if self.state is not State.LEADER:
                return -1, self.currentTerm, False
            self.log.append(LogEntry(self.currentTerm, command))
            self.matchIndex[self.me] = self.lastIndex()
            self.persist()
            self.syncAll()
            return self.lastIndex(), self.currentTerm, True

    def Snapshot(self, index, snapshot):
        with self.lock:
            if index <= self.snapIndex:
                return
            self.snapTerm = self.termAt(index)
            self.log = self.log[self.pos(index) + 1 :]
            self.snapIndex = index
            self.persister.Save(self.encodeState(), snapshot)

    def Kill(self):
        with self.lock:
            self.stopped = True
            self.electionTimer.cancel()
        self.outbox.put(None)

    # ---- elections

    def resetElectionTimer(self):
        if self.electionTimer is not None:
            self.electionTimer.cancel()
        self.timerId += 1
        if not self.stopped:
            timeout = random.randint(ELECTION_MIN_MS, ELECTION_MAX_MS)
            self.electionTimer = after(timeout, self.onElectionTimeout, self.timerId)

    def stepDown(self, term):
        if self.state is State.LEADER:
            self.resetElectionTimer()
        self.state = State.FOLLOWER
        if term > self.currentTerm:
            self.currentTerm = term
            self.votedFor = NOBODY
            self.persist()

    def onElectionTimeout(self, timerId):
        with self.lock:
            # cancel() comes too late for a timer that already waits for the lock
            if self.stopped or timerId != self.timerId or self.state is State.LEADER:
                return
            self.state = State.CANDIDATE
            self.currentTerm += 1
            self.votedFor = self.me
            self.votes = 1
            self.persist()
            self.resetElectionTimer()
            args = RequestVoteArgs(self.currentTerm, self.me, self.lastIndex(), self.termAt(self.lastIndex()))
            for server in range(len(self.peers)):
                if server != self.me:
                    spawn(self.sendRequestVote, server, args)

    def sendRequestVote(self, server, args):
        reply = RequestVoteReply()
        ok = self.peers[server].Call("Raft.RequestVote", args, reply)
        with self.lock:
            if ok and self.stillCurrent(State.CANDIDATE, args, reply) and reply.VoteGranted:
                self.votes += 1
                if self.votes > len(self.peers) // 2:
                    self.becomeLeader()

    def stillCurrent(self, state, args, reply):
        """Handle the reply's term, and return whether this server is as it was when it sent the request."""
        if reply.Term > self.currentTerm:
            self.stepDown(reply.Term)
        return self.state is state and self.currentTerm == args.Term

    def RequestVote(self, args, reply):
        with self.lock:
            if args.Term > self.currentTerm:
                self.stepDown(args.Term)
            reply.Term = self.currentTerm
            myTerm = self.termAt(self.lastIndex())
            upToDate = args.LastLogTerm > myTerm or (
                args.LastLogTerm == myTerm and args.LastLogIndex >= self.lastIndex()
            )
            if args.Term == self.currentTerm and self.votedFor in (NOBODY, args.CandidateId) and upToDate:
                self.votedFor = args.CandidateId
                self.persist()
                self.resetElectionTimer()
                reply.VoteGranted = True

    # ---- the leader's side of replication

    def becomeLeader(self):
        self.state = State.LEADER
        self.nextIndex = [self.lastIndex() + 1] * len(self.peers)
        self.matchIndex = [0] * len(self.peers)
        self.onHeartbeat(self.currentTerm)

    def onHeartbeat(self, term):
        with self.lock:
            if self.stopped or self.currentTerm != term:
                return
            self.syncAll()
            after(HEARTBEAT_MS, self.onHeartbeat, term)

    def syncAll(self):
        for server in range(len(self.peers)):
            if server != self.me:
                self.sync(server)

    def sync(self, server):
        nextIndex = self.nextIndex[server]
        if nextIndex <= self.snapIndex:
            data = self.persister.ReadSnapshot()
            args = InstallSnapshotArgs(self.currentTerm, self.me, self.snapIndex, self.snapTerm, data)
            spawn(self.sendInstallSnapshot, server, args)
            return
        args = AppendEntriesArgs(
            Term=self.currentTerm,
            LeaderId=self.me,
            PrevLogIndex=nextIndex - 1,
            PrevLogTerm=self.termAt(nextIndex - 1),
            Entries=self.log[self.pos(nextIndex) :],
            LeaderCommit=self.commitIndex,
        )
        spawn(self.sendAppendEntries, server, args)

    def sendAppendEntries(self, server, args):
        reply = AppendEntriesReply()
        ok = self.peers[server].Call("Raft.AppendEntries", args, reply)
        with self.lock:
            if not ok or not self.stillCurrent(State.LEADER, args, reply):
                return
            if reply.Success:
                self.matchIndex[server] = max(self.matchIndex[server], args.PrevLogIndex + len(args.Entries))
                self.nextIndex[server] = self.matchIndex[server] + 1
                self.updateCommitIndex()
            elif args.PrevLogIndex == self.nextIndex[server] - 1:
                self.nextIndex[server] = max(self.backUp(args, reply), self.matchIndex[server] + 1)
                self.sync(server)

    def backUp(self, args, reply):
        if reply.XTerm:
            for index in range(args.PrevLogIndex - 1, self.snapIndex, -1):
                if self.termAt(index) == reply.XTerm:
                    return index + 1
        return reply.XIndex

    def sendInstallSnapshot(self, server, args):
        reply = InstallSnapshotReply()
        ok = self.peers[server].Call("Raft.InstallSnapshot", args, reply)
        with self.lock:
            if ok and self.stillCurrent(State.LEADER, args, reply):
                self.matchIndex[server] = max(self.matchIndex[server], args.LastIncludedIndex)
                self.nextIndex[server] = self.matchIndex[server] + 1

    def updateCommitIndex(self):
        for n in range(self.lastIndex(), self.commitIndex, -1):
            if self.termAt(n) != self.currentTerm:
                break
            if sum(match >= n for match in self.matchIndex) > len(self.peers) // 2:
                self.commitIndex = n
                self.applyCommitted()
                break

    # ---- the follower's side of replication

    def AppendEntries(self, args, reply):
        with self.lock:
            reply.Term = max(self.currentTerm, args.Term)
            if args.Term < self.currentTerm:
                return
            self.stepDown(args.Term)
            self.resetElectionTimer()

            if not self.snapIndex <= args.PrevLogIndex <= self.lastIndex():
                reply.XIndex = min(self.lastIndex(), max(args.PrevLogIndex, self.snapIndex)) + 1
                return
            if self.termAt(args.PrevLogIndex) != args.PrevLogTerm:
                reply.XTerm = self.termAt(args.PrevLogIndex)
                reply.XIndex = args.PrevLogIndex
                while reply.XIndex - 1 > self.snapIndex and self.termAt(reply.XIndex - 1) == reply.XTerm:
                    reply.XIndex -= 1
                return

            for index, entry in enumerate(args.Entries, start=args.PrevLogIndex + 1):
                if index <= self.lastIndex() and self.termAt(index) != entry.Term:
                    self.log = self.log[: self.pos(index)]
                if index > self.lastIndex():
                    self.log.append(entry)
            if args.Entries:
                self.persist()

            newCommit = min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries))
            if newCommit > self.commitIndex:
                self.commitIndex = newCommit
                self.applyCommitted()
            reply.Success = True

    def InstallSnapshot(self, args, reply):
        with self.lock:
            reply.Term = max(self.currentTerm, args.Term)
            if args.Term < self.currentTerm:
                return
            self.stepDown(args.Term)
            self.resetElectionTimer()

            index, term = args.LastIncludedIndex, args.LastIncludedTerm
            if index <= self.commitIndex:
                return
            if index <= self.lastIndex() and self.termAt(index) == term:
                self.log = self.log[self.pos(index) + 1 :]
            else:
                self.log = []
            self.snapIndex, self.snapTerm = index, term
            self.commitIndex = self.lastApplied = index
            self.persister.Save(self.encodeState(), args.Data)
            self.outbox.put(ApplyMsg(SnapshotValid=True, Snapshot=args.Data, SnapshotTerm=term, SnapshotIndex=index))

    # ---- applying

    def applyCommitted(self):
        while self.lastApplied < self.commitIndex:
            self.lastApplied += 1
            command = self.log[self.pos(self.lastApplied)].Command
            self.outbox.put(ApplyMsg(CommandValid=True, Command=command, CommandIndex=self.lastApplied))

    def deliver(self):
        while (msg := self.outbox.get()) is not None:
            self.applyCh.put(msg)


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    with rf.lock:
        rf.readPersist(persister.ReadRaftState())
        rf.resetElectionTimer()
    spawn(rf.deliver)
    return rf
