"""Cheap proofs that a history is not linearizable: a Get, and a write that contradicts its result.

A contradiction is a proof, whatever the values are. Finding none proves nothing. As in the search for an order
(kvraft._harness.linearizability), operations with equal times overlap.

Clients may write the same value again, so a value alone does not identify a write. Only the writes that a Get can see
count: they were called before it returned, and no Put has certainly replaced them.
"""

import itertools
import math
from collections import Counter, deque
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

from kvraft._harness.operation import Operation, by_key

Kind = Literal["early", "repeated", "missing", "foreign", "replaced", "reordered"]

_SENTENCES: dict[Kind, str] = {
    "early": "{get} shows a value that was written only afterwards, by {write}",
    "repeated": "{get} shows the value of {write} more than once: was it executed twice?",
    "missing": "{get} lacks the value of {write}, which had returned before",
    "foreign": "{get} shows the value of {write}: was it the answer to another operation?",
    "replaced": "{get} shows the value of {write}, which a Put had replaced before",
    "reordered": "{get} shows the value of {write} after a value that was written later",
}


class Contradiction(NamedTuple):
    """A Get, and a Put or Append that contradicts its result. They are on one key, except if `kind` is "foreign"."""

    get: Operation
    write: Operation
    kind: Kind

    def __str__(self) -> str:
        return _SENTENCES[self.kind].format(get=self.get, write=self.write)


def first_contradiction(history: Iterable[Operation]) -> Contradiction | None:
    """Return the earliest contradiction in a history with any keys."""
    operations_by_key = by_key(history)
    writes_by_value = {}
    for operations in operations_by_key.values():
        for operation in operations:
            if operation.kind != "Get" and operation.value:
                writes_by_value[operation.value] = operation

    contradictions = []
    for operations in operations_by_key.values():
        if contradiction := _Key(operations, writes_by_value).find_contradiction():
            contradictions.append(contradiction)
    return min(contradictions, key=lambda contradiction: contradiction.get.returned, default=None)


def find_contradiction(operations: Iterable[Operation]) -> Contradiction | None:
    """Return the first contradiction among operations on one key, or None."""
    return first_contradiction(operations)


class _Key:
    """The operations on one key. `all_writes` has a write of each value, on any key."""

    def __init__(self, operations: Sequence[Operation], all_writes: dict[str, Operation]) -> None:
        self._all_writes = all_writes
        self._gets = sorted((o for o in operations if o.kind == "Get"), key=lambda o: o.called)
        self._writes = sorted((o for o in operations if o.kind != "Get"), key=lambda o: o.returned)
        self._puts = [write for write in self._writes if write.kind == "Put"]
        self._by_value: dict[str, list[Operation]] = {}
        for write in self._writes:
            if write.value:
                self._by_value.setdefault(write.value, []).append(write)
        self._lengths = {len(value) for value in self._by_value}
        # If no value begins with another one, a result can be split into values in at most one way.
        self._can_split = not any(b.startswith(a) for a, b in itertools.pairwise(sorted(self._by_value)))

    def find_contradiction(self) -> Contradiction | None:
        """Check the Gets in the order of their calls.

        Most Gets return what the one before returned, and more. Then only the rest of the result and the newer writes
        are checked: otherwise the time would grow with the square of the history.
        """
        waiting = deque(self._writes)
        finished: list[Operation] = []  # the writes that had returned before the Get, and were not replaced
        horizon = -math.inf  # a Put has replaced the writes that returned before this time
        previous: Operation | None = None
        counts: Counter[str] = Counter()  # of the values in the result
        for get in self._gets:
            new = []
            while waiting and waiting[0].returned < get.called:
                new.append(waiting.popleft())
            finished += new
            if puts := [write.called for write in new if write.kind == "Put"]:
                horizon = max(horizon, *puts)
                finished = [write for write in finished if write.returned >= horizon]
            may_extend_previous = previous and not puts and previous.returned <= get.returned
            if previous and may_extend_previous and get.value.startswith(previous.value):
                start = len(previous.value)
            else:
                start, new, counts = 0, finished, Counter()
            values = self._split(get.value, start)
            counts.update(values or ())
            found = itertools.chain(
                self._find_foreign(get) if values is None else self._find_surplus(get, values, counts, horizon),
                self._find_missing(get, new, get.value if values is None else counts),
                self._find_reordered(get, values or (), horizon),
            )
            if contradiction := next(found, None):
                return contradiction
            previous = None if values is None else get
        return None

    def _split(self, result: str, start: int) -> list[str] | None:
        """Split a result, from `start` on, into written values. Return None if that is impossible or ambiguous."""
        values = []
        while self._can_split and start < len(result):
            for length in self._lengths:
                if (value := result[start : start + length]) in self._by_value:
                    break
            else:
                return None
            values.append(value)
            start += len(value)
        return values if self._can_split else None

    def _visible(self, get: Operation, value: str, horizon: float) -> list[Operation]:
        """The writes of a value that the Get can see."""
        return [write for write in self._by_value[value] if write.called <= get.returned and write.returned >= horizon]

    def _find_surplus(
        self, get: Operation, values: Iterable[str], counts: Counter[str], horizon: float
    ) -> Iterator[Contradiction]:
        """Find values that the Get shows more often than it can see them.

        A value that it cannot see at all comes first: if a Put had no effect, the next phase's values look repeated.
        """
        surplus = [(value, self._visible(get, value, horizon)) for value in values]
        surplus = [(value, visible) for value, visible in surplus if counts[value] > len(visible)]
        for value, visible in sorted(surplus, key=lambda pair: bool(pair[1])):
            if visible:
                yield Contradiction(get, visible[-1], "repeated")
            elif replaced := [write for write in self._by_value[value] if write.returned < horizon]:
                yield Contradiction(get, replaced[-1], "replaced")
            else:
                yield Contradiction(get, self._by_value[value][0], "early")

    def _find_missing(
        self, get: Operation, finished: Iterable[Operation], shown: str | Counter[str]
    ) -> Iterator[Contradiction]:
        """Find finished writes that the Get does not show. A Put can hide one only if the result begins with it."""
        missing_writes = [write for write in finished if write.value and write.value not in shown]
        if not missing_writes:
            return
        visible_puts = [put for put in self._puts if put.called <= get.returned and get.value.startswith(put.value)]
        for write in missing_writes:
            may_be_replaced = any(put.returned >= write.called for put in visible_puts)
            if not may_be_replaced:
                yield Contradiction(get, write, "missing")

    def _find_reordered(self, get: Operation, values: Sequence[str], horizon: float) -> Iterator[Contradiction]:
        """Find a value that follows one which was written later."""
        for earlier, later in itertools.pairwise(self._visible(get, value, horizon) for value in values):
            if len(earlier) == len(later) == 1 and later[0].returned < earlier[0].called:
                yield Contradiction(get, later[0], "reordered")

    def _find_foreign(self, get: Operation) -> Iterator[Contradiction]:
        """Find out whether the result begins with a value of another key, and cannot begin with one of this key."""
        if not any(get.value.startswith(value) for value in self._by_value):
            for value, write in self._all_writes.items():
                if get.value.startswith(value):
                    yield Contradiction(get, write, "foreign")
