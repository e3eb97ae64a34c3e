"""Copies of a solution's values, the paths that lead to them, and both as text.

None, bool, int, float, str and bytes stand for themselves. A list becomes a tuple, a dict a dict, and each other
container a subclass of these that differs only in its text. An object of the solution becomes an Object. Everything
else, such as a lock, is Opaque. No copy ever changes.
"""

from collections.abc import Sized
from dataclasses import dataclass
from typing import Any

# The characters of a value as text. This width and the smaller ones for keys and parts are guesses.
MAX_WIDTH = 48
MIN_STRING = 16  # the characters that a string may take however deeply it is nested; fewer would say nothing


@dataclass(frozen=True, slots=True)
class Opaque:
    """A value whose contents are not recorded, such as `<Lock>`, or one with a name, such as `Role.LEADER`."""

    text: str


@dataclass(frozen=True, slots=True)
class Object:
    """An object of one of the solution's classes."""

    cls: str
    fields: dict[str, Value]


class Tuple(tuple[Any, ...]):
    __slots__ = ()


class Deque(tuple[Any, ...]):
    __slots__ = ()


class FrozenDict(dict[Any, Any]): ...


class Members(dict[Any, Any]):
    """A set: a dict from each member to PRESENT."""


class FrozenMembers(Members): ...


CLASS_NAMES: dict[type, str] = {Tuple: "tuple", Deque: "deque", FrozenDict: "frozendict", FrozenMembers: "frozenset"}
"""The containers whose square or curly brackets would not tell their class."""


@dataclass(frozen=True, slots=True)
class Key:
    """A step in a path: the index in a list, the key in a dict, or the member of a set."""

    value: Any


type Value = bool | int | float | str | bytes | Opaque | Object | tuple[Value, ...] | dict[Any, Value] | None
type Path = tuple[str | Key, ...]
"""The steps from a server to a value. Strings are attributes: `("log", Key(3), "Term")` is `log[3].Term`."""

ABSENT = Opaque("absent")  # the value of an attribute, key or member that does not exist
PRESENT = Opaque("present")


def parts_of(value: Value, start: int = 0) -> dict[str | Key, Value]:
    """Return the attributes or items of a value. The items of a list count from `start`."""
    if isinstance(value, Object):
        return dict(value.fields.items())
    if isinstance(value, tuple):
        return {Key(index): part for index, part in enumerate(value, start)}
    return {Key(key): part for key, part in value.items()} if isinstance(value, dict) else {}


def values_at(value: Value, attributes: tuple[str, ...]) -> Value:
    """Follow attributes from a value. Behind a list or dict, the result has the attribute of each of its items."""
    if not attributes:
        return value
    if isinstance(value, Object):
        return values_at(value.fields.get(attributes[0], ABSENT), attributes[1:])
    if isinstance(value, tuple):
        return tuple(values_at(item, attributes) for item in value)
    return {key: values_at(item, attributes) for key, item in value.items()} if isinstance(value, dict) else ABSENT


def path_text(path: Path) -> str:
    steps = (f"[{value_text(step.value, 24)}]" if isinstance(step, Key) else f".{step}" for step in path)
    return "".join(steps).removeprefix(".")


def value_text(value: Value, width: int = MAX_WIDTH) -> str:
    """Write a value much as Python does, in about `width` characters. A long list shows its length and its end."""
    match value:
        case Opaque(text):
            return text
        case float():
            return f"{value:.3f}"
        case bytes():
            return f"{len(value)} bytes"
        case str() if len(value) > max(width, MIN_STRING):
            width = max(width, MIN_STRING)
            return f"{value[: width // 3]!r}...{value[-(width // 2) :]!r}"
        case int() if value.bit_length() > 64:
            return f"an int of {value.bit_length()} bits"
        case Object(cls, fields):
            parts = [f"{name}={value_text(part, width // 2)}" for name, part in fields.items()]
            return f"{cls}({', '.join(_fitting(parts, width, '...'))})"
        case tuple():
            last = [value_text(part, width - 16) for part in value[: -width - 1 : -1]] if width > 16 else ["..."]
            shown = _fitting(last, width, "...")[::-1] if value else []
            text = f"[{', '.join(shown)}]"
            if isinstance(value, Tuple):
                text = f"({shown[0]},)" if len(value) == 1 else f"({', '.join(shown)})"
            return _container_text(value, text, is_cut="..." in shown)
        case dict():
            pairs = [(value_text(key, width // 2), part) for key, part in list(value.items())[:width]]
            parts = [key if part is PRESENT else f"{key}: {value_text(part, width // 2)}" for key, part in pairs]
            shown = _fitting(parts, width, "...")
            text = "set()" if type(value) is Members and not value else f"{{{', '.join(shown)}}}"
            return _container_text(value, text, is_cut="..." in shown)
    return repr(value)


def _container_text(value: Sized, items: str, *, is_cut: bool) -> str:
    needs_name = type(value) in CLASS_NAMES and type(value) is not Tuple
    text = f"{CLASS_NAMES[type(value)]}({items})" if needs_name else items
    return f"{text} ({len(value)} items)" if is_cut else text


def _fitting(parts: list[str], width: int, rest: str) -> list[str]:
    """Return the first part and those after it that fit into `width`, and then `rest` if some are left out."""
    used = 0
    for n, part in enumerate(parts):
        used += len(part) + 2
        if n and used > width:
            return [*parts[:n], rest]
    return parts
