"""The narrator for a trial with clients or with several groups of servers, made from one that knows one group."""

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from labwatch import journal as j
from labwatch.groups import GroupView
from labwatch.messages import decoded
from labwatch.state.recording import Change
from labwatch.trial_model import Call, CallModel
from labwatch.views.narrator import Arrow, EntryFate, LogLayout, Narrator, PlainNarrator, method_name

MIN_SERIALS = 20  # distinct values of a field that numbers the requests of a method
MAX_PAUSE = 2.0  # s between a Call and its repetition


def narrate(narrator: type[Narrator[Any]], events: Sequence[j.Event], groups: Sequence[range]) -> Narrator[Any]:
    """Return the narration of all Calls in a trial with these groups of servers. One group needs no entry."""
    has_outer_calls = len(groups) > 1 or any(type(event) is j.Sent and event.server < 0 for event in events)
    needs_groups = events and has_outer_calls
    if narrator is PlainNarrator or not needs_groups:
        return narrator(events)
    servers = max((event.server + 1 for event in events if isinstance(event, j.OfServer)), default=0)
    return GroupedNarrator(narrator, events, groups or [range(max(servers, 1))])


class GroupedNarrator(Narrator[Call]):
    """Lets `narrator` describe the inside of each group, and describes all other Calls by their fields."""

    def __init__(self, narrator: type[Narrator[Any]], events: Sequence[j.Event], groups: Sequence[range]) -> None:
        self.late = narrator.late
        self._of_groups = {servers: narrator(_view_of(servers, events)) for servers in groups}
        self._of_servers = {server: of for servers, of in self._of_groups.items() for server in servers}
        self._of_calls = {number: of for of in self._of_groups.values() for number in of.calls}
        self.calls = {
            number: self._of_calls[number].calls[number] if number in self._of_calls else call
            for number, call in CallModel(events).calls.items()
        }
        self._methods_of_clients = {call.sent.request.method for call in self.calls.values() if call.sent.server < 0}
        self._repeated = _find_repeated([call for number, call in self.calls.items() if number not in self._of_calls])

    def arrow(self, call: Call) -> Arrow:
        if inner := self._of_calls.get(call.sent.call):
            return inner.arrow(call)
        if call in self._repeated:
            return Arrow("repeat", self.request(call))
        as_client = call.sent.request.method in self._methods_of_clients  # a server may be another group's client
        return Arrow("client" if as_client else "between", self.request(call))

    def counted_as(self, call: Call) -> str:
        if inner := self._of_calls.get(call.sent.call):
            return inner.counted_as(call)
        return f"{method_name(call)} as before" if call in self._repeated else ""

    def request(self, call: Call) -> str:
        inner = self._of_calls.get(call.sent.call)
        return inner.request(call) if inner else super().request(call)

    def answer(self, call: Call) -> str:
        inner = self._of_calls.get(call.sent.call)
        return inner.answer(call) if inner else super().answer(call)

    def news(self, event: j.Event) -> str:
        inner = self._of_servers.get(event.server) if isinstance(event, j.OfServer) else None
        return inner.news(event) if inner else ""

    def role(self, server: int, time: float) -> str:
        inner = self._of_servers.get(server)
        return inner.role(server, time) if inner else ""

    def picture_data(self) -> dict[str, Any]:
        data = super().picture_data()
        for inner in self._of_groups.values():
            for name, rows in inner.picture_data().items():
                data[name] += rows
        return data

    def fate_of_entry(self, took: j.Took) -> EntryFate:
        inner = self._of_servers.get(took.server)
        return inner.fate_of_entry(took) if inner else super().fate_of_entry(took)

    def find_log(self, changes: Sequence[Change]) -> LogLayout | None:
        """Return the layout in the group with most entries, with the entries of all groups that share it."""
        found = [
            layout
            for servers, inner in self._of_groups.items()
            if (layout := inner.find_log([change for change in changes if change.owner.server in servers]))
        ]
        if not found:
            return None
        best = max(found, key=lambda layout: len(layout.indices))
        return best._replace(indices=[pair for layout in found if layout.path == best.path for pair in layout.indices])


def _view_of(servers: range, events: Sequence[j.Event]) -> list[j.Event]:
    """Return a group's events. They say which servers it has, even if the journal has dropped its beginning."""
    view = GroupView(servers).of(events)
    if any(isinstance(event, (j.Begin, j.Group)) for event in view):
        return view
    return [j.Group(events[0].number, events[0].time, servers.start, len(servers)), *view]


def _find_repeated(calls: Sequence[Call]) -> set[Call]:
    """Return the Calls that poll or retry: they repeat the last request between the same two, and get no new reply."""
    requests = {call: decoded(call.sent.request.args, call.sent.request.args_type) for call in calls}
    serials = _find_serial_fields(requests)
    repeated = set()
    last: dict[tuple[int, int, str], tuple[float, Any, bytes | None]] = {}
    for call, args in requests.items():
        sent = call.sent
        key = sent.server, sent.to, sent.request.method
        if type(args) is dict:
            args = {name: value for name, value in args.items() if name != serials.get(sent.request.method)}
        reply = call.delivered.reply if call.delivered else None
        time, last_args, last_reply = last.get(key, (-math.inf, None, None))
        if args == last_args and sent.time - time <= MAX_PAUSE and reply in (None, last_reply):
            repeated.add(call)
            reply = last_reply
        last[key] = sent.time, args, reply
    return repeated


def _find_serial_fields(requests: dict[Call, Any]) -> dict[str, str]:
    """Return, by method, the field that numbers its requests: the integer with most values, if it has many."""
    values: dict[tuple[str, str], set[int]] = defaultdict(set)  # by method and field
    for call, args in requests.items():
        if type(args) is not dict:
            continue
        for name, value in args.items():
            if type(value) is int:
                values[call.sent.request.method, name].add(value)
    candidates = [key for key in values if len(values[key]) >= MIN_SERIALS]
    return dict(sorted(candidates, key=lambda key: len(values[key])))
