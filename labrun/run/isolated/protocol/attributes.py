"""Copies of a server's attributes and results, for a test that reads them, as in `cfg.servers[0].log[-1].Key`.

The judge has no class of the submission. So a server process sends plain data, and a Copy for each other object.
"""

import dataclasses
import enum
from collections import deque
from typing import Any

import labgob
from labrun.run.isolated.protocol.frames import look

PLAIN: tuple[Any, ...] = (int, float, str, bytes)  # an instance of a subclass becomes a plain value
MAX_DEPTH = 4  # the levels of nested objects whose attributes are copied; a guess


@dataclasses.dataclass(eq=False, repr=False)
class Copy:
    """A copy of an object, with its repr and its public attributes. Copies with equal reprs are equal."""

    Repr: str = ""
    Attributes: dict[str, Any] = dataclasses.field(default_factory=dict)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or name not in vars(self).get("Attributes", ()):
            raise AttributeError(f"the copy of a server's object has no attribute {name!r}")
        return self.Attributes[name]

    def __repr__(self) -> str:
        return self.Repr

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Copy) and self.Repr == other.Repr

    def __hash__(self) -> int:
        return hash(self.Repr)

    def __enter__(self) -> None:
        """Do nothing, so that a test can write `with server.mu:`. The server's lock is not taken."""

    def __exit__(self, *error: object) -> None: ...


labgob.RegisterName("labrun.isolated.Copy", Copy)


def copy_of(value: Any, depth: int = MAX_DEPTH) -> Any:
    """Return a copy of any value that labgob can encode."""
    if value is None or isinstance(value, bool):
        return value
    for plain in PLAIN:
        if isinstance(value, plain):
            return plain(value.value if isinstance(value, enum.Enum) else value)
    if isinstance(value, dict):
        return {copy_of(key, depth): copy_of(item, depth) for key, item in list(value.items())}
    if isinstance(value, (list, deque)):
        return [copy_of(item, depth) for item in list(value)]
    if isinstance(value, (set, frozenset)):
        return {copy_of(item, depth) for item in list(value)}
    if isinstance(value, tuple) and not hasattr(value, "_fields"):
        return tuple(copy_of(item, depth) for item in value)
    names = _public_attributes(value) if depth else []
    return Copy(look(value), {name: copy_of(getattr(value, name), depth - 1) for name in names})


def _public_attributes(value: Any) -> list[str]:
    if isinstance(value, enum.Enum):
        return ["name", "value"]
    names = [*getattr(value, "__dict__", ()), *getattr(value, "__slots__", ()), *getattr(value, "_fields", ())]
    return [name for name in names if not name.startswith("_") and hasattr(value, name)]
