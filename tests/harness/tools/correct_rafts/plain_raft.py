"""A correct Raft for all of lab 2, in small methods that a variation can replace."""

import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"
NOBODY = -1
TICK = 0.02  # s
HEARTBEAT = 0.1  # s
MIN_TIMEOUT = 0.3  # s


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


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.mu = threading.Lock()
        self.can_apply = threading.Condition(self.mu)
        self.dead = threading.Event()
        self.peers = peers
        self.me = me
        self.others = [peer for peer in range(len(peers)) if peer != me]
        self.persister = persister
        self.applyCh = applyCh
        self.role = FOLLOWER
        self.currentTerm = 0
        self.votedFor = NOBODY
        self.votes = set()
        self.snapshot = persister.ReadSnapshot()
        self.last_broadcast = 0.0
        self.reset_log(0, 0, [])
        if data := persister.ReadRaftState():
            self.currentTerm, self.votedFor, base, term, entries = self.decode(data)
            self.reset_log(base, term, entries)
        self.commitIndex = self.base
        self.lastApplied = self.base
        self.reset_progress()
        self.reset_timer()

    def GetState(self):
        with self.mu:
            return self.currentTerm, self.role == LEADER

    def Start(self, command):
        with self.mu:
            if self.role != LEADER:
                return -1, self.currentTerm, False
            self.put_entries(self.last_index() + 1, [Entry(self.currentTerm, command)])
            self.persist()
            self.note("start")
            self.announce()
            return self.last_index(), self.currentTerm, True

    def Snapshot(self, index, snapshot):
        with self.mu:
            if index > self.base:
                self.reset_log(index, self.term_at(index), self.entries_from(index + 1))
                self.snapshot = snapshot
                self.persist()

    def Kill(self):
        self.dead.set()
        with self.mu:
            self.can_apply.notify_all()

    def killed(self):
        return self.dead.is_set()

    def note(self, what):
        """Note an event. The caller holds the lock."""

    def debug(self, text):
        """Print a line. The caller does not hold the lock."""

    def spawn(self, function, *args):
        threading.Thread(target=function, args=args, daemon=True).start()

    def reset_log(self, base, term, entries):
        self.base = base
        self.log = [Entry(term, None), *entries]

    def last_index(self):
        return self.base + len(self.log) - 1

    def entry(self, index):
        return self.log[index - self.base]

    def term_at(self, index):
        return self.entry(index).Term

    def entries_from(self, index):
        return self.log[index - self.base :]

    def put_entries(self, index, entries):
        del self.log[index - self.base :]
        self.log.extend(entries)

    def persist(self):
        state = self.currentTerm, self.votedFor, self.base, self.term_at(self.base), self.entries_from(self.base + 1)
        self.persister.Save(self.encode(state), self.snapshot)

    def encode(self, state):
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        for value in state:
            encoder.Encode(value)
        return buffer.getvalue()

    def decode(self, data):
        decoder = labgob.NewDecoder(io.BytesIO(data))
        return [decoder.Decode(kind) for kind in (int, int | None, int, int, list[Entry])]

    def reset_timer(self):
        self.deadline = time.monotonic() + random.uniform(MIN_TIMEOUT, 2 * MIN_TIMEOUT)

    def is_overdue(self):
        return time.monotonic() >= self.deadline

    def ticker(self):
        while not self.killed():
            with self.mu:
                self.tick()
            time.sleep(TICK)

    def tick(self):
        if self.role == LEADER:
            self.lead()
        elif self.is_overdue():
            self.time_out()

    def time_out(self):
        self.start_election()

    def observe(self, term):
        if term > self.currentTerm:
            if self.role == LEADER:
                self.reset_timer()
            self.currentTerm = term
            self.votedFor = NOBODY
            self.role = FOLLOWER
            self.persist()
            self.note("new term")

    def is_majority(self, count):
        return count > len(self.peers) // 2

    def is_up_to_date(self, args):
        return (args.LastLogTerm, args.LastLogIndex) >= (self.term_at(self.last_index()), self.last_index())

    def vote_request(self, term):
        return RequestVoteArgs(term, self.me, self.last_index(), self.term_at(self.last_index()))

    def start_election(self):
        self.role = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.votes = {self.me}
        self.persist()
        self.reset_timer()
        self.note("election")
        for peer in self.others:
            self.spawn(self.ask_for_vote, peer, self.vote_request(self.currentTerm))

    def ask_for_vote(self, peer, args):
        self.debug(f"asks {peer}")
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            self.observe(reply.Term)
            if self.role == CANDIDATE and self.currentTerm == args.Term and reply.VoteGranted:
                self.votes.add(peer)
                if self.is_majority(len(self.votes)):
                    self.become_leader()

    def RequestVote(self, args, reply):
        self.debug(f"is asked by {args.CandidateId}")
        with self.mu:
            self.consider(args, reply)
            reply.Term = self.currentTerm

    def consider(self, args, reply):
        self.observe(args.Term)
        if args.Term < self.currentTerm or not self.is_up_to_date(args):
            return
        if self.votedFor in (NOBODY, args.CandidateId):
            self.votedFor = args.CandidateId
            self.persist()
            self.reset_timer()
            self.note("vote")
            reply.VoteGranted = True

    def become_leader(self):
        self.role = LEADER
        self.reset_progress()
        self.note("leads")
        self.broadcast()

    def reset_progress(self):
        self.nextIndex = [self.last_index() + 1] * len(self.peers)
        self.matchIndex = [0] * len(self.peers)

    def lead(self):
        if time.monotonic() - self.last_broadcast >= HEARTBEAT:
            self.broadcast()

    def announce(self):
        self.broadcast()

    def broadcast(self):
        self.last_broadcast = time.monotonic()
        for peer in self.others:
            self.replicate(peer)

    def replicate(self, peer):
        previous = self.nextIndex[peer] - 1
        if previous < self.base:
            args = InstallSnapshotArgs(self.currentTerm, self.me, self.base, self.term_at(self.base), self.snapshot)
            self.spawn(self.send_snapshot, peer, args)
            return
        entries = self.entries_from(previous + 1)
        args = AppendEntriesArgs(self.currentTerm, self.me, previous, self.term_at(previous), entries, self.commitIndex)
        self.spawn(self.send_entries, peer, args)

    def still_leads(self, peer, args, reply):
        self.observe(reply.Term)
        return self.role == LEADER and self.currentTerm == args.Term

    def send_entries(self, peer, args):
        reply = AppendEntriesReply()
        if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with self.mu:
            if not self.still_leads(peer, args, reply):
                return
            if reply.Success:
                self.acknowledge(peer, args.PrevLogIndex + len(args.Entries))
            elif self.nextIndex[peer] == args.PrevLogIndex + 1:
                self.nextIndex[peer] = max(reply.ConflictIndex, self.matchIndex[peer] + 1)
                self.replicate(peer)

    def send_snapshot(self, peer, args):
        reply = InstallSnapshotReply()
        if not self.peers[peer].Call("Raft.InstallSnapshot", args, reply):
            return
        with self.mu:
            if self.still_leads(peer, args, reply):
                self.acknowledge(peer, args.LastIncludedIndex)

    def acknowledge(self, peer, index):
        self.matchIndex[peer] = max(self.matchIndex[peer], index)
        self.nextIndex[peer] = max(self.nextIndex[peer], index + 1)
        matches = sorted(self.matchIndex[peer] for peer in self.others)
        replicated = matches[len(matches) // 2]
        if replicated > self.commitIndex and self.term_at(replicated) == self.currentTerm:
            self.commit_up_to(replicated)

    def commit_up_to(self, index):
        if index > self.commitIndex:
            self.commitIndex = index
            self.note("commit")
            self.can_apply.notify()

    def accepts_leader(self, args, reply):
        self.observe(args.Term)
        reply.Term = self.currentTerm
        if args.Term < self.currentTerm:
            return False
        self.follow(args.LeaderId)
        return True

    def follow(self, leader):
        self.role = FOLLOWER
        self.reset_timer()

    def AppendEntries(self, args, reply):
        with self.mu:
            if self.accepts_leader(args, reply):
                self.take_entries(args, reply)

    def take_entries(self, args, reply):
        if args.PrevLogIndex > self.last_index():
            reply.ConflictIndex = self.last_index() + 1
            return
        if args.PrevLogIndex < self.base or self.term_at(args.PrevLogIndex) != args.PrevLogTerm:
            reply.ConflictIndex = self.commitIndex + 1
            return
        for position, entry in enumerate(args.Entries):
            index = args.PrevLogIndex + 1 + position
            if index > self.last_index() or self.term_at(index) != entry.Term:
                self.put_entries(index, args.Entries[position:])
                self.persist()
                self.note("append")
                break
        self.commit_up_to(min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries)))
        reply.Success = True

    def InstallSnapshot(self, args, reply):
        with self.mu:
            if self.accepts_leader(args, reply):
                self.install(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)

    def install(self, index, term, snapshot):
        if index <= self.commitIndex:
            return
        has_entry = index <= self.last_index() and self.term_at(index) == term
        self.reset_log(index, term, self.entries_from(index + 1) if has_entry else [])
        self.snapshot = snapshot
        self.persist()
        self.commit_up_to(index)

    def applier(self):
        while True:
            with self.mu:
                while self.lastApplied >= self.commitIndex and not self.killed():
                    self.can_apply.wait()
                if self.killed():
                    break
                message = self.next_message()
            self.applyCh.put(message)

    def next_message(self):
        if self.lastApplied < self.base:
            self.lastApplied = self.base
            term = self.term_at(self.base)
            return ApplyMsg(SnapshotValid=True, Snapshot=self.snapshot, SnapshotTerm=term, SnapshotIndex=self.base)
        self.lastApplied += 1
        return ApplyMsg(CommandValid=True, Command=self.entry(self.lastApplied).Command, CommandIndex=self.lastApplied)


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.spawn(rf.ticker)
    rf.spawn(rf.applier)
    return rf
