"""The state of a running cluster, as its messages and its services show it.

Steps wait for states of this view, and situations are described by it. The view never decides a verdict, so it may be
inexact: a wrong view only makes a hunt miss a situation.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from labrpc import Request
from labrun.labs.lab2.model.message_fields import Message, Vocabulary, likely_kind
from labwatch import journal as j

MAX_INDEX = 10_000  # a message with a higher index is ignored

Log = tuple[int, ...]
"""The terms of a log's entries from index 1 on, including the entries that a snapshot has replaced."""


@dataclass(slots=True)
class Server:
    """One server. Its log and its snapshot survive a crash."""

    incarnation: int = 0  # 0 while it is down
    started: int = 0  # the number of the event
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


class Call(NamedTuple):
    """A request, with the log and the snapshot that its sender had."""

    sent: j.Sent
    kind: str  # a key of labrun.labs.lab2.model.message_fields.FIGURE
    args: Message
    log: Log
    snapshot: int
    is_installed: bool

    @property
    def last(self) -> int | None:
        """The last index that the request brings, or None for a request without entries or a snapshot."""
        return self.args.last if self.kind == "append" else self.args.lastincludedindex


class ClusterView:
    """Follows the events of a trial."""

    KINDS = (
        *(j.Start, j.Crash, j.Sent, j.Began, j.Ended, j.Delivered, j.Lost),
        *(j.Took, j.Applied, j.AppliedSnapshot, j.MadeSnapshot),
    )

    def __init__(self, vocabulary: Vocabulary) -> None:
        self.servers: dict[int, Server] = defaultdict(Server)
        self.calls: dict[int, Call] = {}  # by number, until the reply arrives
        self.leader: int | None = None  # of the newest term that has had one; it may have stepped down
        self.elections = 0  # that were won
        self.knows_logs = True  # false if AppendEntries has no fields for the indices
        self._leader_term = 0
        self._vocabulary = vocabulary

    def see(self, e: j.Event) -> None:
        if type(e) is j.Sent:
            self._see_sent(e)
        elif isinstance(e, j.OfCall):
            if call := self.calls.get(e.call):
                self._see_progress(call, e)
        elif type(e) is j.Start:
            server = self.servers[e.server]
            server.incarnation, server.started, server.applied = e.incarnation, e.number, server.snapshot
        elif type(e) is j.Crash:
            self.servers[e.server].incarnation, self.servers[e.server].leads = 0, False
        elif isinstance(e, j.OfServer) and e.incarnation == self.servers[e.server].incarnation:
            self._see_service(self.servers[e.server], e)

    def reply_of(self, call: Call, data: bytes) -> Message:
        return self._vocabulary.reply_of(call.sent.request).read(data)

    def _see_sent(self, e: j.Sent) -> None:
        server, request = self.servers[e.server], e.request
        if e.incarnation != server.incarnation or e.server < 0:
            return
        kind, args = kind_of_request(request, self._vocabulary), self._vocabulary.args_of(request).read(request.args)
        if kind in ("append", "install"):
            self._see_leader(e.server, args.term or 0)
            if kind == "append":
                self.knows_logs = args.last is not None
                _extend(server, args.last or 0)
        else:
            server.asked[e.to] += 1
            if kind == "vote" and not args.says_more:  # otherwise it may be a PreVote
                server.term, server.leads = args.term or 0, False
        self.calls[e.call] = Call(e, kind, args, server.log, server.snapshot, server.is_installed)

    def _see_leader(self, i: int, term: int) -> None:
        self.servers[i].term, self.servers[i].leads = term, True
        if term > self._leader_term or (term == self._leader_term and i != self.leader):
            self.leader, self._leader_term = i, term
            self.elections += 1

    def _see_progress(self, call: Call, e: j.OfCall) -> None:
        server = self.servers[e.server]
        if type(e) is j.Began:
            if call.kind in ("append", "install") or (call.kind == "vote" and not call.args.says_more):
                _adopt(server, call.args.term)
            server.offered = max(server.offered, call.args.lastincludedindex or 0)
        elif type(e) is j.Ended:
            last = call.last
            if e.reply is not None and last and server.log[:last] != call.log[:last]:
                reply = self.reply_of(call, e.reply)
                if reply.success if call.kind == "append" else (reply.term or 0) <= (call.args.term or 0):
                    server.log = call.log[:last]
        elif type(e) is j.Delivered:
            _adopt(server, self.reply_of(self.calls.pop(e.call), e.reply).term)
        elif type(e) is j.Lost:
            del self.calls[e.call]

    def _see_service(self, server: Server, e: j.OfServer) -> None:
        index = getattr(e, "index", None)
        if type(index) is not int:
            return
        if type(e) is j.Took and e.leads:
            _extend(server, index)
        if isinstance(e, (j.Applied, j.AppliedSnapshot)):
            server.applied, server.applied_at = index, e.time
        if type(e) is j.AppliedSnapshot:  # it may have come with AppendEntries
            server.offered = max(server.offered, index)
        if isinstance(e, (j.MadeSnapshot, j.AppliedSnapshot)) and index > server.snapshot:
            server.snapshot, server.is_installed = index, type(e) is j.AppliedSnapshot


def kind_of_request(request: Request, vocabulary: Vocabulary) -> str:
    """Return the kind as the rules recognise it, or else a guess, which does no harm in a hunt."""
    kind = vocabulary.kind_of(request.method)
    return likely_kind(request) if kind == "other" else kind


def _adopt(server: Server, term: int | None) -> None:
    if term is not None and term > server.term:
        server.term, server.leads = term, False


def _extend(leader: Server, index: int) -> None:
    """Note that a leader's log reaches an index."""
    if len(leader.log) < index <= MAX_INDEX:
        leader.log += (leader.term,) * (index - len(leader.log))


def agreed_length(one: Log, other: Log) -> int:
    """Return the last index up to which two logs have the same entries."""
    index = min(len(one), len(other))
    while index and one[index - 1] != other[index - 1]:  # equal entries have equal predecessors (Log Matching)
        index -= 1
    return index
