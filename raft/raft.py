"""The reference Raft: Figure 2 of the Raft paper (Ongaro and Ousterhout, extended version), with the paper's names.

It adds what the lab requires: about eight heartbeats a second, election timeouts that are long enough for them, fast
recovery from conflicting logs (end of section 5.3), and snapshots that are sent in one piece (section 7).

All threads share the state below one lock, `mu`:

- `ticker` starts elections, and as leader sends heartbeats. It waits on the condition `timing`.
- `applier` puts committed entries on applyCh. It waits on the condition `applying`.
- Each RPC is sent in a thread of its own, because Call can block for seconds.
- The network runs the RPC handlers in its own threads.

Three rules keep this correct:

- No thread holds the lock while it waits for a Call or for applyCh.
- After a Call, the thread checks that the server still has the term and role in which it sent the request.
- All changes that Figure 2 wants on stable storage are saved before the lock is released, so before any reply is sent.
"""

import io
import random
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import labgob
from labrpc import ClientEnd
from raft.api import ApplyCh, ApplyMsg
from raft.persister import Persister

HEARTBEAT = 0.12  # s between heartbeats. The lab allows about ten a second to each peer.
ELECTION_TIMEOUT = (0.4, 0.8)  # s, the range of the random timeout (section 5.2). It covers several heartbeats.


@dataclass(frozen=True)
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
    # After a refusal, these fields tell the leader where the logs may agree (section 5.3).
    XTerm: int = -1  # the term of the entry at PrevLogIndex, or -1 if the log is shorter
    XIndex: int = 0  # the first index with that term
    XLen: int = 0  # the index after the end of the log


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


FOLLOWER, CANDIDATE, LEADER = "follower", "candidate", "leader"


def encode(entries: Sequence[LogEntry]) -> bytes:
    """Encode log entries, one after another, so that LabDecoder.Decode can read them."""
    w = io.BytesIO()
    e = labgob.NewEncoder(w)
    for entry in entries:
        e.Encode(entry)
    return w.getvalue()


def Make(peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> Raft:
    """Start server `me`, with the state that `persister` has from before a crash."""
    rf = Raft(peers, me, persister, applyCh)
    rf.boot()
    return rf


class Raft:
    """One server."""

    def __init__(self, peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> None:
        self.peers = peers
        self.me = me
        self.others = [i for i in range(len(peers)) if i != me]
        self.persister = persister
        self.applyCh = applyCh
        self.dead = threading.Event()

        self.mu = threading.Lock()  # guards everything below
        self.timing = threading.Condition(self.mu)
        self.applying = threading.Condition(self.mu)

        # Persistent state on all servers. log[0] is not an entry: it has the term of the last entry in the snapshot.
        self.currentTerm = 0
        self.votedFor: int | None = None
        self.log = [LogEntry()]
        self.encodedLog = encode(self.log)  # kept, so that persist need not encode all entries each time
        self.lastIncludedIndex = 0

        # Volatile state on all servers.
        self.commitIndex = 0
        self.lastApplied = 0
        self.role = FOLLOWER
        self.electionDue = time.monotonic() + random.uniform(*ELECTION_TIMEOUT)
        self.snapshotToApply: ApplyMsg | None = None

        # Volatile state on candidates and leaders.
        self.votes = 0
        self.heartbeatDue = 0.0
        self.nextIndex = [1] * len(peers)
        self.matchIndex = [0] * len(peers)
        self.sender: list[threading.Thread | None] = [None] * len(peers)  # which thread sends a peer what is missing

    def boot(self) -> None:
        self.readPersist()
        self.go("ticker", self.ticker)
        self.go("applier", self.applier)

    # --- what the service calls ---

    def GetState(self) -> tuple[int, bool]:
        with self.mu:
            return self.currentTerm, self.role == LEADER

    def Start(self, command: Any) -> tuple[int, int, bool]:
        with self.mu:
            if self.role != LEADER:
                return -1, self.currentTerm, False
            self.setFrom(self.lastIndex() + 1, [LogEntry(self.currentTerm, command)])
            self.persist()
            for peer in self.others:
                if not self.sender[peer]:  # otherwise that thread sends the entry after its current RPC
                    self.sender[peer] = self.go(f"replicator to {peer}", self.replicate, peer)
            self.advanceCommitIndex()  # at once in a cluster of one server
            return self.lastIndex(), self.currentTerm, True

    def Kill(self) -> None:
        self.dead.set()
        with self.mu:
            self.timing.notify_all()
            self.applying.notify_all()

    def killed(self) -> bool:
        return self.dead.is_set()

    def Snapshot(self, index: int, snapshot: bytes) -> None:
        """Discard the log up to `index`, which `snapshot` replaces (section 7)."""
        with self.mu:
            if self.lastIncludedIndex < index <= self.lastApplied:
                self.discardUpTo(index, self.term(index))
                self.persist(snapshot)

    def CondInstallSnapshot(self, lastIncludedTerm: int, lastIncludedIndex: int, snapshot: bytes) -> bool:
        """Return True, because InstallSnapshot delivers only snapshots that are newer than the service's state."""
        return True

    # --- persistence ---

    def persist(self, snapshot: bytes | None = None) -> None:
        """Save the persistent state, and a new snapshot if there is one. Needs the lock."""
        w = io.BytesIO()
        e = labgob.NewEncoder(w)
        e.Encode(self.currentTerm)
        e.Encode(self.votedFor)
        e.Encode(self.lastIncludedIndex)
        e.Encode(len(self.log))
        w.write(self.encodedLog)
        if snapshot is None:
            self.persister.SaveRaftState(w.getvalue())
        else:
            self.persister.SaveStateAndSnapshot(w.getvalue(), snapshot)

    def readPersist(self) -> None:
        """Restore the saved state, if there is one."""
        data = self.persister.ReadRaftState()
        if not data:
            return
        d = labgob.NewDecoder(io.BytesIO(data))
        with self.mu:
            self.currentTerm = d.Decode(int)
            self.votedFor = d.Decode(int | None)
            self.lastIncludedIndex = d.Decode(int)
            self.log = [d.Decode(LogEntry) for _ in range(d.Decode(int))]
            self.encodedLog = encode(self.log)
            self.commitIndex = self.lastApplied = self.lastIncludedIndex

    # --- the log, with the paper's indices. These methods need the lock. ---

    def lastIndex(self) -> int:
        return self.lastIncludedIndex + len(self.log) - 1

    def term(self, index: int) -> int:
        """Return the term of an entry in the log, or of the last entry in the snapshot."""
        return self.log[index - self.lastIncludedIndex].Term

    def entriesFrom(self, index: int) -> list[LogEntry]:
        return self.log[index - self.lastIncludedIndex :]

    def setFrom(self, index: int, entries: list[LogEntry]) -> None:
        """Replace the end of the log, from `index` on, by `entries`."""
        i = index - self.lastIncludedIndex
        if i < len(self.log):
            del self.log[i:]
            self.encodedLog = encode(self.log)
        self.log += entries
        self.encodedLog += encode(entries)

    def discardUpTo(self, index: int, term: int) -> None:
        """Remove the entries up to `index`, which a snapshot replaces. The last of them has this term."""
        i = index - self.lastIncludedIndex
        self.log[: i + 1] = [LogEntry(term)]
        self.encodedLog = encode(self.log)
        self.lastIncludedIndex = index

    # --- elections (section 5.2) ---

    def ticker(self) -> None:
        """As leader, send heartbeats. Otherwise start an election when the election timeout is over."""
        with self.mu:
            while not self.killed():
                now = time.monotonic()
                if self.role == LEADER and now >= self.heartbeatDue:
                    self.broadcast()
                elif self.role != LEADER and now >= self.electionDue:
                    self.startElection()
                due = self.heartbeatDue if self.role == LEADER else self.electionDue
                self.timing.wait(max(0.0, due - time.monotonic()))

    def startElection(self) -> None:
        """Become a candidate, and ask the other servers for their votes. Needs the lock."""
        self.role = CANDIDATE
        self.currentTerm += 1
        self.votedFor = self.me
        self.votes = 1
        self.persist()
        last = self.lastIndex()
        args = RequestVoteArgs(self.currentTerm, self.me, last, self.term(last))
        for peer in self.others:
            self.go(f"candidate to {peer}", self.askForVote, peer, args)
        self.resetElectionTimer()  # after the threads have started, as in broadcast
        self.becomeLeaderIfElected()  # at once in a cluster of one server

    def askForVote(self, peer: int, args: RequestVoteArgs) -> None:
        reply = RequestVoteReply()
        if not self.peers[peer].Call("Raft.RequestVote", args, reply):
            return
        with self.mu:
            self.followNewerTerm(reply.Term)
            if reply.VoteGranted and self.role == CANDIDATE and self.currentTerm == args.Term:
                self.votes += 1
                self.becomeLeaderIfElected()

    def becomeLeaderIfElected(self) -> None:
        """Become the leader if a majority has voted for this server. Needs the lock."""
        if self.votes > len(self.peers) // 2:
            self.role = LEADER
            self.nextIndex = [self.lastIndex() + 1] * len(self.peers)
            self.matchIndex = [0] * len(self.peers)
            self.broadcast()
            self.timing.notify()  # the ticker still waits for the election timeout

    def RequestVote(self, args: RequestVoteArgs, reply: RequestVoteReply) -> None:
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            last = self.lastIndex()
            upToDate = (args.LastLogTerm, args.LastLogIndex) >= (self.term(last), last)  # section 5.4.1
            if args.Term == self.currentTerm and self.votedFor in (None, args.CandidateId) and upToDate:
                reply.VoteGranted = True
                self.votedFor = args.CandidateId
                self.persist()
                self.resetElectionTimer()

    def followNewerTerm(self, term: int) -> None:
        """If `term` is newer than the current term, become a follower in it (section 5.1). Needs the lock."""
        if term > self.currentTerm:
            self.currentTerm = term
            self.votedFor = None
            self.persist()
            self.stepDown()

    def stepDown(self) -> None:
        """Become a follower. Needs the lock."""
        if self.role == LEADER:
            self.resetElectionTimer()  # a leader has no election timeout
            self.timing.notify()
        self.role = FOLLOWER

    def resetElectionTimer(self) -> None:
        """Start a new election timeout. The ticker notices it when the old one is over. Needs the lock."""
        self.electionDue = time.monotonic() + random.uniform(*ELECTION_TIMEOUT)

    # --- log replication (section 5.3) ---

    def broadcast(self) -> None:
        """Send each peer its missing entries, or a heartbeat. Needs the lock."""
        for peer in self.others:
            self.sender[peer] = self.go(f"leader to {peer}", self.replicate, peer)
        # Count from now: on a busy machine, starting the threads can take longer than HEARTBEAT. If the next heartbeat
        # were due at once, the ticker would keep the lock, and the threads that it starts could never send.
        self.heartbeatDue = time.monotonic() + HEARTBEAT

    def replicate(self, peer: int) -> None:
        """Send one RPC to a peer, and more while they succeed and entries are missing there.

        Only the thread that was started last continues after its first RPC. So each heartbeat replaces the previous
        thread, whose RPC may be lost.
        """
        more = True
        while more:
            with self.mu:
                if self.role != LEADER or self.killed():
                    return
                behind = self.nextIndex[peer] <= self.lastIncludedIndex
                send = self.snapshotSender(peer) if behind else self.entriesSender(peer)
            progress = send()
            with self.mu:
                if self.sender[peer] is not threading.current_thread():
                    return
                more = progress and self.nextIndex[peer] <= self.lastIndex()
                if not more:
                    self.sender[peer] = None

    def entriesSender(self, peer: int) -> Callable[[], bool]:
        """Prepare an AppendEntries RPC with the entries that a peer is missing. Needs the lock.

        Returns a function that sends it, to be called without the lock. It returns whether the peer made progress.
        """
        prev = self.nextIndex[peer] - 1
        args = AppendEntriesArgs(
            self.currentTerm, self.me, prev, self.term(prev), self.entriesFrom(prev + 1), self.commitIndex
        )

        def send() -> bool:
            reply = AppendEntriesReply()
            arrived = self.peers[peer].Call("Raft.AppendEntries", args, reply)
            with self.mu:
                if not (arrived and self.stillLeading(reply.Term, args.Term)):
                    return False
                if reply.Success:
                    # Replies can arrive out of order, so neither index may decrease.
                    self.matchIndex[peer] = max(self.matchIndex[peer], prev + len(args.Entries))
                    self.nextIndex[peer] = max(self.nextIndex[peer], self.matchIndex[peer] + 1)
                    self.advanceCommitIndex()
                elif self.nextIndex[peer] == prev + 1:
                    self.nextIndex[peer] = max(self.backUp(prev, reply), self.matchIndex[peer] + 1)
                    return self.nextIndex[peer] <= prev  # otherwise the same RPC would be repeated at once
                return True

        return send

    def snapshotSender(self, peer: int) -> Callable[[], bool]:
        """Prepare an InstallSnapshot RPC for a peer that needs discarded entries. See entriesSender."""
        last = self.lastIncludedIndex
        args = InstallSnapshotArgs(self.currentTerm, self.me, last, self.term(last), self.persister.ReadSnapshot())

        def send() -> bool:
            reply = InstallSnapshotReply()
            arrived = self.peers[peer].Call("Raft.InstallSnapshot", args, reply)
            with self.mu:
                if not (arrived and self.stillLeading(reply.Term, args.Term)):
                    return False
                self.matchIndex[peer] = max(self.matchIndex[peer], last)
                self.nextIndex[peer] = max(self.nextIndex[peer], last + 1)
                return True

        return send

    def stillLeading(self, replyTerm: int, requestTerm: int) -> bool:
        """Return whether this server still leads the term in which it sent the request. Needs the lock."""
        self.followNewerTerm(replyTerm)
        return self.role == LEADER and self.currentTerm == requestTerm

    def backUp(self, prev: int, reply: AppendEntriesReply) -> int:
        """Return the next index to try after a refusal. This skips a whole term, not one entry. Needs the lock."""
        if reply.XTerm == -1:
            return max(1, reply.XLen)
        index = prev
        while index > self.lastIncludedIndex and self.term(index) > reply.XTerm:
            index -= 1
        if index > self.lastIncludedIndex and self.term(index) == reply.XTerm:
            return index + 1  # the leader has entries of that term, too: try after the last one
        return reply.XIndex

    def advanceCommitIndex(self) -> None:
        """Commit the entries that a majority has, if the last one is of this term (section 5.4.2). Needs the lock."""
        self.matchIndex[self.me] = self.lastIndex()
        majority = sorted(self.matchIndex)[(len(self.peers) - 1) // 2]
        if majority > self.commitIndex and self.term(majority) == self.currentTerm:
            self.commitIndex = majority
            self.applying.notify()

    def AppendEntries(self, args: AppendEntriesArgs, reply: AppendEntriesReply) -> None:
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.stepDown()  # a candidate has lost the election
            self.resetElectionTimer()

            prev, entries = args.PrevLogIndex, args.Entries
            if prev < self.lastIncludedIndex:
                # The snapshot has only committed entries, which agree with the leader's. Skip them.
                entries = entries[self.lastIncludedIndex - prev :]
                prev = self.lastIncludedIndex
            elif prev > self.lastIndex():
                reply.XLen = self.lastIndex() + 1
                return
            elif self.term(prev) != args.PrevLogTerm:
                reply.XTerm = self.term(prev)
                reply.XIndex = prev
                while reply.XIndex - 1 > self.lastIncludedIndex and self.term(reply.XIndex - 1) == reply.XTerm:
                    reply.XIndex -= 1
                return

            reply.Success = True
            for i, entry in enumerate(entries, prev + 1):
                # Remove entries only after a conflict. A delayed RPC may end before entries that are already committed.
                if i > self.lastIndex() or self.term(i) != entry.Term:
                    self.setFrom(i, entries[i - prev - 1 :])
                    self.persist()
                    break
            lastNew = prev + len(entries)
            if min(args.LeaderCommit, lastNew) > self.commitIndex:
                self.commitIndex = min(args.LeaderCommit, lastNew)
                self.applying.notify()

    # --- snapshots (section 7) ---

    def InstallSnapshot(self, args: InstallSnapshotArgs, reply: InstallSnapshotReply) -> None:
        with self.mu:
            self.followNewerTerm(args.Term)
            reply.Term = self.currentTerm
            if args.Term < self.currentTerm:
                return
            self.stepDown()
            self.resetElectionTimer()
            index, term = args.LastIncludedIndex, args.LastIncludedTerm
            if index <= self.commitIndex:
                return  # the log has these entries, and the applier delivers them one by one
            if index > self.lastIndex() or self.term(index) != term:
                self.setFrom(self.lastIncludedIndex + 1, [])  # the rest of this log may conflict with the snapshot
            self.discardUpTo(index, term)
            self.commitIndex = index
            self.persist(args.Data)
            self.snapshotToApply = ApplyMsg(
                SnapshotValid=True, Snapshot=args.Data, SnapshotTerm=term, SnapshotIndex=index
            )
            self.applying.notify()

    def applier(self) -> None:
        """Put new snapshots and committed entries on applyCh, in order."""
        while not self.killed():
            with self.mu:
                while not (self.killed() or self.snapshotToApply or self.lastApplied < self.commitIndex):
                    self.applying.wait()
                if self.snapshotToApply:
                    messages = [self.snapshotToApply]
                    self.lastApplied = self.snapshotToApply.SnapshotIndex
                    self.snapshotToApply = None
                else:
                    first = self.lastApplied + 1
                    committed = self.entriesFrom(first)[: self.commitIndex - self.lastApplied]
                    messages = [
                        ApplyMsg(CommandValid=True, Command=entry.Command, CommandIndex=i)
                        for i, entry in enumerate(committed, first)
                    ]
                    self.lastApplied = self.commitIndex
            for message in messages:
                if self.killed():
                    return
                self.applyCh.put(message)

    # --- threads ---

    def go(self, name: str, function: Callable[..., None], *args: Any) -> threading.Thread:
        """Run a function in a new thread. Its name tells the server in stack traces."""
        thread = threading.Thread(target=function, args=args, name=f"server {self.me} {name}", daemon=True)
        thread.start()
        return thread
