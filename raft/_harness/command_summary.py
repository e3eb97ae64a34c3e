"""Commands as observers keep them. The solution can change a command later, so observers keep a summary of it."""

from __future__ import annotations

import dataclasses
import functools
import itertools
from collections.abc import Iterator
from types import MemberDescriptorType
from typing import Any

from raft.api import ApplyMsg

MAX_FIELDS = 10  # of a summary
MAX_LENGTH = 200  # characters of a field

_PLAIN = frozenset({type(None), bool, int, float, str, bytes})


class Unread(str):
    """The summary of a command that the solution could still change, such as `<Op Append k 7>`.

    `fields` has the command's short strings and numbers that are not zero, by name, or in a sequence by position. The
    fields of a nested part have names such as `Args.Key`.
    """

    fields: dict[str, int | str]

    def __new__(cls, text: str, fields: dict[str, int | str] | None = None) -> Unread:
        summary = super().__new__(cls, text)
        summary.fields = fields or {}
        return summary

    __repr__ = str.__str__

    def matches(self, sent: Any) -> bool | None:
        """Return whether a command from a message (labgob.decode_plain) has these fields, or None if there are none.

        Commands that match can still differ in other fields.
        """
        if not self.fields:
            return None
        others = dict(_fields(sent))
        return all(others.get(name) == value for name, value in self.fields.items())


def summarize(command: Any) -> Any:
    """Return a command that cannot change as it is, and any other command as Unread."""
    if type(command) in _PLAIN or type(command) is Unread:
        return command
    fields = dict(itertools.islice(_fields(command), MAX_FIELDS))
    text = " ".join([type(command).__name__, *(str(value)[:30] for value in fields.values())])
    return Unread(f"<{text}>", {name: value for name, value in fields.items() if len(str(value)) <= MAX_LENGTH})


def as_apply_msg(message: Any) -> ApplyMsg:
    """Return a message on applyCh as an ApplyMsg, from which observers can read without running code of the solution.

    The solution may use a class of its own, with properties. Call this also if there is no observer.
    """
    if type(message) is ApplyMsg:
        return message
    copy = ApplyMsg()
    vars(copy).update({name: getattr(message, name, default) for name, default in vars(copy).items()})
    return copy


def _fields(command: Any, prefix: str = "") -> Iterator[tuple[str, int | str]]:
    """Generate the strings and numbers in a command and in its parts, without zero values."""
    for name, value in _parts(command).items():
        if type(value) is str or (type(value) is int and abs(value) < 2**63):
            if value:
                yield prefix + name, value
        elif not prefix:
            yield from _fields(value, f"{name}.")


def _parts(command: Any) -> dict[str, Any]:
    """Return the parts of a command that labgob sends, without running code of the solution."""
    if type(command) is dict:
        return {name: value for name, value in command.copy().items() if type(name) is str}
    if type(command) in (list, tuple):
        return {str(position): value for position, value in enumerate(command[:MAX_FIELDS])}
    cls: Any = type(command)
    if cls in _PLAIN or not (slots := _slots_of_fields(cls)):
        return {}
    # `getattr` could run a property or `__getattr__`.
    held = object.__getattribute__(command, "__dict__") if cls.__dictoffset__ else {}
    return {name: _in_slot(command, slot) if slot else held.get(name) for name, slot in slots.items()}


@functools.lru_cache(maxsize=16)  # bounded, because each trial loads new classes
def _slots_of_fields(cls: type) -> dict[str, MemberDescriptorType | None]:
    """Return the name of each field that labgob sends, with its slot if it has one. Other classes have no fields."""
    fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    found = {field.name: getattr(cls, field.name, None) for field in fields if not field.name.startswith("_")}
    return {name: slot if type(slot) is MemberDescriptorType else None for name, slot in found.items()}


def _in_slot(command: Any, slot: MemberDescriptorType) -> Any:
    try:
        return slot.__get__(command)
    except AttributeError:
        return None
