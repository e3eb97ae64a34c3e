"""A trial of Rafts whose messages a test chooses, and the rules check."""

from dataclasses import dataclass
from typing import Any

from labrun.labs.raft.rules import Monitor
from raft.api import ApplyMsg
from raft.raft import (
    AppendEntriesArgs,
    LogEntry,
    RequestVoteArgs,
    RequestVoteReply,
)
from support.fakes import trial as any_protocol


@dataclass
class PlainReply:
    """A reply to AppendEntries with the fields of Figure 2."""

    Term: int = 0
    Success: bool = False


@dataclass
class AppendEntriesAfterSnapshot(AppendEntriesArgs):
    Round: int = 0
    Base: int = 0  # tells from where PrevLogIndex counts


class FakeTrial(any_protocol.FakeTrial):
    """A trial whose events a test chooses, and the rules check."""

    def __init__(self, *, durable: bool = True, virtual: bool = True, servers: int = 3) -> None:
        super().__init__(servers)
        self._monitor = Monitor(durable=durable, virtual=virtual)
        self._monitor.see(self.journal.events)
        self.journal.listen(self._monitor.see)

    def vote(self, candidate: int, voter: int, term: int, last: tuple[int, int] = (0, 0), **how: Any) -> None:
        """`last`: term and index of the candidate's last entry."""
        args = RequestVoteArgs(term, candidate, last[1], last[0])
        self.call(candidate, voter, args, RequestVoteReply(term, True), **how)

    def append(
        self, leader: int, to: int, term: int, prev: int = 0, entries: str = "", commit: int = 0, **how: Any
    ) -> None:
        """Send entries such as "1a 2b", which gives their terms and commands."""
        self.call(leader, to, appending(leader, term, prev, entries, commit), PlainReply(term, True), **how)

    @property
    def monitor(self) -> Monitor:
        """The monitor, after it has received all events."""
        self.journal.catch_up()
        assert not self.journal.failures, self.journal.failures
        return self._monitor

    @property
    def broken(self) -> list[str]:
        return [broken.message for broken in self.monitor.broken]

    @property
    def rules(self) -> list[str]:
        return [broken.rule for broken in self.monitor.broken]


def appending(leader: int, term: int, prev: int = 0, entries: str = "", commit: int = 0) -> AppendEntriesArgs:
    log = [LogEntry(int(entry[0]), entry[1]) for entry in entries.split()]
    return AppendEntriesArgs(term, leader, prev, 0 if prev == 0 else 1, log, commit)


def apply_snapshot(trial: FakeTrial, server: int, index: int, data: bytes = b"s") -> None:
    message = ApplyMsg(SnapshotValid=True, Snapshot=data, SnapshotIndex=index)
    trial.journal.applied(server, trial.incarnations[server], message)
