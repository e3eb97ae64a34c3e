import enum
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg

HEARTBEAT = 0.11


class Role(enum.Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass
class Entry:
    term: int = 0
    cmd: Any = None


@dataclass
class Saved:
    term: int = 0
    voted_for: int | None = None
    entries: list[Entry] = field(default_factory=list)
    base: int = 0
    base_term: int = 0


@dataclass
class VoteRequest:
    term: int = 0
    candidate: int = 0
    last_index: int = 0
    last_term: int = 0


@dataclass
class VoteResponse:
    term: int = 0
    granted: bool = False


@dataclass
class AppendRequest:
    term: int = 0
    leader: int = 0
    prev_index: int = 0
    prev_term: int = 0
    entries: list[Entry] = field(default_factory=list)
    commit: int = 0


@dataclass
class AppendResponse:
    term: int = 0
    ok: bool = False
    retry_from: int = 0


@dataclass
class SnapRequest:
    term: int = 0
    leader: int = 0
    index: int = 0
    index_term: int = 0
    blob: bytes = b""


@dataclass
class SnapResponse:
    term: int = 0


def spawn(fn, *args):
    threading.Thread(target=fn, args=args, daemon=True).start()


def Make(peers, me, persister, applyCh):
    node = Raft(peers, me, persister, applyCh)
    node.restore()
    spawn(node.election_loop)
    spawn(node.apply_loop)
    return node


class Raft:
    def __init__(self, peers, me, persister, apply_ch):
        self.lock = threading.RLock()
        self.can_apply = threading.Condition(self.lock)
        self.has_work = threading.Condition(self.lock)
        self.peers = peers
        self.me = me
        self.others = [p for p in range(len(peers)) if p != me]
        self.persister = persister
        self.apply_ch = apply_ch
        self.running = True

        self.role = Role.FOLLOWER
        self.term = 0
        self.voted_for = None
        self.entries = []
        self.base = 0
        self.base_term = 0
        self.blob = b""
        self.committed = 0
        self.applied = 0
        self.next_idx = {}
        self.match_idx = {}
        self.touch()

    # helpers

    def touch(self):
        self.deadline = time.monotonic() + 0.4 + random.random() * 0.4

    @property
    def last_index(self):
        return self.base + len(self.entries)

    def pos(self, index):
        return index - self.base - 1

    def term_of(self, index):
        if index == self.base:
            return self.base_term
        return self.entries[self.pos(index)].term

    def see_term(self, term):
        if term > self.term:
            self.term = term
            self.role = Role.FOLLOWER
            self.voted_for = None
            self.save()

    def leading(self, term):
        return self.running and self.role is Role.LEADER and self.term == term

    def save(self):
        state = Saved(self.term, self.voted_for, self.entries, self.base, self.base_term)
        self.persister.Save(labgob.encode(state), self.blob)

    def restore(self):
        raw = self.persister.ReadRaftState()
        if raw:
            state = labgob.decode(raw, Saved)
            self.term = state.term
            self.voted_for = state.voted_for
            self.entries = state.entries
            self.base = state.base
            self.base_term = state.base_term
            self.blob = self.persister.ReadSnapshot()
            self.committed = self.applied = self.base

    # service

    def GetState(self):
        with self.lock:
            return self.term, self.role is Role.LEADER

    def Start(self, command):
        with self.lock:
            if self.role is not Role.LEADER:
                return -1, self.term, False
            self.entries.append(Entry(self.term, command))
            self.save()
            self.has_work.notify_all()
            return self.last_index, self.term, True

    def Snapshot(self, index, snapshot):
        with self.lock:
            if index > self.base:
                self.base_term = self.term_of(index)
                self.entries = self.entries[self.pos(index) + 1 :]
                self.base = index
                self.blob = snapshot
                self.save()

    def Kill(self):
        with self.lock:
            self.running = False
            self.can_apply.notify_all()
            self.has_work.notify_all()

    def apply_loop(self):
        while True:
            with self.lock:
                while self.running and self.applied >= self.committed:
                    self.can_apply.wait()
                if not self.running:
                    return
                if self.applied < self.base:
                    self.applied = self.base
                    msg = ApplyMsg(
                        SnapshotValid=True, Snapshot=self.blob, SnapshotTerm=self.base_term, SnapshotIndex=self.base
                    )
                else:
                    self.applied += 1
                    cmd = self.entries[self.pos(self.applied)].cmd
                    msg = ApplyMsg(CommandValid=True, Command=cmd, CommandIndex=self.applied)
            self.apply_ch.put(msg)

    # elections

    def election_loop(self):
        while True:
            time.sleep(0.03)
            with self.lock:
                if not self.running:
                    return
                if self.role is Role.LEADER or time.monotonic() < self.deadline:
                    continue
                self.role = Role.CANDIDATE
                self.term += 1
                self.voted_for = self.me
                self.save()
                self.touch()
                req = VoteRequest(self.term, self.me, self.last_index, self.term_of(self.last_index))
                votes = {self.me}
                for p in self.others:
                    spawn(self.ask_vote, p, req, votes)

    def ask_vote(self, p, req, votes):
        res = VoteResponse()
        if not self.peers[p].Call("Raft.RequestVote", req, res):
            return
        with self.lock:
            self.see_term(res.term)
            if self.role is Role.CANDIDATE and self.term == req.term and res.granted:
                votes.add(p)
                if len(votes) * 2 > len(self.peers):
                    self.become_leader()

    def become_leader(self):
        self.role = Role.LEADER
        for p in self.others:
            self.next_idx[p] = self.last_index + 1
            self.match_idx[p] = 0
            spawn(self.replicator, p, self.term)

    def RequestVote(self, req, res):
        with self.lock:
            self.see_term(req.term)
            res.term = self.term
            if req.term < self.term or self.voted_for not in (None, req.candidate):
                return
            if (req.last_term, req.last_index) >= (self.term_of(self.last_index), self.last_index):
                self.voted_for = req.candidate
                self.save()
                self.touch()
                res.granted = True

    # replication

    def replicator(self, p, term):
        with self.lock:
            while self.leading(term):
                if self.next_idx[p] <= self.base:
                    req = SnapRequest(term, self.me, self.base, self.base_term, self.blob)
                    spawn(self.push_snapshot, p, req)
                else:
                    prev = self.next_idx[p] - 1
                    batch = self.entries[self.pos(prev + 1) :]
                    req = AppendRequest(term, self.me, prev, self.term_of(prev), batch, self.committed)
                    spawn(self.push_entries, p, req)
                self.has_work.wait(HEARTBEAT)

    def push_entries(self, p, req):
        res = AppendResponse()
        if not self.peers[p].Call("Raft.AppendEntries", req, res):
            return
        with self.lock:
            self.see_term(res.term)
            if not self.leading(req.term):
                return
            if res.ok:
                self.record_match(p, req.prev_index + len(req.entries))
            else:
                self.next_idx[p] = max(res.retry_from, self.match_idx[p] + 1)

    def push_snapshot(self, p, req):
        res = SnapResponse()
        if not self.peers[p].Call("Raft.InstallSnapshot", req, res):
            return
        with self.lock:
            self.see_term(res.term)
            if self.leading(req.term):
                self.record_match(p, req.index)

    def record_match(self, p, index):
        if index > self.match_idx[p]:
            self.match_idx[p] = index
            self.next_idx[p] = index + 1
        matches = sorted([self.last_index, *self.match_idx.values()])
        n = matches[len(matches) // 2]
        if n > self.committed and self.term_of(n) == self.term:
            self.committed = n
            self.can_apply.notify()

    def accept_leader(self, req, res):
        self.see_term(req.term)
        res.term = self.term
        if req.term < self.term:
            return False
        self.role = Role.FOLLOWER
        self.touch()
        return True

    def AppendEntries(self, req, res):
        with self.lock:
            if not self.accept_leader(req, res):
                return
            if not self.base <= req.prev_index <= self.last_index:
                res.retry_from = self.last_index + 1
                return
            if self.term_of(req.prev_index) != req.prev_term:
                res.retry_from = self.committed + 1
                return

            changed = False
            for index, entry in enumerate(req.entries, req.prev_index + 1):
                if index <= self.last_index and self.term_of(index) != entry.term:
                    del self.entries[self.pos(index) :]
                if index > self.last_index:
                    self.entries.append(entry)
                    changed = True
            if changed:
                self.save()

            upto = min(req.commit, req.prev_index + len(req.entries))
            if upto > self.committed:
                self.committed = upto
                self.can_apply.notify()
            res.ok = True

    def InstallSnapshot(self, req, res):
        with self.lock:
            if not self.accept_leader(req, res) or req.index <= self.committed:
                return
            if req.index < self.last_index and self.term_of(req.index) == req.index_term:
                self.entries = self.entries[self.pos(req.index) + 1 :]
            else:
                self.entries = []
            self.base = req.index
            self.base_term = req.index_term
            self.blob = req.blob
            self.committed = req.index
            self.save()
            self.can_apply.notify()
