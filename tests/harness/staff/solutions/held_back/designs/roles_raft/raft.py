"""Raft with one class for each role. The Raft object owns the lock and the state that outlives a role."""

from __future__ import annotations

import io
import random
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

import labgob
from labrpc import ClientEnd
from raft.api import ApplyCh, ApplyMsg
from raft.persister import Persister

HEARTBEAT_INTERVAL = 0.1
ELECTION_TIMEOUT = (0.35, 0.7)
TICK = 0.02


@dataclass
class Entry:
    term: int = 0
    command: Any = None


@dataclass
class RequestVoteArgs:
    term: int = 0
    candidate_id: int = 0
    last_log_index: int = 0
    last_log_term: int = 0


@dataclass
class RequestVoteReply:
    term: int = 0
    vote_granted: bool = False


@dataclass
class AppendEntriesArgs:
    term: int = 0
    leader_id: int = 0
    prev_log_index: int = 0
    prev_log_term: int = 0
    entries: list[Entry] = field(default_factory=list)
    leader_commit: int = 0


@dataclass
class AppendEntriesReply:
    term: int = 0
    success: bool = False
    conflict_index: int = 0


@dataclass
class InstallSnapshotArgs:
    term: int = 0
    leader_id: int = 0
    last_included_index: int = 0
    last_included_term: int = 0
    data: bytes = b""


@dataclass
class InstallSnapshotReply:
    term: int = 0


class Log:
    """The entries after the snapshot. entries[0] stands for the last entry that the snapshot covers."""

    def __init__(self, base: int = 0, entries: list[Entry] | None = None) -> None:
        self.base = base
        self.entries = entries or [Entry()]

    def __getitem__(self, index: int) -> Entry:
        return self.entries[index - self.base]

    @property
    def last_index(self) -> int:
        return self.base + len(self.entries) - 1

    @property
    def last_term(self) -> int:
        return self.entries[-1].term

    def append(self, entry: Entry) -> int:
        self.entries.append(entry)
        return self.last_index

    def tail(self, index: int) -> list[Entry]:
        return self.entries[index - self.base :]

    def matches(self, index: int, term: int) -> bool:
        return index <= self.last_index and self[index].term == term

    def first_index_of_term(self, index: int) -> int:
        """Return where the term of the entry at `index` begins."""
        term = self[index].term
        while index > self.base + 1 and self[index - 1].term == term:
            index -= 1
        return index

    def merge(self, prev_index: int, entries: list[Entry]) -> bool:
        """Store the leader's entries after `prev_index`, and return whether the log has changed."""
        for offset, entry in enumerate(entries):
            index = prev_index + 1 + offset
            if not self.matches(index, entry.term):
                del self.entries[index - self.base :]
                self.entries.extend(entries[offset:])
                return True
        return False

    def compact(self, index: int, term: int) -> None:
        """Drop the entries up to `index`. Keep the later ones only if the log has this entry."""
        kept = self.tail(index + 1) if self.matches(index, term) else []
        self.entries = [Entry(term), *kept]
        self.base = index


class Role:
    """A role lasts for at most one term. All methods that do not make a Call need the lock."""

    def __init__(self, rf: Raft) -> None:
        self.rf = rf
        self.term = rf.current_term

    @property
    def active(self) -> bool:
        return self.rf.role is self

    def enter(self) -> None:
        pass

    def tick(self) -> None:
        if time.monotonic() >= self.rf.election_deadline:
            self.rf.start_election()


class Follower(Role):
    def append_entries(self, args: AppendEntriesArgs, reply: AppendEntriesReply) -> None:
        rf, log = self.rf, self.rf.log
        if args.prev_log_index < log.base:
            reply.conflict_index = log.base + 1
            return
        if args.prev_log_index > log.last_index:
            reply.conflict_index = log.last_index + 1
            return
        if log[args.prev_log_index].term != args.prev_log_term:
            reply.conflict_index = log.first_index_of_term(args.prev_log_index)
            return
        if log.merge(args.prev_log_index, args.entries):
            rf.persist()
        rf.commit(min(args.leader_commit, args.prev_log_index + len(args.entries)))
        reply.success = True

    def install_snapshot(self, args: InstallSnapshotArgs) -> None:
        rf = self.rf
        if args.last_included_index <= rf.commit_index:
            return
        rf.log.compact(args.last_included_index, args.last_included_term)
        rf.snapshot = args.data
        rf.persist()
        rf.commit(args.last_included_index)


class Candidate(Role):
    def __init__(self, rf: Raft) -> None:
        super().__init__(rf)
        self.votes = {rf.me}

    def enter(self) -> None:
        rf = self.rf
        args = RequestVoteArgs(self.term, rf.me, rf.log.last_index, rf.log.last_term)
        for peer in rf.others:
            threading.Thread(target=self.ask_for_vote, args=(peer, args), daemon=True).start()

    def ask_for_vote(self, peer: int, args: RequestVoteArgs) -> None:
        rf = self.rf
        reply = RequestVoteReply()
        if not rf.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with rf.mu:
            rf.observe_term(reply.term)
            if self.active and reply.vote_granted:
                self.votes.add(peer)
                if len(self.votes) >= rf.majority:
                    rf.become(Leader)


class Leader(Role):
    def __init__(self, rf: Raft) -> None:
        super().__init__(rf)
        self.next_index = dict.fromkeys(rf.others, rf.log.last_index + 1)
        self.match_index = dict.fromkeys(rf.others, 0)
        self.next_heartbeat = 0.0

    def enter(self) -> None:
        self.broadcast()

    def tick(self) -> None:
        if time.monotonic() >= self.next_heartbeat:
            self.broadcast()

    def broadcast(self) -> None:
        self.next_heartbeat = time.monotonic() + HEARTBEAT_INTERVAL
        for peer in self.rf.others:
            self.replicate(peer)

    def replicate(self, peer: int) -> None:
        rf, log = self.rf, self.rf.log
        prev = self.next_index[peer] - 1
        if prev < log.base:
            args = InstallSnapshotArgs(self.term, rf.me, log.base, log[log.base].term, rf.snapshot)
            threading.Thread(target=self.send_snapshot, args=(peer, args), daemon=True).start()
        else:
            args = AppendEntriesArgs(self.term, rf.me, prev, log[prev].term, log.tail(prev + 1), rf.commit_index)
            threading.Thread(target=self.send_entries, args=(peer, args), daemon=True).start()

    def send_entries(self, peer: int, args: AppendEntriesArgs) -> None:
        rf = self.rf
        reply = AppendEntriesReply()
        if not rf.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with rf.mu:
            rf.observe_term(reply.term)
            if not self.active:
                return
            if reply.success:
                self.acknowledge(peer, args.prev_log_index + len(args.entries))
            elif self.next_index[peer] == args.prev_log_index + 1:
                self.next_index[peer] = max(reply.conflict_index, self.match_index[peer] + 1)
                self.replicate(peer)

    def send_snapshot(self, peer: int, args: InstallSnapshotArgs) -> None:
        rf = self.rf
        reply = InstallSnapshotReply()
        if not rf.peers[peer].Call("Raft.InstallSnapshot", args, reply):
            return
        with rf.mu:
            rf.observe_term(reply.term)
            if self.active:
                self.acknowledge(peer, args.last_included_index)

    def acknowledge(self, peer: int, index: int) -> None:
        self.match_index[peer] = max(self.match_index[peer], index)
        self.next_index[peer] = max(self.next_index[peer], index + 1)
        self.advance_commit()

    def advance_commit(self) -> None:
        rf = self.rf
        stored = sorted([rf.log.last_index, *self.match_index.values()], reverse=True)
        index = stored[rf.majority - 1]
        if index > rf.commit_index and rf.log[index].term == self.term:
            rf.commit(index)


class Raft:
    def __init__(self, peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> None:
        self.mu = threading.Lock()
        self.committed = threading.Condition(self.mu)
        self.dead = threading.Event()
        self.peers = peers
        self.me = me
        self.others = [peer for peer in range(len(peers)) if peer != me]
        self.majority = len(peers) // 2 + 1
        self.persister = persister
        self.apply_ch = applyCh

        self.current_term = 0
        self.voted_for: int | None = None
        self.log = Log()
        self.snapshot = persister.ReadSnapshot()
        self.read_persist(persister.ReadRaftState())

        self.commit_index = self.log.base
        self.last_applied = self.log.base
        self.role: Role = Follower(self)
        self.reset_election_timer()

    def persist(self) -> None:
        buffer = io.BytesIO()
        encoder = labgob.NewEncoder(buffer)
        encoder.Encode(self.current_term)
        encoder.Encode(self.voted_for)
        encoder.Encode(self.log.base)
        encoder.Encode(self.log.entries)
        self.persister.Save(buffer.getvalue(), self.snapshot)

    def read_persist(self, data: bytes) -> None:
        if not data:
            return
        decoder = labgob.NewDecoder(io.BytesIO(data))
        self.current_term = decoder.Decode(int)
        self.voted_for = decoder.Decode(int | None)
        base = decoder.Decode(int)
        self.log = Log(base, decoder.Decode(list[Entry]))

    def become(self, role: type[Role]) -> None:
        self.role = role(self)
        self.role.enter()

    def reset_election_timer(self) -> None:
        self.election_deadline = time.monotonic() + random.uniform(*ELECTION_TIMEOUT)

    def start_election(self) -> None:
        self.current_term += 1
        self.voted_for = self.me
        self.persist()
        self.reset_election_timer()
        self.become(Candidate)

    def observe_term(self, term: int) -> None:
        if term > self.current_term:
            if isinstance(self.role, Leader):
                self.reset_election_timer()
            self.current_term = term
            self.voted_for = None
            self.persist()
            self.become(Follower)

    def accept_leader(self, term: int) -> bool:
        """Follow the sender of a request, unless its term is over."""
        self.observe_term(term)
        if term < self.current_term:
            return False
        if not isinstance(self.role, Follower):
            self.become(Follower)
        self.reset_election_timer()
        return True

    def commit(self, index: int) -> None:
        if index > self.commit_index:
            self.commit_index = index
            self.committed.notify()

    def RequestVote(self, args: RequestVoteArgs, reply: RequestVoteReply) -> None:
        with self.mu:
            self.observe_term(args.term)
            reply.term = self.current_term
            if args.term < self.current_term or self.voted_for not in (None, args.candidate_id):
                return
            if (args.last_log_term, args.last_log_index) >= (self.log.last_term, self.log.last_index):
                self.voted_for = args.candidate_id
                self.persist()
                self.reset_election_timer()
                reply.vote_granted = True

    def AppendEntries(self, args: AppendEntriesArgs, reply: AppendEntriesReply) -> None:
        with self.mu:
            if self.accept_leader(args.term):
                self.role.append_entries(args, reply)
            reply.term = self.current_term

    def InstallSnapshot(self, args: InstallSnapshotArgs, reply: InstallSnapshotReply) -> None:
        with self.mu:
            if self.accept_leader(args.term):
                self.role.install_snapshot(args)
            reply.term = self.current_term

    def GetState(self) -> tuple[int, bool]:
        with self.mu:
            return self.current_term, isinstance(self.role, Leader)

    def Start(self, command: Any) -> tuple[int, int, bool]:
        with self.mu:
            if not isinstance(self.role, Leader):
                return -1, self.current_term, False
            index = self.log.append(Entry(self.current_term, command))
            self.persist()
            self.role.broadcast()
            return index, self.current_term, True

    def Snapshot(self, index: int, snapshot: bytes) -> None:
        with self.mu:
            if index <= self.log.base:
                return
            self.log.compact(index, self.log[index].term)
            self.snapshot = snapshot
            self.persist()

    def Kill(self) -> None:
        self.dead.set()
        with self.mu:
            self.committed.notify()

    def ticker(self) -> None:
        while not self.dead.wait(TICK):
            with self.mu:
                self.role.tick()

    def next_message(self) -> ApplyMsg:
        if self.last_applied < self.log.base:
            self.last_applied = self.log.base
            return ApplyMsg(
                SnapshotValid=True,
                Snapshot=self.snapshot,
                SnapshotTerm=self.log[self.log.base].term,
                SnapshotIndex=self.log.base,
            )
        self.last_applied += 1
        return ApplyMsg(CommandValid=True, Command=self.log[self.last_applied].command, CommandIndex=self.last_applied)

    def applier(self) -> None:
        while True:
            with self.mu:
                self.committed.wait_for(lambda: self.dead.is_set() or self.last_applied < self.commit_index)
                if self.dead.is_set():
                    return
                message = self.next_message()
            self.apply_ch.put(message)


def Make(peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> Raft:
    rf = Raft(peers, me, persister, applyCh)
    threading.Thread(target=rf.ticker, name=f"ticker {me}", daemon=True).start()
    threading.Thread(target=rf.applier, name=f"applier {me}", daemon=True).start()
    return rf
