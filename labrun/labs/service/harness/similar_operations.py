"""Pairs of operations that a handler may confuse, because they differ in only one respect.

A handler must recognise its own entry at the index that Start has returned. Most wrong handlers compare some of the
command's fields, so only an entry that agrees in all of those shows the mistake.
"""

import string
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

OTHER_KIND = {"write": "overwrite", "overwrite": "write", "read": "write"}


class PlannedOperation(NamedTuple):
    """An operation that a client of any service can begin later."""

    client: Any
    kind: str  # the client's method: "write", "overwrite" or "read"
    key: str
    value: str

    @property
    def call(self) -> tuple[Any, ...]:
        """The arguments of `scenario.begin`."""
        method = getattr(self.client, self.kind)
        return (method, self.key) if self.kind == "read" else (method, self.key, self.value)


def similar_pairs(new_client: Callable[[], Any], suffix: str) -> Iterator[tuple[PlannedOperation, PlannedOperation]]:
    """Yield pairs of an earlier and a later operation. Each pair has its own clerks, key and value.

    Two new clerks give their operations the same number, and two operations of one clerk always differ in it.
    """
    changes: list[Callable[[PlannedOperation], PlannedOperation]] = [
        lambda operation: operation._replace(client=new_client()),
        lambda operation: operation._replace(value=operation.value.upper()),  # a read then differs only in its number
        lambda operation: operation._replace(key=f"{operation.key}x"),  # in the same shard
        # This change is last: a design that logs no reads would give all further pairs different indices.
        lambda operation: operation._replace(kind=OTHER_KIND[operation.kind]),
    ]
    letters = iter(string.ascii_lowercase)
    for change in changes:
        for kind in OTHER_KIND:
            key = next(letters) + suffix
            later = PlannedOperation(new_client(), kind, key, f"apple-{key}")
            yield change(later), later
