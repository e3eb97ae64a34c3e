"""The values that a variable of one owner had in a recording, and the transitions that changed them."""

import functools
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.state_index import StateIndex, Transition, concerns
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner, fields_after
from labwatch.state.values import Object, Value


class Edit[T](NamedTuple):
    """The effect of one transition on a variable."""

    transition: Transition[Any]
    changes: Sequence[Change]
    before: T
    after: T

    @property
    def change(self) -> Change:
        """The change that has left the value `after`."""
        return self.changes[-1]


class Track[T]:
    """The history of a value that `combine` computes from some variables. A missing variable, or (), reads as None.

    From the time `until` (s) on, all variables read as None.
    """

    def __init__(
        self,
        state: StateIndex[Any],
        owner: Owner,
        variables: Sequence[Variable],
        combine: Callable[..., T] = lambda value: value,
        until: float = float("inf"),
    ) -> None:
        self._state = state
        self.made: Change | None = None  # the last change before the owner's entry point returned
        self.changes: list[Change] = []  # the later ones that gave a new value

        def value_in(fields: dict[str, Value]) -> T:
            server = Object("", fields)
            return combine(*(read(server, variable) if variable else None for variable in variables))

        self._values = [value_in({})]  # the first one, and the one after each of `changes`
        fields: dict[str, Value] = {}
        names = {variable[0] for variable in variables if variable}
        for change in state.changes[owner]:
            if change.path[0] not in names or not concerns(change, *variables):
                continue
            fields = fields_after([change], fields)
            value = value_in(fields if change.time < until else {})
            if change.is_initial:  # the history begins anew until the entry point returns
                self.made = change
                self.changes = []
                self._values = [value]
            elif value != self._values[-1]:
                self.changes.append(change)
                self._values.append(value)

    @property
    def first(self) -> T:
        """The value when the owner's entry point returned."""
        return self._values[0]

    @property
    def is_exact(self) -> bool:
        """Whether each change was recorded when it happened, and not found later."""
        return all(change.origin.stack for change in self.changes)

    def at(self, event: j.Event) -> T:
        return self._values[self._count_before(event)]

    def at_time(self, time: float) -> T:
        return self._values[bisect_right(self.changes, time, key=lambda change: change.time)]

    def before(self, change: Change) -> T:
        """Return the value just before a change of any variable."""
        position = self._state.position
        return self._values[bisect_left(self.changes, position[change], key=position.__getitem__)]

    def after(self, change: Change) -> T:
        position = self._state.position
        return self._values[bisect_right(self.changes, position[change], key=position.__getitem__)]

    def until(self, event: j.Event) -> Sequence[T]:
        """Return all values before an event."""
        return self._values[: self._count_before(event) + 1]

    def between(self, first: Change | None, last: Change | None, event: j.Event) -> Sequence[T]:
        """Return the values from just before one change to just before another, and at most up to an event.

        None stands for the beginning, or for the end.
        """
        position = self._state.position
        start = bisect_left(self.changes, position[first], key=position.__getitem__) if first else 0
        end = self._count_before(event)
        if last:
            end = min(end, bisect_left(self.changes, position[last], key=position.__getitem__))
        return self._values[start : end + 1]

    def last_change(self, event: j.Event) -> Change | None:
        """Return the change that gave the variable its value at an event."""
        count = self._count_before(event)
        return self.changes[count - 1] if count else self.made

    def _count_before(self, event: j.Event) -> int:
        return bisect_left(self.changes, event.number, key=lambda change: change.origin.event)

    @functools.cached_property
    def edits(self) -> list[Edit[T]]:
        """The transitions that left another value than they found."""
        edits = []
        for transition, of_transition in groupby(self.changes, self._state.transition_of.__getitem__):
            changes = list(of_transition)
            edit = Edit(transition, changes, self.before(changes[0]), self.after(changes[-1]))
            if edit.before != edit.after:
                edits.append(edit)
        return edits


def read(value: Value, variable: Variable) -> Value:
    """Read a variable in an object, or return None if the object lacks it.

    A variable in a list or dict of objects gives a dict with the same keys: ("peers", "match") gives {0: 5, 1: 3}.
    """
    if not variable:
        return value
    if isinstance(value, Object):
        return read(value.fields.get(variable[0]), variable[1:])
    items = by_key(value)
    if not items:
        return None
    return {key: read(item, variable) for key, item in items.items()}


def by_key(value: Value) -> dict[Any, Value]:
    """The items of a list or dict; {} for any other value."""
    if isinstance(value, tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}
