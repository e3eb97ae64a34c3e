"""The periods in which a server is down, disconnected or partitioned, and in which a client may not reach a server.

The events say what the test has done. Their effects are those in labrpc.harness.config: for example, `connect` joins a
server to both sides of a partition.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from labwatch import journal as j
from labwatch.picture.header import OperationHeader
from labwatch.trial_model import handlers_of
from labwatch.views.narrator import microseconds

SETTLING_TIME = 1000  # us in which the harness changes several ends, one after the other


class _Periods:
    """For each server or client, a value over time."""

    def __init__(self) -> None:
        self._changes: dict[int, list[tuple[int, Any]]] = defaultdict(list)

    def set(self, subject: int, event: j.Event, value: Any) -> None:
        changes = self._changes[subject]
        if not changes or changes[-1][1] != value:
            changes.append((microseconds(event.time), value))

    def until(self, end: int) -> Iterator[tuple[int, int, int, Any]]:
        """Yield the subject, the begin, the end and the value of each period in which the value is not empty."""
        for subject, changes in sorted(self._changes.items()):
            for (begin, value), (until, _) in itertools.pairwise([*changes, (end, None)]):
                if value:
                    yield subject, begin, until, value


class Reachability:
    def __init__(self, events: Sequence[j.Event], operations: Sequence[OperationHeader]) -> None:
        self._clients = {operation.clerk: operation.client for operation in operations}
        self._last_returns = {operation.clerk: operation.returned for operation in operations}
        self._down, self._cut, self._apart, self._barred = _Periods(), _Periods(), _Periods(), _Periods()
        self._separated: dict[int, set[int]] = defaultdict(set)  # by server: those on the other side of a partition
        self._forbidden: dict[int, set[int]] = defaultdict(set)  # by clerk
        self._being_partitioned: set[int] = set()  # whose next Connect belongs to the last Partition
        handlers = handlers_of(self, "_see_")
        for event in j.before_clean_up(events):
            if type(event) in handlers:
                handlers[type(event)](event)

    def data(self, end: int) -> dict[str, Any]:
        """Return rows of a server or client, a begin and an end. "apart" and "barred" add the unreachable servers."""
        return {
            "down": [row[:3] for row in self._down.until(end)],
            "cut": [row[:3] for row in self._cut.until(end)],
            "apart": [row for row in self._apart.until(end) if row[2] - row[1] > SETTLING_TIME],
            "barred": list(self._barred_clients(end)),
        }

    def _barred_clients(self, end: int) -> Iterator[tuple[int, int, int, list[int]]]:
        """If several clerks share a client's number, the limits of each end with its last operation."""
        clerks = Counter(self._clients.values())
        for clerk, begin, until, servers in self._barred.until(end):
            client = self._clients.get(clerk, -1 - clerk)
            last_return = self._last_returns.get(clerk)
            last = min(until, microseconds(last_return)) if clerks[client] > 1 and last_return else until
            if last - begin > SETTLING_TIME and (clerk in self._clients or not self._clients):
                yield client, begin, last, servers

    def _see_start(self, e: j.Start) -> None:
        self._down.set(e.server, e, False)

    def _see_crash(self, e: j.Crash) -> None:
        self._down.set(e.server, e, True)

    def _see_partition(self, e: j.Partition) -> None:
        self._being_partitioned = {*e.one, *e.other}
        for side, other in ((e.one, e.other), (e.other, e.one)):
            for server in side:
                self._separated[server] = (self._separated[server] - set(side)) | set(other)
                self._apart.set(server, e, sorted(self._separated[server]))

    def _see_connect(self, e: j.Connect) -> None:
        self._cut.set(e.server, e, not e.yes)
        if e.server in self._being_partitioned:
            self._being_partitioned.remove(e.server)
            return
        for other in self._separated.pop(e.server, ()):
            self._separated[other].discard(e.server)
            self._apart.set(other, e, sorted(self._separated[other]))
        self._apart.set(e.server, e, [])

    def _see_allow(self, e: j.Allow) -> None:
        forbidden = self._forbidden[e.client]
        if e.yes:
            forbidden.discard(e.to)
        else:
            forbidden.add(e.to)
        self._barred.set(e.client, e, sorted(forbidden))
