"""Send each clerk's last request again, as the clerk would if it had never got a reply.

This is legal because the clerk has sent nothing since. A write that is executed again shows in the reads that follow.
A Get that is answered again joins the history, with the time from its first call until the new reply.

The harness does not know a solution's messages, so it learns three things from the Calls of the trial:

- Which groups may get a request. A request may name its group or its configuration, and a server may trust that. So it
  goes to other groups only if some clerk has sent the same request of that method to two groups.
- Whether older requests may arrive, too. If a clerk has ended an operation while one of its Calls was still open, as
  after a timeout of its own, then the network could delay any such Call. The echo then includes a few earlier writes.
- What a reply to a Get means. The result is in the field that had the result of the original Get. The reply counts only
  if all its other fields are as they were then, or if a clerk has taken the same reply for a missing key.
"""

import math
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

import labgob
from kvraft._harness.clerk_config import ClerkUser
from kvraft._harness.operation import Operation
from labrpc import Request
from labrun.labs.service.harness.clerk_calls import ClerkCall
from labrun.labs.service.harness.cluster import RecordedEnd, ServiceCluster

__tracebackhide__ = True


class Echo:
    """Repeats requests at the servers of some groups, each of which is the range of its servers' numbers."""

    def __init__(self, cfg: ServiceCluster, groups: Sequence[range]) -> None:
        self._cfg = cfg
        self._groups = groups
        self._calls = [call for call in cfg._trial.clerk_calls if call.echo_of is None]
        self._originals: dict[tuple[int, str, bytes], list[ClerkCall]] = defaultdict(list)  # by clerk and request
        for call in self._calls:
            self._originals[call.clerk, call.method, call.args].append(call)
        self._portable = {calls[0].method for calls in self._originals.values() if len(self._groups_of(calls)) > 1}
        self._abandoned = {call.method for call in self._calls if call.sent < call.operation.returned < call.ended}
        self._last_operations = {call.clerk: call.operation for call in self._calls}
        self._for_missing_keys = list(self._replies_without_result())

    def send(self, clients: Iterable[ClerkUser[Any]]) -> list[threading.Thread]:
        """Repeat the last requests of idle clients, and return the threads that wait for the replies."""
        threads = []
        for client in clients:
            last_requests = self._cfg._activity[client].requests
            for request in last_requests:
                calls = self._originals[_key_of(client, request)]  # none if it was sent between two operations
                if not calls:
                    continue
                # A stalled thread of the clerk may have sent an old request after the last operation.
                is_current = calls[-1].operation is self._last_operations[calls[-1].clerk]
                is_last = is_current and request is last_requests[-1]
                if not (is_last or self._may_be_overtaken(calls[-1])):
                    continue
                self._cfg._note(f"client {client.number}'s request for {calls[-1].operation.as_call} arrives again")
                for end in self._ends_for(request, client, calls):
                    threads.append(self._cfg.spawn(f"client {client.number}", self._repeat, end, request, calls))
        return threads

    def _may_be_overtaken(self, call: ClerkCall) -> bool:
        """Whether a copy of a write may arrive after its clerk's later requests."""
        return call.method in self._abandoned and call.operation.kind not in ("Get", "Query")

    def _groups_of(self, calls: Sequence[ClerkCall]) -> list[range]:
        return [group for group in self._groups if any(call.server in group for call in calls)]

    def _ends_for(self, request: Request, client: ClerkUser[Any], calls: Sequence[ClerkCall]) -> Iterator[RecordedEnd]:
        groups = self._groups if request.method in self._portable else self._groups_of(calls)
        for end in client.own_ends:
            if any(end.server in group for group in groups):
                yield end

    def _repeat(self, end: RecordedEnd, request: Request, originals: Sequence[ClerkCall]) -> None:
        request = replace(request, endname=end.endname)
        operation = originals[-1].operation
        original = _reply_with_result(originals)
        if original is None:
            end.carry_for(operation, request, echo_of=operation)
            return
        field, other_fields = original
        get = replace(operation, value="", returned=math.inf)
        answer = end.carry_for(get, request, echo_of=operation)
        reply = _fields_of(answer)
        value = reply.pop(field, "")  # an empty string is not sent
        means_missing_key = not value and (request.method, reply) in self._for_missing_keys
        is_accepted = reply == other_fields or means_missing_key
        if answer is not None and isinstance(value, str) and is_accepted:
            get.value, get.returned = value, self._cfg.seconds()
            self._cfg.history.append(get)
            self._cfg._note(f"server {end.server} answers the repetition: {get}")

    def _replies_without_result(self) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield each method and reply, such as Err="ErrNoKey", after which a Get has certainly returned ""."""
        by_operation: dict[int, list[ClerkCall]] = defaultdict(list)
        for call in self._calls:
            by_operation[id(call.operation)].append(call)
        for *earlier, last in by_operation.values():
            get = last.operation
            if get.kind != "Get" or get.returned == math.inf or get.value:
                continue
            if any(call.reply is not None for call in earlier):
                continue  # a clerk with several threads may have taken an earlier reply
            is_only_open_call = all(call.ended <= last.sent for call in earlier) and last.ended <= get.returned
            reply = _fields_of(last.reply)
            has_only_words = all(isinstance(value, str) for value in reply.values())  # a clerk may check a number
            if is_only_open_call and last.reply is not None and has_only_words:
                yield last.method, reply


def _key_of(client: ClerkUser[Any], request: Request) -> tuple[int, str, bytes]:
    return client.own_ends[0].clerk, request.method, request.args


def _reply_with_result(calls: Sequence[ClerkCall]) -> tuple[str, dict[str, Any]] | None:
    """Return the field that has brought the result of a Get, and that reply's other fields, if both are certain."""
    get = calls[-1].operation
    if not (isinstance(get, Operation) and get.kind == "Get" and get.value):
        return None
    if any(call.operation.as_call != get.as_call for call in calls):
        return None  # a thread of an earlier operation has sent the request
    readings = []
    for call in calls:
        reply = _fields_of(call.reply) if call.operation is get else {}
        for name in reply:
            reading = name, {other: value for other, value in reply.items() if other != name}
            if reply[name] == get.value and reading not in readings:
                readings.append(reading)
    return readings[0] if len(readings) == 1 else None


def _fields_of(reply: bytes | None) -> dict[str, Any]:
    fields = labgob.decode_plain(reply) if reply else {}
    return fields if isinstance(fields, dict) else {}
