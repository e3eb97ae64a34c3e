"""The calls and the servers of a trial, built from its journal. This model knows no protocol.

    trial = CallModel(journal.events)
    trial.calls[7].delivered                  # the event, or None if the Call did not reach this stage
    trial.servers[0].was_connected(1.0, 2.5)

A lab's model derives from TrialModel, and adds the meaning of messages. Rules read a model while it grows: they call
the method for each event themselves, and get the event's Call. If the journal has dropped events, the model lacks them.
"""

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

import msgspec

from labrpc.harness.wording import counted
from labwatch import journal as j
from labwatch.messages import class_of_args, decoded, sent_fields


class Call(msgspec.Struct, eq=False):
    """An RPC, with the event of each stage that it has reached."""

    sent: j.Sent
    reached: j.Reached | None = None
    began: j.Began | None = None  # its handler
    ended: j.Ended | None = None
    replied: j.Replied | None = None
    held_back: j.HeldBack | None = None
    delivered: j.Delivered | None = None
    lost: j.Lost | None = None
    detained: tuple[j.Detained, ...] = ()  # what a scenario has done to its request, and then to its reply

    @property
    def handled(self) -> float | None:
        """The time (s) when the handler returned or failed."""
        return self.ended.time if self.ended else None

    @property
    def returned(self) -> float | None:
        """The time (s) when the Call returned, with or without a reply."""
        last = self.delivered or self.lost
        return last.time if last else None


@dataclass
class ServerEvents:
    """The events of one server, in all its incarnations."""

    starts: list[j.Start] = field(default_factory=list)
    crashes: dict[int, float] = field(default_factory=dict)  # by incarnation, s
    saves: list[j.Saved] = field(default_factory=list)
    late_saves: list[j.Saved] = field(default_factory=list)  # after a crash; they matter only if they race with it
    connected: list[tuple[float, bool]] = field(default_factory=list)  # s; false also in the minority of a partition

    def was_connected(self, since: float, until: float) -> bool:
        """Whether the server was connected, and in no minority of a partition, from `since` to `until`."""
        return all(self._connections(since, until))

    def was_cut_off(self, since: float, until: float) -> bool:
        """Whether the server was disconnected, or in the minority of a partition, all the time."""
        return not any(self._connections(since, until))

    def _connections(self, since: float, until: float) -> list[bool]:
        at_first = next((yes for time, yes in reversed(self.connected) if time <= since), False)
        return [at_first, *(yes for time, yes in self.connected if since < time <= until)]


class TrialModel[CallType: Call, ServerType: ServerEvents](ABC):
    """The calls and servers of one trial. An instance is a server with its incarnation.

    Without `keeps_calls`, the model forgets each Call when it returns, so that a flood of messages takes no memory.
    """

    def __init__(self, server_class: type[ServerType], *, keeps_calls: bool) -> None:
        self.groups: list[range] = []  # the servers of each
        self.numbers = range(0)  # the servers of the first group, which is the only one in a GroupView
        self.n = 0  # how many these are
        self.end = 0.0  # s, the time of the last event that `read` has seen
        self.servers: dict[int, ServerType] = defaultdict(server_class)
        self.live: dict[int, int] = {}  # by running server: its incarnation
        self.open_calls: dict[int, CallType] = {}  # by number: the Calls that have not returned
        self.calls: dict[int, CallType] = {} if keeps_calls else self.open_calls
        self.errors: list[str] = []  # exceptions that ended a thread or handler, and failures
        self._cut_off: set[int] = set()  # servers that a new partition leaves without a majority

    @abstractmethod
    def new_call(self, e: j.Sent) -> CallType | None:
        """Return the Call that begins with this event, or None if the model leaves it out."""

    def read(self, events: Iterable[j.Event]) -> None:
        """Add the events of a trial, up to its clean-up."""
        handlers = handlers_of(self, "see_")
        for event in j.before_clean_up(events):
            self.end = event.time
            if type(event) in handlers:
                handlers[type(event)](event)

    def is_live(self, e: j.OfServer) -> bool:
        """Whether the event's instance has not crashed so far."""
        return self.live.get(e.server) == e.incarnation

    def group_of(self, server: int) -> range:
        """Return the servers of a server's group. A client has none."""
        return next((group for group in self.groups if server in group), range(0))

    def accepting_status(self, call: CallType) -> str:
        """Return the field with which a reply accepts its request, if that is a status and no flag; or else ""."""
        return ""

    # --- servers ---

    def see_begin(self, e: j.Begin) -> None:
        self._add_group(range(e.servers))

    def see_group(self, e: j.Group) -> None:
        self._add_group(range(e.first, e.first + e.servers))

    def _add_group(self, servers: range) -> None:
        self.groups.append(servers)
        self.numbers, self.n = self.groups[0], len(self.groups[0])

    def see_start(self, e: j.Start) -> None:
        self.live[e.server] = e.incarnation
        self.servers[e.server].starts.append(e)

    def see_crash(self, e: j.Crash) -> None:
        self.live.pop(e.server, None)
        self.servers[e.server].crashes[e.incarnation] = e.time
        self.servers[e.server].connected.append((e.time, False))

    def see_partition(self, e: j.Partition) -> None:
        self._cut_off = {i for side in (e.one, e.other) for i in side if len(side) <= len(self.group_of(i)) // 2}

    def see_connect(self, e: j.Connect) -> None:
        self.servers[e.server].connected.append((e.time, e.yes and e.server not in self._cut_off))
        self._cut_off.discard(e.server)

    def see_saved(self, e: j.Saved) -> None:
        server = self.servers[e.server]
        if e.incarnation in server.crashes:
            server.late_saves.append(e)
        else:
            server.saves.append(e)

    def see_died(self, e: j.Died) -> None:
        self.errors.append(e.what)

    def see_failed(self, e: j.Failed) -> None:
        self.errors.append(e.text)

    # --- calls. Each method returns the event's Call, or None if the model does not have its beginning. ---

    def see_sent(self, e: j.Sent) -> CallType | None:
        if call := self.new_call(e):
            self.calls[e.call] = self.open_calls[e.call] = call
        return call

    def see_reached(self, e: j.Reached) -> CallType | None:
        if call := self.calls.get(e.call):
            call.reached = e
        return call

    def see_began(self, e: j.Began) -> CallType | None:
        if call := self.calls.get(e.call):
            call.began = e
        return call

    def see_ended(self, e: j.Ended) -> CallType | None:
        if call := self.calls.get(e.call):
            call.ended = e
        return call

    def see_replied(self, e: j.Replied) -> CallType | None:
        if call := self.calls.get(e.call):
            call.replied = e
        return call

    def see_held_back(self, e: j.HeldBack) -> CallType | None:
        if call := self.calls.get(e.call):
            call.held_back = e
        return call

    def see_detained(self, e: j.Detained) -> CallType | None:
        if call := self.calls.get(e.call):
            call.detained += (e,)
        return call

    def see_delivered(self, e: j.Delivered) -> CallType | None:
        if call := self.open_calls.pop(e.call, None):
            call.delivered = e
        return call

    def see_lost(self, e: j.Lost) -> CallType | None:
        if call := self.open_calls.pop(e.call, None):
            call.lost = e
        return call


class CallModel(TrialModel[Call, ServerEvents]):
    """The model of a finished trial with all its Calls, and without the meaning of any message."""

    def __init__(self, events: Iterable[j.Event]) -> None:
        super().__init__(ServerEvents, keeps_calls=True)
        self.read(events)

    def new_call(self, e: j.Sent) -> Call | None:
        return Call(e) if e.to >= 0 else None


def handlers_of(reader: object, prefix: str) -> dict[type[j.Event], Callable[[Any], Any]]:
    """Return a reader's methods by kind of event, such as `see_held_back` for HeldBack if the prefix is "see_"."""
    return {kind: getattr(reader, prefix + name) for kind, name in j.KINDS.items() if hasattr(reader, prefix + name)}


def request_fields(sent: j.Sent) -> dict[str, Any]:
    """Return the fields of a request, in the order of its class."""
    request = sent.request
    args = decoded(request.args, request.args_type)
    if not isinstance(args, dict):
        return {}
    return {each.name: args.get(each.name) for each in sent_fields(class_of_args(request))}


def quote_sent(sent: j.Sent) -> str:
    """Quote the numbers and sizes in a request, as in "Copy(Version=3, Keys: 2 items)"."""
    parts = []
    for name, value in request_fields(sent).items():
        if type(value) is int:
            parts.append(f"{name}={value}")
        elif type(value) is list and value:
            parts.append(f"{name}: {counted(len(value), 'item')}")
        elif type(value) is bytes:
            parts.append(f"{name}: {counted(len(value), 'byte')}")
    return f"{sent.method_name}({', '.join(parts)})"


def quote_request(call: Call) -> str:
    """Quote a request with its sender, as in "Copy(Version=3, Keys: 2 items) of server 1"."""
    return f"{quote_sent(call.sent)} of server {call.sent.server}"
