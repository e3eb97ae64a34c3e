"""The history of a key/value store: the clients' operations and their results, and whether they are linearizable.

`judge` checks each key separately, because operations on different keys do not affect each other. Two operations prove
most wrong histories wrong: for example, an Append that had returned, and a later Get without its value. So `judge`
first looks for such a pair on every key (kvraft._harness.contradictions). Then it searches for an order of the
operations that explains all results (kvraft._harness.linearizability): briefly on every key, and at length on those
that are still undecided.
"""

import bisect
import functools
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from kvraft._harness.contradictions import Contradiction, find_contradiction, first_contradiction
from kvraft._harness.linearizability import MAX_STEPS, SearchResult, check
from kvraft._harness.operation import Operation, by_key

__all__ = ["Contradiction", "Judgement", "Operation", "find_contradiction", "first_contradiction", "judge"]

SHORT_SEARCH = 50_000  # steps


@dataclass(frozen=True)
class Judgement:
    """The verdict on a history. `key` is the first wrong or undecided key, and `explanation` says why."""

    verdict: Literal["ok", "illegal", "unknown"]
    key: str = ""
    explanation: str = ""
    operations: Sequence[Operation] = ()  # of this key
    result: SearchResult | None = None


def judge(
    history: Iterable[Operation], max_steps: int = MAX_STEPS, pause: Callable[[], object] = lambda: None
) -> Judgement:
    """Decide whether a history is linearizable. `max_steps` applies to each key. `pause`: see `check`."""
    history = list(history)
    undecided = dict(sorted(by_key(history).items()))
    short = min(SHORT_SEARCH, max_steps)
    if contradiction := first_contradiction(history):
        operations = undecided[contradiction.get.key]
        result = search(operations, short, pause)  # a picture shows how far an order gets
        return Judgement("illegal", contradiction.get.key, str(contradiction), operations, result)
    results: dict[str, SearchResult] = {}
    for steps in sorted({short, max_steps}):
        for key, operations in list(undecided.items()):
            result = results[key] = search(operations, steps, pause)
            if result.verdict == "illegal":
                return Judgement("illegal", key, _explain(operations, result), operations, result)
            if result.verdict == "ok":
                del undecided[key]
    for key, operations in undecided.items():
        why = f"no decision after {max_steps} steps for key {key!r} with {len(operations)} operations"
        return Judgement("unknown", key, why, operations, results[key])
    return Judgement("ok")


def search(operations: Sequence[Operation], max_steps: int, pause: Callable[[], object] = lambda: None) -> SearchResult:
    result = check(operations, _Store(operations), max_steps, pause)
    if result.verdict != "illegal":
        return result
    # An operation that has never returned can follow any order, although it may never have taken effect.
    order = list(result.order)
    while order and operations[order[-1]].returned == math.inf:
        order.pop()
    return replace(result, order=tuple(order))


_State = tuple[int, int, int]


class _Store:
    """One key of a sequential store, as a model for `check`.

    A value matters only if the result of some Get begins with it. So a state consists of the value's length and the
    range of the sorted results that begin with the value. All other values share the state UNSEEN, which only a Put
    ends. The search thus need not try every order of overlapping Appends, and keeps no copies of long values.
    """

    UNSEEN = (0, 0, 0)

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._results = sorted({operation.value for operation in operations if operation.kind == "Get"})
        self.initial = (0, 0, len(self._results))
        self._append = functools.lru_cache(maxsize=100_000)(self._state_after)

    def step(self, state: _State, operation: Operation) -> _State | None:
        if operation.kind != "Get":
            return self._append(self.initial if operation.kind == "Put" else state, operation.value)
        length, first, end = state
        return (
            state
            if first < end and length == len(operation.value) and self._results[first] == operation.value
            else None
        )

    def _state_after(self, state: _State, value: str) -> _State:
        length, first, end = state

        def part(result: str) -> str:
            return result[length : length + len(value)]

        first = bisect.bisect_left(self._results, value, first, end, key=part)
        end = bisect.bisect_right(self._results, value, first, end, key=part)
        return (length + len(value), first, end) if first < end else self.UNSEEN


def _explain(operations: Sequence[Operation], result: SearchResult) -> str:
    """Say in a sentence why no order of the operations on one key is possible."""
    if not result.candidates:
        return "no order of the operations explains the results"
    stuck = min((operations[i] for i in result.candidates), key=lambda o: o.returned)
    end = f"after {operations[result.order[-1]]}" if result.order else "at the beginning"
    return f"no order of the operations explains {stuck}; the longest possible one ends {end}"
