"""Commands as observers keep them. The solution can change a command later, so observers keep a summary of it."""

import itertools
from collections.abc import Iterator
from types import MemberDescriptorType
from typing import Any

import labgob
from labrpc.harness.wording import short_repr

MAX_SHOWN = 30  # characters of a value in a summary's text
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


def describe_command(command: Any) -> str:
    """Describe a command for a sentence, as in `Op(Kind='Put', Key='a')`. A summary alone has no names of fields."""
    if type(command) is not Unread or not command.fields:
        return short_repr(command)
    class_name = command.strip("<>").partition(" ")[0]
    fields = [f"{name}={short_repr(value)}" for name, value in command.fields.items()]
    return f"{class_name}({', '.join(fields)})"


def summarize(command: Any) -> Any:
    """Return a command that cannot change as it is, and any other command as Unread."""
    if type(command) in _PLAIN or type(command) is Unread:
        return command
    fields = dict(itertools.islice(_fields(command), MAX_FIELDS))
    text = " ".join([type(command).__name__, *(str(value)[:MAX_SHOWN] for value in fields.values())])
    return Unread(f"<{text}>", {name: value for name, value in fields.items() if len(str(value)) <= MAX_LENGTH})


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
    if type(command) in (dict, frozendict):
        return {name: value for name, value in command.copy().items() if type(name) is str}
    if type(command) in (list, tuple):
        return {str(position): value for position, value in enumerate(command[:MAX_FIELDS])}
    return {field.name: _stored(command, field.name) for field in labgob.sent_fields(type(command))}


def _stored(command: Any, name: str) -> Any:
    """Return the value in a command's slot or `__dict__`, or None. `getattr` could run a property or `__getattr__`."""
    slot = getattr(type(command), name, None)
    try:
        if type(slot) is MemberDescriptorType:
            return slot.__get__(command)
        return object.__getattribute__(command, "__dict__").get(name)
    except AttributeError:
        return None
