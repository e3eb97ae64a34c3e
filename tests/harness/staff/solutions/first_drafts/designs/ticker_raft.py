import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

FOLLOWER = 0
CANDIDATE = 1
LEADER = 2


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


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.readPersist(persister.ReadRaftState())
    threading.Thread(target=rf.ticker, daemon=True).start()
    threading.Thread(target=rf.applier, daemon=True).start()
    return rf


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.mu = threading.Lock()
        self.peers = peers
        self.persister = persister
        self.me = me
        self.applyCh = applyCh
        self.dead = threading.Event()

        self.currentTerm = 0
        self.votedFor = -1
        self.log = [LogEntry()]
        self.state = FOLLOWER
        self.commitIndex = 0
        self.lastApplied = 0
        self.nextIndex = []
        self.matchIndex = []
        self.voteCount = 0
        self.lastBroadcast = 0
        self.resetTimer()

        self.snapIndex = 0
        self.snapData = None
        self.snapPending = False

    def resetTimer(self):
        self.electionTime = time.monotonic() + random.uniform(0.35, 0.7)

    def lastIndex(self):
        return self.snapIndex + len(self.log) - 1

    def termAt(self, index):
        return self.log[index - self.snapIndex].Term

    def stepDown(self, term):
        self.state = FOLLOWER
        self.currentTerm = term
        self.votedFor = -1
        self.persist()

    def GetState(self):
        with self.mu:
            return self.currentTerm, self.state == LEADER

    def persist(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.currentTerm)
        e.Encode(self.votedFor)
        e.Encode(self.log)
        e.Encode(self.snapIndex)
        self.persister.Save(w.getvalue(), self.snapData)

    def readPersist(self, data):
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        self.currentTerm = d.Decode(int)
        self.votedFor = d.Decode(int)
        self.log = d.Decode(list[LogEntry])
        self.snapIndex = d.Decode(int)
        self.snapData = self.persister.ReadSnapshot()
        self.commitIndex = self.snapIndex
        self.lastApplied = self.snapIndex

    def Snapshot(self, index, snapshot):
        with self.mu:
            if index <= self.snapIndex:
                return
            self.log = self.log[index - self.snapIndex :]
            self.snapIndex = index
            self.snapData = snapshot
            self.persist()

    def RequestVote(self, args, reply):
        with self.mu:
            if args.Term > self.currentTerm:
                self.stepDown(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            myTerm = self.log[-1].Term
            upToDate = args.LastLogTerm > myTerm or (
                args.LastLogTerm == myTerm and args.LastLogIndex >= self.lastIndex()
            )
            if self.votedFor in (-1, args.CandidateId) and upToDate:
                self.votedFor = args.CandidateId
                self.persist()
                reply.VoteGranted = True
                self.resetTimer()

    def AppendEntries(self, args, reply):
        with self.mu:
            if args.Term > self.currentTerm:
                self.stepDown(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.state = FOLLOWER
            self.resetTimer()

            if args.PrevLogIndex < self.snapIndex:
                reply.ConflictIndex = self.snapIndex + 1
                return
            if args.PrevLogIndex > self.lastIndex():
                reply.ConflictIndex = self.lastIndex() + 1
                return
            if self.termAt(args.PrevLogIndex) != args.PrevLogTerm:
                badTerm = self.termAt(args.PrevLogIndex)
                i = args.PrevLogIndex
                while i > self.snapIndex + 1 and self.termAt(i - 1) == badTerm:
                    i -= 1
                reply.ConflictIndex = i
                return

            for i, entry in enumerate(args.Entries):
                index = args.PrevLogIndex + 1 + i
                if index > self.lastIndex() or self.termAt(index) != entry.Term:
                    self.log = self.log[: index - self.snapIndex] + args.Entries[i:]
                    self.persist()
                    break

            if args.LeaderCommit > self.commitIndex:
                self.commitIndex = min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries))
            reply.Success = True

    def InstallSnapshot(self, args, reply):
        with self.mu:
            if args.Term > self.currentTerm:
                self.stepDown(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.state = FOLLOWER
            self.resetTimer()
            index = args.LastIncludedIndex
            if index <= self.commitIndex:
                return
            if index <= self.lastIndex() and self.termAt(index) == args.LastIncludedTerm:
                self.log = self.log[index - self.snapIndex :]
            else:
                self.log = [LogEntry(Term=args.LastIncludedTerm)]
            self.snapIndex = index
            self.snapData = args.Data
            self.commitIndex = index
            self.snapPending = True
            self.persist()

    def Start(self, command):
        with self.mu:
            if self.state != LEADER:
                return -1, self.currentTerm, False
            self.log.append(LogEntry(self.currentTerm, command))
            self.persist()
            return self.lastIndex(), self.currentTerm, True

    def Kill(self):
        self.dead.set()

    def killed(self):
        return self.dead.is_set()

    def ticker(self):
        while not self.killed():
            with self.mu:
                if self.state == LEADER:
                    if time.monotonic() - self.lastBroadcast >= 0.1:
                        self.broadcast()
                elif time.monotonic() > self.electionTime:
                    self.startElection()
            time.sleep(0.02)

    def startElection(self):
        self.state = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.voteCount = 1
        self.persist()
        self.resetTimer()
        args = RequestVoteArgs(self.currentTerm, self.me, self.lastIndex(), self.log[-1].Term)
        for i in range(len(self.peers)):
            if i != self.me:
                threading.Thread(target=self.sendRequestVote, args=(i, args), daemon=True).start()

    def sendRequestVote(self, server, args):
        reply = RequestVoteReply()
        if not self.peers[server].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            if reply.Term > self.currentTerm:
                self.stepDown(reply.Term)
                return
            if self.state != CANDIDATE or self.currentTerm != args.Term:
                return
            if reply.VoteGranted:
                self.voteCount += 1
                if self.voteCount > len(self.peers) // 2:
                    self.state = LEADER
                    self.nextIndex = [self.lastIndex() + 1] * len(self.peers)
                    self.matchIndex = [0] * len(self.peers)
                    self.broadcast()

    def broadcast(self):
        self.lastBroadcast = time.monotonic()
        for i in range(len(self.peers)):
            if i == self.me:
                continue
            if self.nextIndex[i] <= self.snapIndex:
                args = InstallSnapshotArgs(self.currentTerm, self.me, self.snapIndex, self.log[0].Term, self.snapData)
                threading.Thread(target=self.sendInstallSnapshot, args=(i, args), daemon=True).start()
                continue
            prev = self.nextIndex[i] - 1
            args = AppendEntriesArgs(
                Term=self.currentTerm,
                LeaderId=self.me,
                PrevLogIndex=prev,
                PrevLogTerm=self.termAt(prev),
                Entries=self.log[prev + 1 - self.snapIndex :],
                LeaderCommit=self.commitIndex,
            )
            threading.Thread(target=self.sendAppendEntries, args=(i, args), daemon=True).start()

    def sendAppendEntries(self, server, args):
        reply = AppendEntriesReply()
        if not self.peers[server].Call("Raft.AppendEntries", args, reply):
            return
        with self.mu:
            if reply.Term > self.currentTerm:
                self.stepDown(reply.Term)
                return
            if self.state != LEADER or self.currentTerm != args.Term:
                return
            if reply.Success:
                self.matchIndex[server] = max(self.matchIndex[server], args.PrevLogIndex + len(args.Entries))
                self.nextIndex[server] = self.matchIndex[server] + 1
                self.updateCommit()
            elif self.nextIndex[server] == args.PrevLogIndex + 1:
                self.nextIndex[server] = reply.ConflictIndex

    def sendInstallSnapshot(self, server, args):
        reply = InstallSnapshotReply()
        if not self.peers[server].Call("Raft.InstallSnapshot", args, reply):
            return
        with self.mu:
            if reply.Term > self.currentTerm:
                self.stepDown(reply.Term)
                return
            if self.state != LEADER or self.currentTerm != args.Term:
                return
            self.matchIndex[server] = max(self.matchIndex[server], args.LastIncludedIndex)
            self.nextIndex[server] = self.matchIndex[server] + 1

    def updateCommit(self):
        for n in range(self.lastIndex(), self.commitIndex, -1):
            count = 1
            for i in range(len(self.peers)):
                if i != self.me and self.matchIndex[i] >= n:
                    count += 1
            if count > len(self.peers) // 2 and self.termAt(n) == self.currentTerm:
                self.commitIndex = n
                break

    def applier(self):
        while not self.killed():
            msgs = []
            with self.mu:
                if self.snapPending:
                    self.snapPending = False
                    msgs.append(
                        ApplyMsg(
                            SnapshotValid=True,
                            Snapshot=self.snapData,
                            SnapshotTerm=self.log[0].Term,
                            SnapshotIndex=self.snapIndex,
                        )
                    )
                    self.lastApplied = self.snapIndex
                while self.lastApplied < self.commitIndex:
                    self.lastApplied += 1
                    entry = self.log[self.lastApplied - self.snapIndex]
                    msgs.append(ApplyMsg(CommandValid=True, Command=entry.Command, CommandIndex=self.lastApplied))
            for msg in msgs:
                self.applyCh.put(msg)
            time.sleep(0.01)
