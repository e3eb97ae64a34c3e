"""An index of a trial of lab 3: the Calls and the log entries that belong to each operation of a clerk.

    service = ServiceModel(evidence).service
    service.calls(operation)      # to servers, in order
    service.entries(operation)    # that servers passed to Start for it, in order

A service makes its own commands, so a command is recognised by its words. It belongs to a recent Put or Append whose
value it contains; otherwise to the waiting request with which it shares most. Clients write the same values again in
each phase of a test, so only the last operations of each clerk count.
"""

from __future__ import annotations

import bisect
import contextlib
import functools
import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import labgob
from labrpc.harness.command_summary import MAX_SHOWN
from labrun.labs.lab2.diagnoses.raft_model import RaftModel
from labrun.labs.lab3.places import ServicePlaces
from labwatch import journal as j
from labwatch.source import Source
from labwatch.source.lines import Line

if TYPE_CHECKING:
    from kvraft._harness.clerk_calls import ClerkCall
    from kvraft._harness.contradictions import Contradiction
    from kvraft._harness.operation import Operation
    from kvraft.config import Trial

CLOCK_SKEW = 0.001  # s by which the journal's clock may be behind the history's


@dataclass(eq=False)
class Entry:
    """A command that Start accepted."""

    took: j.Took
    index: int
    operations: list[Operation]  # several in a batch; none if the command was not recognised
    applied: dict[int, j.Applied] = field(default_factory=dict)  # by server: when it first came out of its applyCh

    @property
    def committed(self) -> float:
        """The time (s) when the first server applied the entry; infinite if none did."""
        return min((applied.time for applied in self.applied.values()), default=math.inf)


class ServiceIndex:
    """The operations of a trial, with their Calls, and their entries in the log of one group.

    `source` is the service's, and `start` the name of its function that makes a server.
    """

    def __init__(self, trial: RaftModel, source: Source, start: str) -> None:
        self.trial = trial
        self.harness: Trial = trial.evidence.harness
        self.source = source
        self.places = ServicePlaces(source, start)
        judgement = self.harness.judgement
        self._refutation = judgement if judgement and judgement.verdict == "illegal" else None
        self.wrong_keys = {self.harness.unexpected_key, self._refutation and self._refutation.key}  # as the test says
        self._calls: dict[int, list[ClerkCall]] = defaultdict(list)  # by the id of an operation
        self._of_clerks: dict[int, list[Operation]] = defaultdict(list)
        for call in (call for call in self.harness.clerk_calls if call.operation.kind in ("Get", "Put", "Append")):
            if id(call.operation) not in self._calls:
                self._of_clerks[call.clerk].append(call.operation)
            self._calls[id(call.operation)].append(call)
        self.operations = [calls[0].operation for calls in self._calls.values()]  # also those outside the history
        self._values = {o.value: _words(o.value[:MAX_SHOWN]) for o in self.operations if o.kind != "Get" and o.value}

        self._entries: dict[int, list[Entry]] = defaultdict(list)  # by the id of an operation
        by_index: dict[int, list[Entry]] = defaultdict(list)
        self._all_entries = [Entry(took, took.index or 0, self._recognise(took)) for took in trial.accepted]
        for entry in self._all_entries:
            by_index[entry.index].append(entry)
            for operation in entry.operations:
                self._entries[id(operation)].append(entry)
        self.log: dict[int, Entry] = {}  # the applied entries, by index
        for index in sorted(trial.put.keys() & by_index.keys()):
            command = _words(next(iter(trial.put[index].values())).command)
            entry = max(by_index[index], key=lambda e: (_words(e.took.command) == command, e.took.term or 0))
            entry.applied, self.log[index] = trial.put[index], entry

    def calls(self, operation: Operation) -> Sequence[ClerkCall]:
        return self._calls.get(id(operation), ())

    def answer(self, operation: Operation) -> ClerkCall | None:
        """The last Call that ended before the operation returned."""
        ended = (call for call in self.calls(operation) if call.ended <= operation.returned and call.ended < math.inf)
        return max(ended, key=lambda call: call.ended, default=None)

    def handler(self, operation: Operation) -> list[Line]:
        """The functions of the server that handle the requests for an operation."""
        return self.places.handler(calls[0].method) if (calls := self.calls(operation)) else []

    def clerk(self, operation: Operation) -> list[Line]:
        """The functions of the clerk that send the requests for an operation."""
        return self.places.clerk(operation.kind)

    def entries(self, operation: Operation) -> Sequence[Entry]:
        return self._entries.get(id(operation), ())

    def unrecognised(self, operation: Operation) -> list[Entry]:
        """The commands of no known operation that a server passed to Start while it had a request for this one."""
        calls = self.calls(operation)
        unknown = (e for e in self._all_entries if not e.operations)
        return [entry for entry in unknown if any(_waits_during(call, entry.took) for call in calls)]

    def has_started_during(self, call: ClerkCall) -> bool:
        """Whether Start accepted a command during a Call that may be for its operation: its own, or an unknown one."""
        during = (entry for entry in self._all_entries if _waits_during(call, entry.took))
        return any(not e.operations or call.operation in e.operations or call.operation.kind == "Get" for e in during)

    def applied_entries(self, operation: Operation) -> list[Entry]:
        return sorted((entry for entry in self.entries(operation) if entry.applied), key=lambda entry: entry.index)

    def lost_write(self, contradiction: Contradiction) -> Operation | None:
        """The write whose effect the Get lacks: it added a missing value, or should have replaced a value."""
        get, write, kind = contradiction
        if kind == "missing":
            return write
        puts = (o for o in self.harness.history if (o.kind, o.key) == ("Put", get.key))
        between = [put for put in puts if write.returned < put.called and put.returned < get.called]
        return between[-1] if between and kind == "replaced" else None

    def has_failed_with(self, contradiction: Contradiction) -> bool:
        """Whether the message of the failure already shows a contradiction."""
        return self._refutation is not None and str(contradiction) in self._refutation.explanation

    def shows_operations(self) -> bool:
        """Whether the log shows which operations it contains, so that an operation which is not found is not there.

        A service may compress its commands, or make batches, of which the journal keeps only the beginning.
        """
        if not self._all_entries:  # then no leader can have sent an entry, unless Start was not observed
            sent = (call.entries for call in self.trial.calls_of("append"))
            return self.trial.has_field("append", "entries") and not any(sent)
        counts = [len(entry.operations) for entry in self._all_entries]
        return max(counts) == 1 and 2 * sum(counts) > len(counts)

    def _recognise(self, took: j.Took) -> list[Operation]:
        """The operations for which a server passed a command to Start."""
        command = _words(took.command)
        writes: dict[str, Operation] = {}  # by value
        others: list[tuple[float, float, Operation]] = []  # with their similarity, and the time of their request
        for operations in self._of_clerks.values():
            end = bisect.bisect(operations, took.time + CLOCK_SKEW, key=lambda operation: operation.called)
            for operation in operations[max(0, end - 2) : end]:
                if operation.kind == "Get" or not operation.value:
                    waiting = (call for call in self.calls(operation) if _waits_during(call, took))
                    others += [(_similarity(call, command), call.sent, operation) for call in waiting]
                elif self._values[operation.value] in command and _words(operation.key) in command:
                    known = writes.get(operation.value, operation)
                    writes[operation.value] = max(known, operation, key=lambda write: write.called)
        if writes:
            return list(writes.values())
        best = max(others, key=lambda other: other[:2], default=None)
        return [best[2]] if best and best[0] >= 0.5 else []


class ServiceModel(RaftModel):
    """The model that the detectors of lab 3 get: a trial of Rafts, with the operations of their service."""

    serves_the_test = False

    @functools.cached_property
    def service(self) -> ServiceIndex:
        return ServiceIndex(self, self.evidence.source.pieces[1], "StartKVServer")

    def replies(self) -> Iterator[tuple[str, bytes]]:
        """The model of the Rafts leaves out the Calls of clerks."""
        yield from super().replies()
        yield from ((call.method, call.reply) for call in self.evidence.harness.clerk_calls if call.reply is not None)

    def unchecked_steps(self) -> list[str]:
        return [] if self.evidence.trusts_base else super().unchecked_steps()


def fields_of(message: bytes | None) -> dict[str, Any]:
    """The fields that were sent in a request or reply. Nested ones have names such as "Op.Key"."""
    with contextlib.suppress(labgob.LabgobError):
        return dict(_flatten("", labgob.decode_plain(message or b"")))
    return {}


def _flatten(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    if not isinstance(value, dict):
        yield name, value
        return
    for inner, part in value.items():
        yield from _flatten(f"{name}.{inner}" if name else str(inner), part)


def _words(value: object) -> str:
    """The words of a value between spaces, so that `in` compares whole words."""
    return f" {' '.join(re.findall('[0-9a-z]+', str(value).lower()))} "


def _waits_during(call: ClerkCall, took: j.Took) -> bool:
    return call.server == took.server and call.sent - CLOCK_SKEW <= took.time <= call.ended + CLOCK_SKEW


def _similarity(call: ClerkCall, command: str) -> float:
    """The share of a request's fields that occur in a command. The journal keeps only the beginning of long fields."""
    values = [_words(value) for value in fields_of(call.args).values()]
    found = sum(value in command or (len(value) > 20 and value[:20] in command) for value in values)
    return found / len(values) if values else 0.0
