"""The situations that a scenario brings about, such as "a snapshot arrives after its receiver's restart".

A situation describes the moment in which a request or a reply arrives, by a few facts that decide what a correct server
must do. Situations guide the search, and show whether a pattern has done its job. They may be inexact.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.likely import LikelyModel, agreed_length, last_index, snapshot_index
from labrun.labs.lab2.model.message_fields import Vocabulary
from labwatch import journal as j
from raft._harness.scenarios.delays import MAX_SERVICE_HOLD
from raft.config import SnapShotInterval


class Arrival(NamedTuple):
    """A message arrives."""

    kind: str  # of the request: a key of labrun.labs.lab2.model.message_fields.FIGURE
    is_reply: bool
    age: int  # by how many terms the request is older than the server that gets the message: from -2 to 2
    at_leader: bool  # whether this server has last sent as a leader
    after_restart: bool = False  # whether it was restarted while the request was on its way
    overtaken: bool = False  # whether a later request on the same connection has arrived before
    is_applied: bool = False  # whether the server has applied entries beyond those of the request
    conflicts: bool = False  # whether the server has entries that conflict with the log of the request's leader
    has_newer_term: bool = False  # whether a reply has a newer term than the server


Position = Literal["log end", "PrevLogIndex", "nextIndex", "applier", "lagging applier"]


class Boundary(NamedTuple):
    """A request of a leader arrives while a position is next to a snapshot's index.

    log end           the follower's last index, compared with the snapshot that arrives
    PrevLogIndex      compared with the follower's snapshot
    nextIndex         the first index that the follower needs, compared with the leader's snapshot
    applier           the last index on the follower's applyCh, compared with the snapshot that arrives
    lagging applier   the same index, compared with the service's own snapshots, when a later snapshot arrives
    """

    position: Position
    offset: int  # -1, 0 or 1: just before the snapshot's index, at it, or just after it
    conflicts: bool = False  # whether the follower has conflicting entries
    is_installed: bool = False  # for nextIndex: whether the leader got its snapshot from another leader
    is_busy: bool = False  # for the appliers: whether the service is busy with that index

    def __str__(self) -> str:
        where = ("at", "just after", "just before")[self.offset]
        leaders = "a snapshot that the leader has installed" if self.is_installed else "the leader's own snapshot"
        busy = "is busy with" if self.is_busy else "has applied"
        text = {
            "log end": f"a snapshot reaches a follower whose log ends {where} its index",
            "PrevLogIndex": f"PrevLogIndex is {where} the index of the follower's snapshot",
            "nextIndex": f"nextIndex is {where} the index of {leaders}",
            "applier": f"a snapshot reaches a follower whose service {busy} the entry {where} its index",
            "lagging applier": f"a snapshot reaches a follower whose service {busy} the entry {where} an earlier one",
        }[self.position]
        return f"{text}, and the follower has conflicting entries" if self.conflicts else text


Situation = Arrival | Boundary


class Situations:
    """A listener for a journal. `seen` has the situations in the order of their first occurrence."""

    def __init__(self, vocabulary: Vocabulary) -> None:
        self.view = LikelyModel(vocabulary)
        self.seen: dict[Situation, None] = {}
        self.held_services: dict[int, int] = {}  # by server: the index at which the scenario holds its service
        self._newest_call: dict[tuple[int, int], int] = defaultdict(int)  # by sender and receiver

    def see(self, events: Iterable[j.Event]) -> None:
        view = self.view
        for e in events:
            if type(e) is j.Began and e.call in view.known.calls:
                self._see_request(view.known.calls[e.call], e)
            elif type(e) is j.Delivered and e.call in view.known.calls:
                self._see_reply(view.known.calls[e.call], e)
            view.see(e)

    def _see_request(self, call: RaftCall, e: j.Began) -> None:
        server, connection = self.view.servers[e.server], (call.sent.server, e.server)
        sender, last = self.view.sender_logs[e.call], last_index(call)
        agreed = agreed_length(server.log, sender.log)
        arrival = Arrival(
            _kind_of(call),
            False,
            self._age(call, e.server),
            server.leads,
            after_restart=server.started > call.sent.number,
            overtaken=self._newest_call[connection] > e.call,
            is_applied=last is not None and server.applied > last,
            conflicts=last is not None and agreed < min(len(server.log), len(sender.log)),
        )
        self.seen[arrival] = None
        self._newest_call[connection] = max(self._newest_call[connection], e.call)
        if last is not None and arrival.age <= 0 and (sender.snapshot or server.snapshot):
            for boundary in self._boundaries(call, e, agreed, conflicts=arrival.conflicts):
                if abs(boundary.offset) <= 1:
                    self.seen[boundary] = None

    def _boundaries(self, call: RaftCall, e: j.Began, agreed: int, *, conflicts: bool) -> Iterator[Boundary]:
        """Compare all positions with their snapshots, at any distance."""
        server, sender = self.view.servers[e.server], self.view.sender_logs[e.call]
        if sender.snapshot:
            yield Boundary("nextIndex", agreed + 1 - sender.snapshot, conflicts, sender.is_installed)
        if server.snapshot and call.args.prevlogindex is not None:
            yield Boundary("PrevLogIndex", call.args.prevlogindex - server.snapshot, conflicts)
        if index := snapshot_index(call):
            is_held = self.held_services.get(e.server) == server.applied
            is_busy = is_held and e.time < server.applied_at + MAX_SERVICE_HOLD
            yield Boundary("log end", len(server.log) - index, conflicts)
            yield Boundary("applier", server.applied - index, is_busy=is_busy)
            if is_busy:
                yield Boundary("lagging applier", server.applied - (index - SnapShotInterval), is_busy=True)

    def _see_reply(self, call: RaftCall, e: j.Delivered) -> None:
        server = self.view.servers[e.server]
        is_newer = (call.reply.term or 0) > server.term
        arrival = Arrival(_kind_of(call), True, self._age(call, e.server), server.leads, has_newer_term=is_newer)
        self.seen[arrival] = None

    def _age(self, call: RaftCall, server: int) -> int:
        return max(-2, min(2, self.view.servers[server].term - call.term))


def _kind_of(call: RaftCall) -> str:
    return "install" if snapshot_index(call) else call.method.likely_kind
