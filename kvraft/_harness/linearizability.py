"""A checker for linearizability: is there one order of all operations that explains every result?

An operation takes effect at one moment between its call and its return. A history is linearizable if the operations can
be put into an order that respects these times, and in which a sequential model would have returned the same results.

    model = Register()                       # says which results are possible: see Model
    result = check(operations, model)
    result.verdict                           # "ok", "illegal" or "unknown"

This is the algorithm of the checker Porcupine. It searches depth-first (Wing and Gong): the next operation in the order
can be any that was called before the first of the remaining ones returned. It remembers each set of ordered operations
with the resulting state, and never continues from the same pair twice (Lowe). Independent parts of a history, such as
the keys of a store, should be checked separately (Horn and Kroening).

The problem is NP-complete. Time grows linearly with the length of a history, but exponentially with the number of
operations that overlap. The search therefore ends after MAX_STEPS steps with the verdict "unknown". A limit in seconds
would give the same history different verdicts on different machines.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from typing import Literal, Protocol

__all__ = ["MAX_STEPS", "Model", "SearchResult", "TimedOperation", "check"]

MAX_STEPS = 10_000_000
"""About ten seconds of CPU time."""

STEPS_WITHOUT_PAUSE = 10_000
"""After so many steps, a search calls its `pause`."""


class TimedOperation(Protocol):
    """The times of an operation, in any unit. Only the model uses the other attributes."""

    @property
    def called(self) -> float: ...

    @property
    def returned(self) -> float: ...


class Model[Operation: TimedOperation, State: Hashable](Protocol):
    """A sequential specification."""

    @property
    def initial(self) -> State: ...

    def step(self, state: State, operation: Operation) -> State | None:
        """Return the state after the operation, or None if it cannot have had its result in this state."""


@dataclass(frozen=True)
class SearchResult:
    """The verdict on a history, and the longest order that the search found.

    Operations are given by their positions in the history. If the verdict is "ok", `order` contains all of them. If it
    is "illegal", none of `candidates` can follow on `order`, though one of them would have to.
    """

    verdict: Literal["ok", "illegal", "unknown"]
    order: tuple[int, ...]
    candidates: tuple[int, ...] = ()
    steps: int = 0


def check[Operation: TimedOperation, State: Hashable](
    operations: Sequence[Operation],
    model: Model[Operation, State],
    max_steps: int = MAX_STEPS,
    pause: Callable[[], object] = lambda: None,
) -> SearchResult:
    """Search for a linear order of the operations that respects their times and that the model accepts.

    `pause` is called now and then, and can let other threads run.
    """
    events = _Events(operations)
    # The present order: for each operation its number, then `first`, `ahead` and `state` as they were before it.
    ordered: list[tuple[int, int, int, State]] = []
    longest: tuple[int, ...] = ()
    candidates: tuple[int, ...] = ()

    # Operations are numbered in the order of their calls. All below `first` are ordered, and also `first + i` for
    # each bit i that is set in `ahead`. Few operations overlap, so `ahead` is small however long the history is.
    first, ahead = 0, 0
    state = model.initial
    reached: set[tuple[int, int, State]] = set()

    steps = 0
    event = events.next[_HEAD]
    while event != _HEAD:
        steps += 1
        if steps % STEPS_WITHOUT_PAUSE == 0:
            pause()
        if steps > max_steps:
            return SearchResult("unknown", max(longest, _operations(events, ordered), key=len), (), steps)
        if events.is_call(event):
            number = events.number(event)
            after = model.step(state, operations[events.by_call[number]])
            if after is not None:
                events.remove(number)
                first_after = events.first()
                ahead_after = (ahead | 1 << (number - first)) >> (first_after - first)
                if (first_after, ahead_after, after) not in reached:
                    reached.add((first_after, ahead_after, after))
                    ordered.append((number, first, ahead, state))
                    first, ahead, state = first_after, ahead_after, after
                    event = events.next[_HEAD]
                    continue
                events.put_back(number)
            event = events.next[event]
        else:
            # This event is a return: neither its operation nor any other that was called before it can come next.
            if len(ordered) >= len(longest):
                longest = _operations(events, ordered)
                candidates = events.called_before(event)
            if not ordered:
                return SearchResult("illegal", longest, candidates, steps)
            number, first, ahead, state = ordered.pop()
            events.put_back(number)
            event = events.next[events.call(number)]
    return SearchResult("ok", _operations(events, ordered), (), steps)


_HEAD = 0


def _operations(events: _Events, ordered: Sequence[tuple[int, int, int, object]]) -> tuple[int, ...]:
    return tuple(events.by_call[number] for number, *_ in ordered)


class _Events:
    """A doubly linked list of the calls and returns, in the order of time, of all operations that are not ordered yet.

    Operations are numbered in the order of their calls, from 0. The events of all operations are numbered in the order
    of time, from 1. The list begins and ends with _HEAD.
    """

    def __init__(self, operations: Sequence[TimedOperation]) -> None:
        n = len(operations)
        # By number: the operation's position in the history.
        self.by_call = sorted(range(n), key=lambda i: (operations[i].called, operations[i].returned))
        moments = [(operations[i].called, 0, number) for number, i in enumerate(self.by_call)]
        moments += [(operations[i].returned, 1, number) for number, i in enumerate(self.by_call)]
        moments.sort()  # of events at the same time, a call comes first: such operations overlap
        self._events = [(0, 0)] * n  # by operation: its call and its return
        self._meaning = [(0, 0)] * (2 * n + 1)  # by event: whether it is a return, and its operation
        for event, (_, is_return, number) in enumerate(moments, 1):
            self._meaning[event] = is_return, number
            call, end = self._events[number]
            self._events[number] = (call, event) if is_return else (event, end)
        self.next = [*range(1, 2 * n + 1), _HEAD]
        self._previous = [2 * n, *range(2 * n)]

    def is_call(self, event: int) -> bool:
        return not self._meaning[event][0]

    def number(self, event: int) -> int:
        return self._meaning[event][1]

    def call(self, number: int) -> int:
        return self._events[number][0]

    def first(self) -> int:
        """Return the number of the first operation in the list, or of all operations if the list is empty."""
        event = self.next[_HEAD]
        return self._meaning[event][1] if event != _HEAD else len(self._events)

    def called_before(self, event: int) -> tuple[int, ...]:
        """Return the operations in the list that were called before an event, as positions in the history."""
        found = []
        while (event := self._previous[event]) != _HEAD:
            found.append(self.by_call[self.number(event)])
        return tuple(reversed(found))

    def remove(self, number: int) -> None:
        for event in self._events[number]:
            before, after = self._previous[event], self.next[event]
            self.next[before], self._previous[after] = after, before

    def put_back(self, number: int) -> None:
        """Undo the last `remove` that has not been undone yet."""
        for event in reversed(self._events[number]):
            self.next[self._previous[event]] = self._previous[self.next[event]] = event
