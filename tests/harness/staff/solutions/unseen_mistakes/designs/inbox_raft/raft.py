"""Raft as an event loop: one thread owns all state, and the other threads pass work to it through an inbox."""

import enum
import io
import queue
import random
import threading
import time
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

HEARTBEAT_INTERVAL = 0.11
MIN_ELECTION_TIMEOUT = 0.35
MAX_ELECTION_TIMEOUT = 0.7


class Role(enum.Enum):
    FOLLOWER = enum.auto()
    CANDIDATE = enum.auto()
    LEADER = enum.auto()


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
    ConflictIndex: int = 0  # after a rejection, the leader continues at this index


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
    rf.restore()
    threading.Thread(target=rf.run, name=f"server {me} loop", daemon=True).start()
    threading.Thread(target=rf.deliver, name=f"server {me} applier", daemon=True).start()
    return rf


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.peers = peers
        self.me = me
        self.others = [peer for peer in range(len(peers)) if peer != me]
        self.majority = len(peers) // 2 + 1
        self.persister = persister
        self.applyCh = applyCh

        self.inbox = queue.Queue()  # (function, arguments, future); None stops the loop
        self.outbox = queue.Queue()  # messages for applyCh; None stops the applier
        self.inbox_lock = threading.Lock()  # ensures that no work follows the None
        self.closed = False

        # Only the loop uses the fields below.
        self.term = 0
        self.voted_for = None
        self.log = [LogEntry()]  # log[0] stands for the snapshot's last entry
        self.base = 0  # the index of log[0]
        self.snapshot = b""

        self.role = Role.FOLLOWER
        self.votes = set()
        self.commit_index = 0
        self.next_index = [1] * len(peers)
        self.match_index = [0] * len(peers)
        self.heartbeat_due = 0.0
        self.reset_election_timer()

    # Methods for other threads

    def GetState(self):
        return self.ask(lambda: (self.term, self.role is Role.LEADER)) or (0, False)

    def Start(self, command):
        return self.ask(self.on_start, command) or (-1, 0, False)

    def Snapshot(self, index, snapshot):
        self.ask(self.on_snapshot, index, snapshot)

    def RequestVote(self, args, reply):
        self.ask(self.on_request_vote, args, reply)

    def AppendEntries(self, args, reply):
        self.ask(self.on_append_entries, args, reply)

    def InstallSnapshot(self, args, reply):
        self.ask(self.on_install_snapshot, args, reply)

    def Kill(self):
        with self.inbox_lock:
            self.closed = True
            self.inbox.put(None)

    def post(self, function, *args):
        """Pass work to the loop, and return a future. After Kill, the result is None."""
        future = Future()
        with self.inbox_lock:
            if self.closed:
                future.set_result(None)
            else:
                self.inbox.put((function, args, future))
        return future

    def ask(self, function, *args):
        return self.post(function, *args).result()

    # Threads

    def run(self):
        while True:
            self.check_timers()
            deadline = self.heartbeat_due if self.role is Role.LEADER else self.election_due
            try:
                work = self.inbox.get(timeout=max(deadline - time.monotonic(), 0.001))
            except queue.Empty:
                continue
            if work is None:
                self.outbox.put(None)
                return
            function, args, future = work
            future.set_result(function(*args))

    def deliver(self):
        while (msg := self.outbox.get()) is not None:
            self.applyCh.put(msg)

    def send(self, peer, method, args, reply, on_reply):
        """Make a Call in a new thread, and pass the reply to the loop."""

        def call():
            if self.peers[peer].Call(f"Raft.{method}", args, reply):
                self.post(self.on_reply, on_reply, peer, args, reply)

        threading.Thread(target=call, daemon=True).start()

    def on_reply(self, handler, peer, args, reply):
        self.observe_term(reply.Term)
        if args.Term == self.term:
            handler(peer, args, reply)

    # State

    def persist(self):
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        encoder.Encode(self.term)
        encoder.Encode(self.voted_for)
        encoder.Encode(self.base)
        encoder.Encode(self.log)
        self.persister.Save(buffer.getvalue(), self.snapshot)

    def restore(self):
        data = self.persister.ReadRaftState()
        if not data:
            return
        decoder = labgob.NewDecoder(io.BytesIO(data))
        self.term = decoder.Decode(int)
        self.voted_for = decoder.Decode(int | None)
        self.base = decoder.Decode(int)
        self.log = decoder.Decode(list[LogEntry])
        self.snapshot = self.persister.ReadSnapshot()
        self.commit_index = self.base

    def last_index(self):
        return self.base + len(self.log) - 1

    def term_at(self, index):
        return self.log[index - self.base].Term

    def observe_term(self, term):
        """Become a follower if `term` is newer than this server's term."""
        if term > self.term:
            if self.role is Role.LEADER:
                self.reset_election_timer()
            self.term = term
            self.voted_for = None
            self.role = Role.FOLLOWER
            self.persist()

    def follow_leader(self):
        self.role = Role.FOLLOWER
        self.reset_election_timer()

    # Timers

    def reset_election_timer(self):
        self.election_due = time.monotonic() + random.uniform(MIN_ELECTION_TIMEOUT, MAX_ELECTION_TIMEOUT)

    def check_timers(self):
        now = time.monotonic()
        if self.role is Role.LEADER:
            if now >= self.heartbeat_due:
                self.broadcast()
        elif now >= self.election_due:
            self.start_election()

    # Elections

    def start_election(self):
        self.role = Role.CANDIDATE
        self.term += 1
        self.voted_for = self.me
        self.votes = {self.me}
        self.persist()
        self.reset_election_timer()
        args = RequestVoteArgs(self.term, self.me, self.last_index(), self.log[-1].Term)
        for peer in self.others:
            self.send(peer, "RequestVote", args, RequestVoteReply(), self.on_vote_reply)

    def on_request_vote(self, args, reply):
        self.observe_term(args.Term)
        reply.Term = self.term
        if args.Term < self.term or self.voted_for not in (None, args.CandidateId):
            return
        if (args.LastLogTerm, args.LastLogIndex) >= (self.log[-1].Term, self.last_index()):
            self.voted_for = args.CandidateId
            self.persist()
            self.reset_election_timer()
            reply.VoteGranted = True

    def on_vote_reply(self, peer, args, reply):
        if self.role is Role.CANDIDATE and reply.VoteGranted:
            self.votes.add(peer)
            if len(self.votes) >= self.majority:
                self.become_leader()

    def become_leader(self):
        self.role = Role.LEADER
        self.next_index = [self.last_index() + 1] * len(self.peers)
        self.match_index = [0] * len(self.peers)
        self.broadcast()

    # Replication: the leader

    def on_start(self, command):
        if self.role is not Role.LEADER:
            return -1, self.term, False
        self.log.append(LogEntry(self.term, command))
        self.persist()
        # Send soon, but let a burst of commands share one round of messages.
        self.heartbeat_due = min(self.heartbeat_due, time.monotonic() + 0.005)
        return self.last_index(), self.term, True

    def broadcast(self):
        self.heartbeat_due = time.monotonic() + HEARTBEAT_INTERVAL
        for peer in self.others:
            self.replicate(peer)

    def replicate(self, peer):
        prev = self.next_index[peer] - 1
        if prev < self.base:
            args = InstallSnapshotArgs(self.term, self.me, self.base, self.log[0].Term, self.snapshot)
            self.send(peer, "InstallSnapshot", args, InstallSnapshotReply(), self.on_install_reply)
        else:
            entries = self.log[prev - self.base + 1 :]
            args = AppendEntriesArgs(self.term, self.me, prev, self.term_at(prev), entries, self.commit_index)
            self.send(peer, "AppendEntries", args, AppendEntriesReply(), self.on_append_reply)

    def on_append_reply(self, peer, args, reply):
        if reply.Success:
            self.record_match(peer, args.PrevLogIndex + len(args.Entries))
        elif reply.Term == self.term and args.PrevLogIndex == self.next_index[peer] - 1:
            self.next_index[peer] = max(reply.ConflictIndex, self.match_index[peer] + 1)
            self.replicate(peer)

    def on_install_reply(self, peer, args, reply):
        if reply.Term == self.term:
            self.record_match(peer, args.LastIncludedIndex)

    def record_match(self, peer, index):
        self.match_index[peer] = max(self.match_index[peer], index)
        self.next_index[peer] = max(self.next_index[peer], index + 1)
        self.match_index[self.me] = self.last_index()
        stored = sorted(self.match_index, reverse=True)[self.majority - 1]
        if stored > self.commit_index and self.term_at(stored) == self.term:
            self.commit(stored)

    def commit(self, index):
        """Queue the entries up to `index` for the service."""
        while self.commit_index < index:
            self.commit_index += 1
            command = self.log[self.commit_index - self.base].Command
            self.outbox.put(ApplyMsg(CommandValid=True, Command=command, CommandIndex=self.commit_index))

    # Replication: the follower

    def on_append_entries(self, args, reply):
        self.observe_term(args.Term)
        reply.Term = self.term
        if args.Term < self.term:
            return
        self.follow_leader()

        prev, entries = args.PrevLogIndex, args.Entries
        if prev > self.last_index():
            reply.ConflictIndex = self.last_index() + 1
            return
        if prev < self.base:
            # The snapshot covers the first entries. They are committed, so they match.
            prev, entries = self.base, entries[self.base - prev :]
        elif self.term_at(prev) != args.PrevLogTerm:
            reply.ConflictIndex = self.first_index_of_term(prev)
            return

        self.merge(prev, entries)
        self.commit(min(args.LeaderCommit, prev + len(entries)))
        reply.Success = True

    def first_index_of_term(self, index):
        term = self.term_at(index)
        while index > self.base + 1 and self.term_at(index - 1) == term:
            index -= 1
        return index

    def merge(self, prev, entries):
        for offset, entry in enumerate(entries):
            index = prev + 1 + offset
            if index > self.last_index() or self.term_at(index) != entry.Term:
                self.log[index - self.base :] = entries[offset:]
                self.persist()
                return

    # Snapshots

    def on_snapshot(self, index, snapshot):
        if index <= self.base:
            return
        self.compact(index, self.term_at(index), snapshot)

    def on_install_snapshot(self, args, reply):
        self.observe_term(args.Term)
        reply.Term = self.term
        if args.Term < self.term:
            return
        self.follow_leader()

        index, term = args.LastIncludedIndex, args.LastIncludedTerm
        if index <= self.commit_index:
            return
        self.compact(index, term, args.Data)
        self.commit_index = index
        self.outbox.put(ApplyMsg(SnapshotValid=True, Snapshot=args.Data, SnapshotTerm=term, SnapshotIndex=index))

    def compact(self, index, term, snapshot):
        matches = index <= self.last_index() and self.term_at(index) == term
        rest = self.log[index - self.base + 1 :] if matches else []
        self.log = [LogEntry(term), *rest]
        self.base = index
        self.snapshot = snapshot
        self.persist()
