"""The likely state of running Rafts: each server's term and log, as its messages and its service suggest them.

The steps of a hunt wait for these states, and situations are described by them. They never decide a verdict, so they
may be inexact: a wrong guess only makes a hunt miss a situation.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from labrun.labs.lab2.model.cluster import ClusterModel, RaftCall
from labrun.labs.lab2.model.message_fields import Message, Vocabulary
from labwatch import journal as j
from labwatch.trial_model import handlers_of

MAX_INDEX = 10_000  # a message with a higher index is ignored

Log = tuple[int, ...]
"""The terms of a log's entries from index 1 on, including the entries that a snapshot has replaced."""


@dataclass(slots=True)
class LikelyServer:
    """One server. Its log and its snapshot survive a crash."""

    started: int = 0  # the number of the event
    has_restarted: bool = False
    term: int = 0
    leads: bool = False
    asked: Counter[int] = field(default_factory=Counter)  # by peer: its requests as a candidate
    log: Log = ()
    snapshot: int = 0  # the last index of its snapshot
    is_installed: bool = False  # whether this snapshot came from a leader
    offered: int = 0  # the highest index of a snapshot that has reached it
    applied: int = 0  # the index of the last message that its service has received
    applied_at: float = 0.0  # s

    @property
    def timeouts(self) -> int:
        """The number of elections that it has started."""
        return max(self.asked.values(), default=0)


class SenderLog(NamedTuple):
    """The log and the snapshot that a server had when it sent a request."""

    log: Log
    snapshot: int
    is_installed: bool


class LikelyModel:
    """Follows the events of a trial. It ignores the requests and services of crashed instances."""

    def __init__(self, vocabulary: Vocabulary) -> None:
        self.known = ClusterModel(vocabulary, keeps_calls=False)
        self.servers: dict[int, LikelyServer] = defaultdict(LikelyServer)
        self.sender_logs: dict[int, SenderLog] = {}  # by the number of a Call, until it returns
        self.leader: int | None = None  # of the newest term that has had one; it may have stepped down
        self.elections = 0  # that were won
        self.knows_logs = True  # false if AppendEntries has no fields for the indices
        self._leader_term = 0
        self._handlers = handlers_of(self, "_see_")
        self.kinds = tuple(self._handlers)  # the events that `see` needs

    def see(self, e: j.Event) -> None:
        if type(e) in self._handlers:
            self._handlers[type(e)](e)

    def _see_start(self, e: j.Start) -> None:
        self.known.see_start(e)
        server = self.servers[e.server]
        server.started, server.applied, server.has_restarted = e.number, server.snapshot, e.incarnation > 1

    def _see_crash(self, e: j.Crash) -> None:
        self.known.see_crash(e)
        self.servers[e.server].leads = False

    # --- calls ---

    def _see_sent(self, e: j.Sent) -> None:
        call = self.known.see_sent(e) if self.known.is_live(e) else None
        if call is None:
            return
        server, kind = self.servers[e.server], call.method.likely_kind
        if kind in ("append", "install"):
            self._note_leader(e.server, call.term)
            if kind == "append":
                self.knows_logs = call.args.last is not None
                _extend(server, call.args.last or 0)
        else:
            server.asked[e.to] += 1
            if _shows_term(call):
                server.term, server.leads = call.term, False
        self.sender_logs[e.call] = SenderLog(server.log, server.snapshot, server.is_installed)

    def _note_leader(self, i: int, term: int) -> None:
        self.servers[i].term, self.servers[i].leads = term, True
        if term > self._leader_term or (term == self._leader_term and i != self.leader):
            self.leader, self._leader_term = i, term
            self.elections += 1

    def _see_began(self, e: j.Began) -> None:
        if call := self.known.see_began(e):
            server = self.servers[e.server]
            if _shows_term(call):
                _adopt(server, call.term)
            server.offered = max(server.offered, snapshot_index(call) or 0)

    def _see_ended(self, e: j.Ended) -> None:
        call = self.known.see_ended(e)
        if call and e.reply is not None and (last := last_index(call)):
            is_append = call.method.likely_kind == "append"
            if call.reply.success if is_append else (call.reply.term or 0) <= call.term:
                server, sent = self.servers[e.server], self.sender_logs[e.call].log[:last]
                if server.log[:last] != sent:
                    server.log = sent

    def _see_delivered(self, e: j.Delivered) -> None:
        if call := self.known.see_delivered(e):
            del self.sender_logs[e.call]
            _adopt(self.servers[e.server], call.reply_term)

    def _see_lost(self, e: j.Lost) -> None:
        if self.known.see_lost(e):
            del self.sender_logs[e.call]

    # --- services ---

    def _see_took(self, e: j.Took) -> None:
        if e.leads and e.index is not None and self.known.is_live(e):
            _extend(self.servers[e.server], e.index)

    def _see_applied(self, e: j.Applied | j.AppliedSnapshot) -> None:
        if type(e.index) is int and self.known.is_live(e):
            self.servers[e.server].applied, self.servers[e.server].applied_at = e.index, e.time

    def _see_made_snapshot(self, e: j.MadeSnapshot | j.AppliedSnapshot) -> None:
        server = self.servers[e.server]
        if type(e.index) is int and self.known.is_live(e) and e.index > server.snapshot:
            server.snapshot, server.is_installed = e.index, type(e) is j.AppliedSnapshot

    def _see_applied_snapshot(self, e: j.AppliedSnapshot) -> None:
        self._see_applied(e)
        self._see_made_snapshot(e)
        if type(e.index) is int and self.known.is_live(e):  # it may have come with AppendEntries
            self.servers[e.server].offered = max(self.servers[e.server].offered, e.index)


def last_index(call: RaftCall) -> int | None:
    """Return the last index that a request brings, or None for a request without entries or a snapshot."""
    return call.args.last if call.method.likely_kind == "append" else call.args.lastincludedindex


def snapshot_index(call: RaftCall) -> int | None:
    """Return the last index of the snapshot that a request brings, or None. AppendEntries may bring one, too."""
    return call.args.prevlogindex if snapshot_field(call.args) else call.args.lastincludedindex


def snapshot_field(args: Message) -> str | None:
    """Return the field in which AppendEntries brings a snapshot: a field with bytes that the paper does not have."""
    if not (args.says_more and args.prevlogindex and args.last and args.sent):
        return None
    return next((name for name, value in args.sent.items() if type(value) is bytes and value), None)


def _shows_term(call: RaftCall) -> bool:
    """Whether the sender is in the term of its request. A RequestVote with more fields may be a PreVote."""
    kind = call.method.likely_kind
    return kind in ("append", "install") or (kind == "vote" and not call.args.says_more)


def _adopt(server: LikelyServer, term: int) -> None:
    if term > server.term:
        server.term, server.leads = term, False


def _extend(leader: LikelyServer, index: int) -> None:
    """Note that a leader's log reaches an index."""
    if len(leader.log) < index <= MAX_INDEX:
        leader.log += (leader.term,) * (index - len(leader.log))


def agreed_length(one: Log, other: Log) -> int:
    """Return the last index up to which two logs have the same entries."""
    index = min(len(one), len(other))
    while index and one[index - 1] != other[index - 1]:  # equal entries have equal predecessors (Log Matching)
        index -= 1
    return index
