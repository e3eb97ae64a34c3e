"""The facts about a trial that several rules need: its servers, their Calls, and what leaders have sent."""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import msgspec

from labrun.labs.lab2.model.message_fields import METHODS, Fields, Message
from labwatch import journal as j

PAPER_KINDS = frozenset(METHODS.values())  # the kinds of messages in the paper


class Entry(NamedTuple):
    term: int
    command: Any
    sent: j.Sent  # the first message with it
    encoded: msgspec.Raw


@dataclass(slots=True, eq=False)
class Leader:
    """The messages of a leader in one term, and the entries that its followers have."""

    server: int
    term: int
    log: dict[int, Entry] = field(default_factory=dict)  # the entries that it has sent, by index
    last: int = 0  # the highest index that it has sent
    previous_terms: dict[int, int | None] = field(default_factory=dict)  # by PrevLogIndex: PrevLogTerm
    first_of_term: float = math.inf  # the lowest index with an entry of the leader's own term, as far as known
    first_entry: float = math.inf  # the same, among the entries that it has sent
    last_requests: dict[int, Message] = field(default_factory=dict)  # by peer, of AppendEntries
    first_commit: int | None = None  # LeaderCommit in the first message of the term
    acknowledged: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that may be acknowledged
    stored: dict[int, int] = field(default_factory=dict)  # by peer: the highest index that is certainly stored
    stored_at: dict[tuple[int, int], float] = field(default_factory=dict)  # by peer and index: when the leader knew
    majorities: list[tuple[int, j.Event]] = field(default_factory=list)  # (index, event when a majority may have it)
    may_commit: int = 0  # the highest index of its term that a majority may have, or 0
    surely_committed: int = 0  # the same, if a majority certainly has it


class Call(msgspec.Struct):
    """A Call in progress."""

    sent: j.Sent
    kind: str  # a key of FIGURE. A RequestVote that may be a PreVote is "other"
    term: int  # 0: none
    args: Message
    reply_fields: Fields
    leader: Leader | None  # of AppendEntries and InstallSnapshot
    commit: int  # the highest index that its receiver may consider committed because of it
    began: j.Began | None = None
    ended: j.Ended | None = None
    newer_term: int = 0  # the receiver's term when the handler began, if it is known to be newer than the request's

    @property
    def is_unreadable(self) -> bool:
        """Whether a request of a leader may bring entries or a snapshot in fields that the rules do not know."""
        return self.args.says_more or (self.args.last is None and self.args.lastincludedindex is None)


class Cluster:
    """The servers and their messages. An instance is a server with its incarnation."""

    def __init__(self, *, durable: bool, virtual: bool) -> None:
        self.durable = durable
        self.virtual = virtual
        self.n = 0
        self.live: dict[int, int] = {}  # by running server: its incarnation
        self.calls: dict[int, Call] = {}  # those in progress, by number
        self.calls_other_methods = False  # whether servers call methods that are not in the paper, except for PreVote
        self.first_seen: dict[int, int] = {0: 0}  # by term: the number of the first event with it
        self.term_sent: dict[int, int] = defaultdict(int)  # by server: the highest term in its requests
        self.leaders: dict[tuple[int, int], Leader] = {}  # by term and server
        self.snapshot_of: dict[int, int] = defaultdict(int)  # by server: the last index that its snapshots may cover

    def is_live(self, e: j.OfServer) -> bool:
        return self.live.get(e.server) == e.incarnation

    def note_snapshot(self, server: int, index: int) -> None:
        self.snapshot_of[server] = max(self.snapshot_of[server], index)

    def is_calling(self, server: int) -> bool:
        """Whether the running instance of a server has Calls in progress."""
        return any(call.sent.server == server and self.is_live(call.sent) for call in self.calls.values())
