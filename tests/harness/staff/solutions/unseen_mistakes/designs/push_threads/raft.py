import io
import random
import threading
import time
from dataclasses import dataclass, field
from typing import Any

import labgob
from raft.api import ApplyMsg as BaseApplyMsg

FOLLOWER = "follower"
CANDIDATE = "candidate"
LEADER = "leader"

HEARTBEAT = 0.1


@dataclass
class ApplyMsg(BaseApplyMsg):
    CommandTerm: int = 0


@dataclass
class LogEntry:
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
    entries: list[LogEntry] = field(default_factory=list)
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


def Make(peers, me, persister, applyCh):
    rf = Raft(peers, me, persister, applyCh)
    rf.read_persist(persister.ReadRaftState())
    threading.Thread(target=rf.ticker, daemon=True).start()
    threading.Thread(target=rf.applier, daemon=True).start()
    return rf


class Raft:
    def __init__(self, peers, me, persister, applyCh):
        self.lock = threading.Lock()
        self.apply_cond = threading.Condition(self.lock)
        self.peers = peers
        self.persister = persister
        self.me = me
        self.apply_ch = applyCh
        self.dead = threading.Event()
        self.state = FOLLOWER
        self.current_term = 0
        self.voted_for = None
        self.log = [LogEntry(0, None)]
        self.base = 0  # index of self.log[0], the last entry in the snapshot
        self.snapshot = None
        self.commit_index = 0
        self.last_applied = 0
        self.next_index = []
        self.match_index = []
        self.votes = 0
        self.last_heartbeat = 0
        self.reset_timer()

    def reset_timer(self):
        self.deadline = time.time() + random.uniform(0.3, 0.6)

    def last_index(self):
        return self.base + len(self.log) - 1

    def entry(self, index):
        return self.log[index - self.base]

    def GetState(self):
        with self.lock:
            return self.current_term, self.state == LEADER

    def GetRaftStateSize(self):
        return self.persister.RaftStateSize()

    def HasLogInCurrentTerm(self):
        with self.lock:
            return self.log[-1].term == self.current_term

    def persist(self):
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.current_term)
        e.Encode(self.voted_for)
        e.Encode(self.log)
        e.Encode(self.base)
        self.persister.Save(w.getvalue(), self.snapshot)

    def read_persist(self, data):
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        self.current_term = d.Decode(int)
        self.voted_for = d.Decode(int | None)
        self.log = d.Decode(list[LogEntry])
        self.base = d.Decode(int)
        self.snapshot = self.persister.ReadSnapshot()
        self.commit_index = self.base
        self.last_applied = self.base

    def step_down(self, term):
        self.current_term = term
        self.voted_for = None
        self.state = FOLLOWER
        self.persist()

    def RequestVote(self, args, reply):
        with self.lock:
            if args.term > self.current_term:
                self.step_down(args.term)
            reply.term = self.current_term
            if args.term < self.current_term:
                return
            up_to_date = (args.last_log_term, args.last_log_index) >= (self.log[-1].term, self.last_index())
            if (self.voted_for is None or self.voted_for == args.candidate_id) and up_to_date:
                self.voted_for = args.candidate_id
                self.persist()
                self.reset_timer()
                reply.vote_granted = True

    def AppendEntries(self, args, reply):
        with self.lock:
            if args.term > self.current_term:
                self.step_down(args.term)
            reply.term = self.current_term
            if args.term < self.current_term:
                return
            self.state = FOLLOWER
            self.reset_timer()
            if args.prev_log_index > self.last_index():
                reply.conflict_index = self.last_index() + 1
                return
            if args.prev_log_index < self.base:
                reply.conflict_index = self.base + 1
                return
            if self.entry(args.prev_log_index).term != args.prev_log_term:
                bad_term = self.entry(args.prev_log_index).term
                index = args.prev_log_index
                while index > self.base + 1 and self.entry(index - 1).term == bad_term:
                    index -= 1
                reply.conflict_index = index
                return
            for i, entry in enumerate(args.entries):
                index = args.prev_log_index + 1 + i
                if index > self.last_index() or self.entry(index).term != entry.term:
                    self.log = self.log[: index - self.base] + args.entries[i:]
                    self.persist()
                    break
            new_commit = min(args.leader_commit, args.prev_log_index + len(args.entries))
            if new_commit > self.commit_index:
                self.commit_index = new_commit
                self.apply_cond.notify()
            reply.success = True

    def InstallSnapshot(self, args, reply):
        with self.lock:
            if args.term > self.current_term:
                self.step_down(args.term)
            reply.term = self.current_term
            if args.term < self.current_term:
                return
            self.state = FOLLOWER
            self.reset_timer()
            index = args.last_included_index
            if index <= self.commit_index:
                return
            if index <= self.last_index() and self.entry(index).term == args.last_included_term:
                self.log = self.log[index - self.base :]
            else:
                self.log = [LogEntry(args.last_included_term, None)]
            self.base = index
            self.snapshot = args.data
            self.commit_index = index
            self.persist()
            self.apply_cond.notify()

    def start_election(self):
        self.state = CANDIDATE
        self.current_term += 1
        self.voted_for = self.me
        self.persist()
        self.votes = 1
        self.reset_timer()
        args = RequestVoteArgs(self.current_term, self.me, self.last_index(), self.log[-1].term)
        for peer in range(len(self.peers)):
            if peer != self.me:
                threading.Thread(target=self.ask_vote, args=(peer, args), daemon=True).start()

    def ask_vote(self, peer, args):
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.lock:
            if reply.term > self.current_term:
                self.step_down(reply.term)
                return
            if self.state != CANDIDATE or self.current_term != args.term:
                return
            if reply.vote_granted:
                self.votes += 1
                if self.votes > len(self.peers) // 2:
                    self.become_leader()

    def become_leader(self):
        self.state = LEADER
        self.next_index = [self.last_index() + 1] * len(self.peers)
        self.match_index = [0] * len(self.peers)
        self.broadcast()

    def broadcast(self):
        self.last_heartbeat = time.time()
        for peer in range(len(self.peers)):
            if peer != self.me:
                self.replicate(peer)

    def replicate(self, peer):
        prev = self.next_index[peer] - 1
        if prev < self.base:
            args = InstallSnapshotArgs(self.current_term, self.me, self.base, self.log[0].term, self.snapshot)
            threading.Thread(target=self.send_snapshot, args=(peer, args), daemon=True).start()
            return
        entries = self.log[prev + 1 - self.base :]
        args = AppendEntriesArgs(self.current_term, self.me, prev, self.entry(prev).term, entries, self.commit_index)
        threading.Thread(target=self.send_entries, args=(peer, args), daemon=True).start()

    def send_entries(self, peer, args):
        reply = AppendEntriesReply()
        if not self.peers[peer].Call("Raft.AppendEntries", args, reply):
            return
        with self.lock:
            if reply.term > self.current_term:
                self.step_down(reply.term)
                return
            if self.state != LEADER or self.current_term != args.term:
                return
            if reply.success:
                self.match_index[peer] = max(self.match_index[peer], args.prev_log_index + len(args.entries))
                self.next_index[peer] = self.match_index[peer] + 1
                self.advance_commit()
            elif self.next_index[peer] == args.prev_log_index + 1:
                self.next_index[peer] = reply.conflict_index
                self.replicate(peer)

    def send_snapshot(self, peer, args):
        reply = InstallSnapshotReply()
        if not self.peers[peer].Call("Raft.InstallSnapshot", args, reply):
            return
        with self.lock:
            if reply.term > self.current_term:
                self.step_down(reply.term)
                return
            if self.state != LEADER or self.current_term != args.term:
                return
            self.match_index[peer] = max(self.match_index[peer], args.last_included_index)
            self.next_index[peer] = self.match_index[peer] + 1

    def advance_commit(self):
        for n in range(self.last_index(), self.commit_index, -1):
            count = 1 + sum(1 for p in range(len(self.peers)) if p != self.me and self.match_index[p] >= n)
            if count > len(self.peers) // 2 and self.entry(n).term == self.current_term:
                self.commit_index = n
                self.apply_cond.notify()
                break

    def applier(self):
        while not self.killed():
            with self.lock:
                while self.last_applied >= self.commit_index:
                    if self.killed():
                        return
                    self.apply_cond.wait()
                if self.last_applied < self.base:
                    self.last_applied = self.base
                    msg = ApplyMsg(
                        SnapshotValid=True,
                        Snapshot=self.snapshot,
                        SnapshotTerm=self.log[0].term,
                        SnapshotIndex=self.base,
                    )
                else:
                    self.last_applied += 1
                    entry = self.entry(self.last_applied)
                    msg = ApplyMsg(
                        CommandValid=True, Command=entry.command, CommandIndex=self.last_applied, CommandTerm=entry.term
                    )
            self.apply_ch.put(msg)

    def Start(self, command):
        with self.lock:
            if self.state != LEADER:
                return -1, self.current_term, False
            self.log.append(LogEntry(self.current_term, command))
            self.persist()
            self.broadcast()
            return self.last_index(), self.current_term, True

    def Snapshot(self, index, snapshot):
        with self.lock:
            if index <= self.base:
                return
            self.log = self.log[index - self.base :]
            self.base = index
            self.snapshot = snapshot
            self.persist()

    def Kill(self):
        self.dead.set()
        with self.lock:
            self.apply_cond.notify_all()

    def killed(self):
        return self.dead.is_set()

    def ticker(self):
        while not self.killed():
            with self.lock:
                if self.state == LEADER:
                    if time.time() - self.last_heartbeat >= HEARTBEAT:
                        self.broadcast()
                elif time.time() >= self.deadline:
                    self.start_election()
            time.sleep(0.01)
