"""An operation of a clerk, as the history records it."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from labrpc.harness.wording import short_end, short_repr


@dataclass
class Operation:
    """One call of a clerk. Times are in seconds since the test began."""

    kind: Literal["Get", "Put", "Append"]
    key: str
    value: str  # the argument, or the result of a Get
    client: int
    called: float
    returned: float = math.inf  # infinite if the call has not returned; a Put or Append may still have taken effect

    @property
    def as_call(self) -> str:
        return describe_call(self.kind, self.key, self.value)

    def __str__(self) -> str:
        name = f"client {self.client}'s {self.kind}({self.key!r}"
        text = f"{name}) -> {short_end(self.value)}" if self.kind == "Get" else f"{name}, {short_end(self.value)})"
        if self.returned == math.inf:
            return f"{name + ')' if self.kind == 'Get' else text} (called at {self.called:.3f} s)"
        return f"{text} ({self.called:.3f} to {self.returned:.3f} s)"


def describe_call(kind: str, key: str, value: str) -> str:
    return f"Get({key!r})" if kind == "Get" else f"{kind}({key!r}, {short_repr(value)})"


def by_key(history: Iterable[Operation]) -> dict[str, list[Operation]]:
    """Group operations by key. Gets that have not returned are left out, because they have no result to check."""
    found: dict[str, list[Operation]] = {}
    for operation in history:
        if operation.kind != "Get" or operation.returned < math.inf:
            found.setdefault(operation.key, []).append(operation)
    return found
