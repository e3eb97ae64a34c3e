"""The situations that a scenario brings about, such as "a snapshot arrives after its receiver's restart".

A situation describes the moment in which a request or a reply arrives, by a few facts that decide what a correct server
must do. Situations only guide the search, so they may be inexact.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from labwatch import journal as j
from labwatch.message_fields import Fields, Message, kind_of


class Situation(NamedTuple):
    kind: str  # of the request: a key of labwatch.message_fields.FIGURE
    is_reply: bool
    age: int  # by how many terms the request is older than the server that gets the message: from -2 to 2
    at_leader: bool  # whether this server has last sent as a leader
    after_restart: bool = False  # whether it was restarted while the request was on its way
    overtaken: bool = False  # whether a later request on the same connection has arrived before
    is_applied: bool = False  # whether the server has applied entries beyond those of the request


class Situations:
    """A listener for a journal. `seen` has the situations in the order of their first occurrence."""

    KINDS = (j.Start, j.Sent, j.Began, j.Delivered, j.Applied)

    def __init__(self) -> None:
        self.seen: dict[Situation, None] = {}
        self._fields: dict[tuple[type, str], Fields] = {}
        self._calls: dict[int, tuple[j.Sent, str, Message]] = {}  # by number: the request, its kind and its args
        self._newest_call: dict[tuple[int, int], int] = defaultdict(int)  # by sender and receiver
        # By server:
        self._terms: dict[int, int] = defaultdict(int)
        self._leads: dict[int, bool] = defaultdict(bool)
        self._started: dict[int, int] = defaultdict(int)  # the number of the event
        self._applied: dict[int, int] = defaultdict(int)

    def see(self, events: Iterable[j.Event]) -> None:
        for e in events:
            if type(e) is j.Sent:
                self._see_sent(e)
            elif type(e) is j.Began and e.call in self._calls:
                self._see_request(*self._calls[e.call])
            elif type(e) is j.Delivered and e.call in self._calls:
                _, kind, args = self._calls.pop(e.call)
                self.seen[Situation(kind, True, self._age(args, e.server), self._leads[e.server])] = None
            elif type(e) is j.Applied and type(e.index) is int:
                self._applied[e.server] = e.index
            elif type(e) is j.Start:
                self._started[e.server], self._leads[e.server] = e.number, False

    def _see_sent(self, e: j.Sent) -> None:
        key = e.request.args_type, kind_of(e.request.method)
        if key not in self._fields:
            self._fields[key] = Fields(*key)
        args = self._fields[key].read(e.request.args)
        self._calls[e.call] = e, key[1], args
        if (args.term or 0) >= self._terms[e.server]:
            self._terms[e.server], self._leads[e.server] = args.term or 0, key[1] in ("append", "install")

    def _see_request(self, sent: j.Sent, kind: str, args: Message) -> None:
        server, connection = sent.to, (sent.server, sent.to)
        index = args.last if kind == "append" else args.lastincludedindex
        situation = Situation(
            kind,
            False,
            self._age(args, server),
            self._leads[server],
            after_restart=self._started[server] > sent.number,
            overtaken=self._newest_call[connection] > sent.call,
            is_applied=index is not None and self._applied[server] > index,
        )
        self.seen[situation] = None
        self._newest_call[connection] = max(self._newest_call[connection], sent.call)
        if situation.age < 0:
            self._terms[server], self._leads[server] = args.term or 0, False

    def _age(self, args: Message, server: int) -> int:
        return max(-2, min(2, self._terms[server] - (args.term or 0)))
