"""The fields of messages, whatever their protocol."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Sequence
from typing import Any


@functools.lru_cache(maxsize=256)  # columns and pictures look for fields in every log entry of every message
def plainly(name: str) -> str:
    """A name without case and underscores, for comparisons."""
    return name.replace("_", "").lower()


def unsent(cls: type) -> dict[str, Any]:
    """The fields of a message that are not sent while they hold their zero value, with that value as in JSON."""
    empty: dict[Any, Any] = {list: [], tuple: [], set: [], frozenset: [], dict: {}, bytes: ""}  # as JSON
    found: dict[str, Any] = {}
    for f in sent_fields(cls):
        if f.default_factory in empty:
            found[f.name] = empty[f.default_factory]
        elif type(f.default) in (bool, int, float, str, type(None), bytes, tuple, frozenset) and not f.default:
            found[f.name] = empty.get(type(f.default), f.default)
    return found


def sent_fields(cls: type) -> list[dataclasses.Field[Any]]:
    """The fields of a message that are sent."""
    return [f for f in dataclasses.fields(cls) if not f.name.startswith("_")] if dataclasses.is_dataclass(cls) else []


def shown_length(values: Sequence[Any]) -> int:
    """Return the length that a list had before the journal shortened it."""
    last = values[-1] if values else None
    if type(last) is str and last.startswith("... of ") and last[7:].isdigit():
        return int(last[7:])
    return len(values)
