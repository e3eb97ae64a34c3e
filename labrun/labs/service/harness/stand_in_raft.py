"""A stand-in for Raft, whose elections and commits a walk decides (labrun.labs.service.harness.walk).

A real election takes longer than a handler's timeout, and a real commit takes a millisecond. So a service rarely sees a
leader that returns at once, or several entries that wait for their commit. Heartbeats also take most of a scenario's
CPU time. The stand-in has no messages and no timers of its own: one thread for each group copies entries from log to
log, in rounds, wherever the network connects two servers.

It follows Figure 2 of the paper, so a service sees only what some correct Raft could show it. There are two shortcuts:

- Each election gets a term that the group has never used, so the servers need not save their votes.
- A leader compares a follower's log with its own directly.

As in most Rafts, a log holds the very objects that Start has got, or that a service has got from applyCh. If the
service changes such a command, a follower that gets the entry later has the change, and so has a restarted server.

The harness crashes a server without the group's lock: it disconnects the server, and then copies its persister. So a
vote or an acknowledgement counts only if the two servers are still connected after the save.
"""

import contextlib
import marshal
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, NoReturn

import labgob
from labrpc import ClientEnd
from labrun.labs.service.harness.extras import Extras
from raft.api import ApplyCh, ApplyMsg
from raft.persister import Persister

__tracebackhide__ = True  # no report shows a line of this module

HEARTBEAT = 0.1  # s between the rounds of an idle group
LOSS_SHARE = 0.15  # of a leader's contacts with a follower
SINGLE_SHARE = 0.2  # of these contacts bring only one entry
EVERY_COMMIT = 2**31  # for `StandInGroup.hidden_commits`
MARSHAL_VERSION = 2  # the bytes of later versions depend on which objects are shared

Entry = tuple[int, bytes]  # the term, and the encoded command


@dataclass
class Box:
    """A command as a field of any type, which is how a Raft encodes it."""

    Command: Any = None


class _Signal:
    """An event that one thread waits for, and that the wait clears. It is much faster than a threading.Event."""

    def __init__(self) -> None:
        self._lock = threading.Lock()  # free while the signal is pending
        self._lock.acquire()

    def send(self) -> None:
        with contextlib.suppress(RuntimeError):  # it is pending already
            self._lock.release()

    def wait(self, seconds: float = -1) -> bool:
        return self._lock.acquire(timeout=seconds)


class StandInRaft:
    """One instance of a server. The group's lock guards its fields."""

    def __init__(
        self, group: StandInGroup, peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh
    ):
        self.me = me
        self.persister = persister
        self._group = group
        self._peers = peers
        self._applyCh = applyCh
        self._is_killed = False
        self._news = _Signal()  # for the thread that applies

        self._term = 0
        self._base = 0  # the last index in the snapshot. The first item of the log has that entry's term
        self._log: list[Entry] = [(0, b"")]
        self._snapshot = persister.ReadSnapshot()
        if state := persister.ReadRaftState():
            self._term, self._base, self._log = marshal.loads(state)

        self._leads = False
        self._committed = self._applied = self._base
        self._matched: dict[int, int] = {}  # by follower: the last index that it has acknowledged in this term
        self._shared: dict[tuple[int, int], Any] = {}  # by index and term: the commands that the service has, too

    def __getattr__(self, name: str) -> NoReturn:
        """Only a debugger gets this error. If the service itself asks, the walk begins again on the solution's Raft."""
        raise AttributeError(f"this walk runs on a stand-in for your Raft, which has no `{name}`; try GetState()")

    # --- the methods of raft.api ---

    def GetState(self) -> tuple[int, bool]:
        with self._group.mu:
            return self._term, self._leads

    def Start(self, command: Any) -> tuple[int, int, bool]:
        with self._group.mu:
            if not self._leads:
                return -1, self._term, False
            self._log.append((self._term, self._group.encode(command)))
            self._group.note_log(self)
            self._shared[self._last, self._term] = command
            self._save()
            self._group.wake()
            return self._last, self._term, True

    def Snapshot(self, index: int, snapshot: bytes) -> None:
        with self._group.mu:
            if self._base < index <= self._applied:
                self._replace_by_snapshot(index, self._term_at(index), bytes(snapshot))
                self._save()

    def CondInstallSnapshot(self, lastIncludedTerm: int, lastIncludedIndex: int, snapshot: bytes) -> bool:
        """Return True: a snapshot on applyCh is always newer than the messages before it."""
        return True

    def Kill(self) -> None:
        self._is_killed = True
        self._news.send()

    def killed(self) -> bool:
        return self._is_killed

    # --- the values of two extras (labrun.labs.service.harness.extras) ---

    def term_of_last_entry(self) -> int:
        with self._group.mu:
            return self._log[-1][0]

    def index_of_snapshot(self) -> int:
        with self._group.mu:
            return self._base

    # --- the log ---

    @property
    def _last(self) -> int:
        return self._base + len(self._log) - 1

    @property
    def _recency(self) -> tuple[int, int]:
        """The value by which a voter compares logs (section 5.4.1)."""
        return self._log[-1][0], self._last

    def _term_at(self, index: int) -> int:
        """Return the term of an entry, or -1 if the log ends before it. `index` must not lie before `_base`."""
        return self._log[index - self._base][0] if index <= self._last else -1

    def _entry_as_it_is_now(self, index: int, entry: Entry) -> Entry:
        """Return an entry with the changes that the service has made in its command."""
        term, _ = entry
        return (term, self._group.encode(self._shared[index, term])) if (index, term) in self._shared else entry

    def _save(self) -> None:
        self.persister.Save(marshal.dumps((self._term, self._base, self._log), MARSHAL_VERSION), self._snapshot)

    def _replace_by_snapshot(self, index: int, term: int, snapshot: bytes) -> None:
        later_entries = self._log[index - self._base + 1 :] if self._term_at(index) == term else []
        self._base, self._log, self._snapshot = index, [(term, b""), *later_entries], snapshot
        self._shared = {key: command for key, command in self._shared.items() if key[0] > index}
        self._group.note_log(self)

    def _commit(self, index: int) -> None:
        if index > self._committed:
            self._committed = index
            self._news.send()

    # --- between two servers ---

    def _reaches(self, other: StandInRaft) -> bool:
        return self._peers[other.me]._enabled and other._peers[self.me]._enabled

    def _enter_term(self, term: int, *, leads: bool = False) -> None:
        if term > self._term:
            self._term, self._leads, self._matched = term, leads, {}
            self._group.report_state(self.me, (term, leads))  # first, because the server may crash inside Save
            self._save()

    def _receive_entries(self, leader: StandInRaft, limit: int | None) -> int:
        """Take the leader's snapshot if necessary, and up to `limit` entries. Return the last matching index."""
        base = leader._base
        if base > self._committed:  # as when the leader does not know how much of its log this server has
            self._replace_by_snapshot(base, leader._term_at(base), leader._snapshot)
            self._save()
            self._commit(base)

        matched = min(self._last, leader._last)
        while matched > max(base, self._base) and self._term_at(matched) != leader._term_at(matched):
            matched -= 1
        unsent = enumerate(leader._log[matched - base + 1 :][:limit], matched + 1)
        if entries := [leader._entry_as_it_is_now(index, entry) for index, entry in unsent]:
            self._log[matched - self._base + 1 :] = entries
            self._group.note_log(self)
            self._save()
        return matched + len(entries)

    # --- applying ---

    def _apply_committed(self) -> None:
        while not self._is_killed:
            self._news.wait()
            with self._group.mu:
                messages = self._next_messages()
            for message in messages:
                if not self._is_killed:
                    self._applyCh.put(message)

    def _next_messages(self) -> list[ApplyMsg]:
        messages = []
        if self._applied < self._base:
            index = self._applied = self._base
            term = self._term_at(index)
            messages.append(
                self._message(term, SnapshotValid=True, Snapshot=self._snapshot, SnapshotTerm=term, SnapshotIndex=index)
            )
        while self._applied < self._committed:
            index = self._applied = self._applied + 1
            term, data = self._log[index - self._base]
            if (index, term) not in self._shared:
                self._shared[index, term] = labgob.decode(data, Box).Command
            messages.append(
                self._message(term, CommandValid=True, Command=self._shared[index, term], CommandIndex=index)
            )
        return messages

    def _message(self, term: int, **fields: Any) -> ApplyMsg:
        message = ApplyMsg(**fields)
        for name in self._group.extras.fields_with_term:
            setattr(message, name, term)
        return message


class StandInGroup:
    """The stand-ins of one group of n servers. Without further orders, it behaves like Rafts on a good network.

    `report_state` gets a server and its (term, isLeader) after each change, and `report_log` a server, the last index
    in its snapshot, and its log.
    """

    def __init__(
        self,
        n: int,
        rng: Random,
        report_state: Callable[[int, tuple[int, bool]], None],
        report_log: Callable[[int, int, Sequence[Entry]], None],
        extras: Extras,
    ) -> None:
        self.mu = threading.Lock()
        self.report_state = report_state
        self.round_time = 0.0  # s, on average. An election takes one round, and so does a commit
        self.replicates = True  # whether entries travel, and elections take place by themselves
        self.hidden_commits = 0  # the number of a leader's last commits of which its followers do not learn
        self.extras = extras
        self._majority = n // 2 + 1
        self._rng = rng
        self._report_log = report_log
        self._instances: dict[int, StandInRaft] = {}  # the newest one of each server
        self._newest_term = 0
        self._paused_terms: set[int] = set()  # whose leaders get no acknowledgements yet
        self._work = _Signal()
        self._is_closed = False
        threading.Thread(target=self._run_rounds, name="rounds", daemon=True).start()

    def Make(self, peers: Sequence[ClientEnd], me: int, persister: Persister, applyCh: ApplyCh) -> StandInRaft:
        rf = StandInRaft(self, peers, me, persister, applyCh)
        with self.mu:
            if crashed := self._instances.get(me):  # a Raft may have saved its log at any time
                rf._log = [crashed._entry_as_it_is_now(index, entry) for index, entry in enumerate(rf._log, rf._base)]
            self._instances[me] = rf
            self.note_log(rf)
        threading.Thread(target=rf._apply_committed, name="applyCh", daemon=True).start()
        self.wake()
        return rf

    def note_log(self, rf: StandInRaft) -> None:
        """Report an instance's log, unless a restart has replaced the instance. The caller holds the lock."""
        if self._instances[rf.me] is rf:
            self._report_log(rf.me, rf._base, rf._log)

    def encode(self, command: Any) -> bytes:
        try:
            return labgob.encode(Box(command))
        except labgob.LabgobError:
            self.extras.note("the service passes a command to Start that labgob cannot encode")
            raise

    def wake(self) -> None:
        """Begin the next round without waiting for a heartbeat."""
        self._work.send()

    def close(self) -> None:
        self._is_closed = True
        self.wake()

    def elect(self, me: int) -> None:
        """Let a server win an election now, if a majority can vote for it. If need be, its leader updates it first."""
        with self.mu:
            candidate = self._instances[me]
            leader = self._leader()
            if leader and leader._reaches(candidate) and not self._can_win(candidate):
                self._contact(leader, candidate, limit=None)
            if self._can_win(candidate):
                self._hold_election(candidate)
        self.wake()

    def pause_commits(self) -> None:
        """Delay the acknowledgements to the leader until `resume_commits`. It may have been replaced by then."""
        self._paused_terms.add(self._newest_term)

    def resume_commits(self) -> None:
        self._paused_terms.clear()
        self.wake()

    def last_uncommitted(self, me: int) -> int:
        """Return a server's last index if it does not know that entry to be committed, or else 0. For diagnoses."""
        rf = self._instances[me]
        return rf._last if rf._committed < rf._last else 0

    # --- rounds. All methods but the first need the lock. ---

    def _run_rounds(self) -> None:
        while not self._is_closed:
            if self._work.wait(HEARTBEAT) and self.round_time:
                time.sleep(self.round_time * self._rng.uniform(0, 2))
            with self.mu:
                if self.replicates and not self._is_closed:
                    self._run_round()

    def _run_round(self) -> None:
        for rf in list(self._instances.values()):
            if rf._leads:
                self._replicate(rf)
        if self._leader() is None:
            candidates = [rf for rf in self._instances.values() if self._can_win(rf)]
            if candidates:
                self._hold_election(self._rng.choice(candidates))

    def _peers_of(self, rf: StandInRaft) -> list[StandInRaft]:
        """Return the other servers that a server reaches."""
        return [other for other in self._instances.values() if other is not rf and rf._reaches(other)]

    def _leader(self) -> StandInRaft | None:
        """Return the leader that a majority would follow."""
        for rf in self._instances.values():
            if rf._leads and 1 + sum(peer._term <= rf._term for peer in self._peers_of(rf)) >= self._majority:
                return rf
        return None

    def _voters_for(self, candidate: StandInRaft) -> list[StandInRaft]:
        return [peer for peer in self._peers_of(candidate) if peer._recency <= candidate._recency]

    def _can_win(self, candidate: StandInRaft) -> bool:
        return 1 + len(self._voters_for(candidate)) >= self._majority

    def _hold_election(self, candidate: StandInRaft) -> None:
        """Ask a bare majority. The other servers, perhaps with the old leader, learn of the term in a later round."""
        self._newest_term += 1
        voters = self._voters_for(candidate)
        voters = self._rng.sample(voters, min(len(voters), self._majority - 1))
        for voter in voters:
            voter._enter_term(self._newest_term)
        has_won = 1 + sum(map(candidate._reaches, voters)) >= self._majority
        candidate._enter_term(self._newest_term, leads=has_won)
        self.wake()

    def _replicate(self, leader: StandInRaft) -> None:
        """Contact the followers, and commit. Most followers learn of the commit in the next round."""
        for follower in self._peers_of(leader):
            if leader._leads and self._lags(follower, leader):
                draw = self._rng.random()
                if draw >= LOSS_SHARE:
                    self._contact(leader, follower, limit=1 if draw < LOSS_SHARE + SINGLE_SHARE else None)
                if self._lags(follower, leader):
                    self.wake()
        if not leader._leads or leader._term in self._paused_terms:
            return
        on_majority = sorted([leader._last, *leader._matched.values()], reverse=True)[self._majority - 1 :]
        if on_majority and on_majority[0] > leader._committed and leader._term_at(on_majority[0]) == leader._term:
            leader._commit(on_majority[0])  # section 5.4.2
            if self.hidden_commits != EVERY_COMMIT:
                self.wake()

    def _lags(self, follower: StandInRaft, leader: StandInRaft) -> bool:
        """Whether a leader has something to tell a follower."""
        if follower._term != leader._term or leader._matched.get(follower.me) != leader._last:
            return True
        return follower._committed < leader._committed - self.hidden_commits

    def _contact(self, leader: StandInRaft, follower: StandInRaft, limit: int | None) -> None:
        """Have the effect of an AppendEntries with up to `limit` entries, and of an InstallSnapshot before it."""
        if follower._term > leader._term:
            leader._enter_term(follower._term)
            return
        follower._enter_term(leader._term)
        matched = follower._receive_entries(leader, limit)
        follower._commit(min(matched, leader._committed - self.hidden_commits))
        if leader._reaches(follower):
            leader._matched[follower.me] = matched
