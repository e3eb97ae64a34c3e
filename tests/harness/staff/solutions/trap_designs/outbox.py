"""Raft with indexed entries and an ordered outbox.

Each entry carries its index, and the list has no placeholder. One clock thread starts elections and broadcasts; replies
go to callbacks. Changes set a dirty flag, and flush saves them before the lock is released or a message is sent.
Commands and snapshots join the outbox when they are committed, and a courier thread moves them to applyCh.
"""

import enum
import random
import threading
import time
from collections import deque
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg


class Role(enum.Enum):
    FOLLOWER = 0
    CANDIDATE = 1
    LEADER = 2


@dataclass
class Entry:
    index: int = 0
    term: int = 0
    command: Any = None


@dataclass
class Progress:
    next: int = 1
    match: int = 0


@dataclass
class SavedState:
    term: int = 0
    vote: int | None = None
    snap_index: int = 0
    snap_term: int = 0
    entries: list[Entry] = field(default_factory=list)


@dataclass
class VoteArgs:
    term: int = 0
    candidate_id: int = 0
    last_log_index: int = 0
    last_log_term: int = 0


@dataclass
class VoteReply:
    term: int = 0
    vote_granted: bool = False


@dataclass
class AppendArgs:
    term: int = 0
    leader_id: int = 0
    prev_log_index: int = 0
    prev_log_term: int = 0
    entries: list[Entry] = field(default_factory=list)
    leader_commit: int = 0


@dataclass
class AppendReply:
    term: int = 0
    success: bool = False
    x_term: int = -1  # the conflicting term, or -1 if the log is too short
    x_index: int = 0  # the first index of x_term, or the first missing index


@dataclass
class SnapshotArgs:
    term: int = 0
    leader_id: int = 0
    last_included_index: int = 0
    last_included_term: int = 0
    data: bytes = b""


@dataclass
class SnapshotReply:
    term: int = 0


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.restore(persister.ReadRaftState())
    threading.Thread(target=rf.clock, daemon=True).start()
    threading.Thread(target=rf.courier, daemon=True).start()
    return rf


class Raft:
    def __init__(self, peers, me, persister, apply_ch):
        self.lock = threading.Lock()
        self.has_mail = threading.Condition(self.lock)
        self.dead = threading.Event()
        self.peers = peers
        self.me = me
        self.persister = persister
        self.apply_ch = apply_ch
        self.quorum = len(peers) // 2 + 1

        self.term = 0
        self.vote = None
        self.snap_index = 0
        self.snap_term = 0
        self.entries = []
        self.dirty = False

        self.role = Role.FOLLOWER
        self.voters = set()
        self.progress = {peer: Progress() for peer in range(len(peers)) if peer != me}
        self.commit_index = 0
        self.outbox = deque()
        self.broadcast_at = 0.0
        self.postpone_election()

    # The log

    def last_index(self):
        return self.entries[-1].index if self.entries else self.snap_index

    def last_term(self):
        return self.term_at(self.last_index())

    def entry_at(self, index):
        return self.entries[index - self.snap_index - 1]

    def term_at(self, index):
        return self.snap_term if index == self.snap_index else self.entry_at(index).term

    def entries_after(self, index):
        return self.entries[index - self.snap_index :]

    def store(self, entry):
        """Make `entry` the last entry of the log."""
        self.entries[entry.index - self.snap_index - 1 :] = [entry]

    def compact(self, index, term, snapshot):
        self.entries = self.entries_after(index) if self.holds(index, term) else []
        self.snap_index, self.snap_term = index, term
        self.persister.Save(self.encode(), snapshot)

    def encode(self):
        return labgob.encode(SavedState(self.term, self.vote, self.snap_index, self.snap_term, self.entries))

    def restore(self, data):
        if data:
            saved = labgob.decode(data, SavedState)
            self.term, self.vote, self.entries = saved.term, saved.vote, saved.entries
            self.snap_index = self.commit_index = saved.snap_index
            self.snap_term = saved.snap_term

    def holds(self, index, term):
        if index < self.snap_index:
            return True  # discarded entries are committed, so they match the leader's entries
        return index <= self.last_index() and self.term_at(index) == term

    def flush(self):
        if self.dirty:
            self.persister.SaveRaftState(self.encode())
            self.dirty = False

    # The service

    def GetState(self):
        with self.lock:
            return self.term, self.role is Role.LEADER

    def Start(self, command):
        with self.lock:
            if self.role is not Role.LEADER:
                return -1, self.term, False
            self.store(Entry(self.last_index() + 1, self.term, command))
            self.dirty = True
            self.flush()
            self.count_replicas()
            self.broadcast()
            return self.last_index(), self.term, True

    def Snapshot(self, index, snapshot):
        with self.lock:
            if index > self.snap_index:
                self.compact(index, self.term_at(index), snapshot)

    def Kill(self):
        self.dead.set()
        with self.lock:
            self.has_mail.notify()

    def commit_to(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.entry_at(self.commit_index)
            self.outbox.append(ApplyMsg(CommandValid=True, Command=entry.command, CommandIndex=entry.index))
            self.has_mail.notify()

    def courier(self):
        while not self.dead.is_set():
            with self.lock:
                while not self.outbox:
                    if self.dead.is_set():
                        return
                    self.has_mail.wait()
                msg = self.outbox.popleft()
            self.apply_ch.put(msg)

    # Sending

    def postpone_election(self):
        self.election_at = time.monotonic() + random.uniform(0.4, 0.75)

    def observe(self, term):
        if term > self.term:
            self.term, self.vote, self.role = term, None, Role.FOLLOWER
            self.dirty = True

    def clock(self):
        while not self.dead.wait(0.035):
            with self.lock:
                if self.role is Role.LEADER:
                    if time.monotonic() >= self.broadcast_at:
                        self.broadcast()
                elif time.monotonic() >= self.election_at:
                    self.campaign()

    def send(self, peer, method, args, reply, callback):
        def call():
            if self.peers[peer].Call(method, args, reply):
                with self.lock:
                    self.observe(reply.term)
                    self.flush()
                    if self.term == args.term and not self.dead.is_set():
                        callback(peer, args, reply)

        threading.Thread(target=call, daemon=True).start()

    def campaign(self):
        self.term, self.vote, self.role = self.term + 1, self.me, Role.CANDIDATE
        self.dirty = True
        self.flush()
        self.postpone_election()
        self.voters = {self.me}
        args = VoteArgs(self.term, self.me, self.last_index(), self.last_term())
        for peer in self.progress:
            self.send(peer, "Raft.RequestVote", args, VoteReply(), self.on_vote)
        self.tally()

    def on_vote(self, peer, args, reply):
        if self.role is Role.CANDIDATE and reply.vote_granted:
            self.voters.add(peer)
            self.tally()

    def tally(self):
        if len(self.voters) >= self.quorum:
            self.role = Role.LEADER
            self.progress = {peer: Progress(self.last_index() + 1) for peer in self.progress}
            self.broadcast()

    def broadcast(self):
        self.broadcast_at = time.monotonic() + 0.1
        self.postpone_election()
        for peer in self.progress:
            self.update(peer)

    def update(self, peer):
        prev = self.progress[peer].next - 1
        if prev < self.snap_index:
            args = SnapshotArgs(self.term, self.me, self.snap_index, self.snap_term, self.persister.ReadSnapshot())
            self.send(peer, "Raft.InstallSnapshot", args, SnapshotReply(), self.on_snapshot)
        else:
            args = AppendArgs(self.term, self.me, prev, self.term_at(prev), self.entries_after(prev), self.commit_index)
            self.send(peer, "Raft.AppendEntries", args, AppendReply(), self.on_append)

    def on_snapshot(self, peer, args, reply):
        self.confirm(peer, args.last_included_index)

    def on_append(self, peer, args, reply):
        if reply.success:
            self.confirm(peer, args.prev_log_index + len(args.entries))
            return
        progress = self.progress[peer]
        shared = [e.index for e in self.entries_after(self.snap_index) if e.term == reply.x_term]
        hint = shared[-1] + 1 if shared else reply.x_index
        hint = max(hint, progress.match + 1)
        if hint < progress.next:
            progress.next = hint
            self.update(peer)

    def confirm(self, peer, index):
        progress = self.progress[peer]
        if index > progress.match:
            progress.match, progress.next = index, index + 1
            self.count_replicas()

    def count_replicas(self):
        for entry in reversed(self.entries_after(self.commit_index)):
            if entry.term != self.term:
                break
            if 1 + sum(p.match >= entry.index for p in self.progress.values()) >= self.quorum:
                self.commit_to(entry.index)
                break

    # Receiving

    def RequestVote(self, args, reply):
        with self.lock:
            self.observe(args.term)
            reply.term = self.term
            up_to_date = (args.last_log_term, args.last_log_index) >= (self.last_term(), self.last_index())
            if args.term == self.term and self.vote in (None, args.candidate_id) and up_to_date:
                self.vote = args.candidate_id
                self.dirty = True
                self.postpone_election()
                reply.vote_granted = True
            self.flush()

    def follow(self, args, reply):
        """Return whether the request comes from the current leader."""
        self.observe(args.term)
        self.flush()
        reply.term = self.term
        if args.term == self.term:
            self.role = Role.FOLLOWER
            self.postpone_election()
        return args.term == self.term

    def AppendEntries(self, args, reply):
        with self.lock:
            if not self.follow(args, reply):
                return
            prev = args.prev_log_index
            if prev > self.last_index():
                reply.x_index = self.last_index() + 1
            elif not self.holds(prev, args.prev_log_term):
                reply.x_term = self.term_at(prev)
                same_term = (e.index for e in self.entries_after(self.snap_index) if e.term == reply.x_term)
                reply.x_index = min(same_term, default=prev)
            else:
                for entry in args.entries:
                    if not self.holds(entry.index, entry.term):
                        self.store(entry)
                        self.dirty = True
                self.flush()
                self.commit_to(min(args.leader_commit, prev + len(args.entries)))
                reply.success = True

    def InstallSnapshot(self, args, reply):
        with self.lock:
            index, term = args.last_included_index, args.last_included_term
            if not self.follow(args, reply) or index <= self.commit_index:
                return
            self.compact(index, term, args.data)
            self.commit_index = index
            msg = ApplyMsg(SnapshotValid=True, Snapshot=args.data, SnapshotTerm=term, SnapshotIndex=index)
            self.outbox.append(msg)
            self.has_mail.notify()
