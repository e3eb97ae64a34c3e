"""The messages for values that cannot be encoded or decoded. Each names the field, as in `Entries[2].Term`."""

import dataclasses
import enum
import typing
from collections.abc import Iterator
from typing import Any, NamedTuple

from labgob.annotations import field_types, is_interface, is_named_tuple, name_of, without_none
from labgob.packing import UnknownType, encoder, pack_value, packer, registered, same
from labgob.records import is_record, sent_fields
from labgob.value_types import CONTAINERS, MAPS, ValueType, base_of

__tracebackhide__ = True  # a failure points at the line that called, not in here

PYTHON_NAMES = {"`null`": "`None`", "`object`": "a dataclass or a dict", "`array`": "a list"}
"""msgspec names the types as JSON does."""

MAX_DEPTH = 100
"""Levels of nested values that always fit on Python's stack. Counting would slow down each message, so a deeper value
fails only if the stack overflows."""


class _Unencodable(NamedTuple):
    """A part of a value that cannot be encoded."""

    path: str
    part: Any
    of_field: Any  # the whole value of the innermost field around the part
    is_in_bare_list: bool = False  # whether the part is an entry in a plain `list`; `path` is then the list's
    is_in_union: bool = False  # of dataclasses


def describe_unencodable(value: Any, error: Exception) -> str:
    """Say which part of a value has raised `error` when it was encoded, and what to write instead.

    Raises a RecursionError again if the value has not caused it: the caller had nearly filled the stack.
    """
    if isinstance(error, RecursionError):
        if nesting := _describe_nesting([("$", value)]):
            return f"labgob: cannot encode {name_of(type(value))}: {nesting}"
        raise error
    path, part, of_field, is_in_bare_list, is_in_union = _find_unencodable(value, "$", None, value)
    remedy = "" if dataclasses.is_dataclass(part) else ": use a dataclass, or lists and plain values"
    problem = f"holds {name_of(type(part))}, which no message can carry{remedy} ({error})"
    if isinstance(error, UnknownType):
        problem = f"has the type `{name_of(error.hint)}`, which labgob does not know"
        kind: Any = type(part)
        if issubclass(container := base_of(kind), CONTAINERS):
            problem += f": write `{container.__name__}` in place of `{getattr(error.hint, '__name__', error.hint)}`"
    elif isinstance(part, sentinel):
        problem = f"holds the sentinel {part.__name__}, which no message can carry: use None or a string"
    elif isinstance(error, OverflowError):
        problem = "holds an int of more than 64 bits: use a smaller one, or give the field the type `Any`"
    elif is_in_union:
        problem = f"holds {name_of(type(part))}, which a union of dataclasses cannot carry: give it a field of its own"
    elif is_in_bare_list:
        advice = ValueType(of_field).advice
        remedy = f"write `{advice}`, not `list`" if advice else "give all elements one class, and name it in the type"
        problem = f"contains {name_of(type(part))}: {remedy}"
    elif part is of_field and is_named_tuple(type(part)) and isinstance(error, TypeError):
        name = type(part).__name__  # such as a command, whose field in the Raft must keep the type Any
        problem = f"holds the NamedTuple {name}: make it a dataclass, and call labgob.Register({name})"
    elif isinstance(part, (enum.Enum, *CONTAINERS)) and isinstance(error, TypeError):
        advice = type(part).__name__ if isinstance(of_field, enum.Enum) else ValueType(of_field).advice
        problem = f"holds {name_of(type(part))}, which its field's type must name"
        if advice:
            problem += f": write `{advice}` there"
    return f"labgob: cannot encode {name_of(type(value))}: {_in_words(path)} {problem}"


def describe_undecodable(T: Any, error: Exception, path: str = "$") -> str:
    """Complete msgspec's `error` about the field `path` of a `T`. msgspec knows only the end of the path, or none."""
    text = str(error)
    if isinstance(error, RecursionError):
        text = f"Python's stack is full: does the value nest more than {MAX_DEPTH} deep?"
    if "`InitVar`" in text:
        text += ": pass this value to a function that creates the message"
    problem, _, place = text.partition(" - at `")
    for json_name, python_name in PYTHON_NAMES.items():
        problem = problem.replace(json_name, python_name)
    is_key = place.startswith("key` in `")
    whole_path = path + place.rpartition("$")[2].removesuffix("`")
    if is_key:
        problem += " for a key" if whole_path == "$" else f" for a key in {_in_words(whole_path)}"
    elif whole_path != "$":
        problem += f" for {_in_words(whole_path)}"
    return f"labgob: cannot decode {name_of(T)}: {problem}"


def _in_words(path: str) -> str:
    """Name the part of a value to which a path such as `$.Entries[2].Term` leads. `$` is the whole value."""
    if path == "$":
        return "the value"
    return f"the field {path.removeprefix('$.')}" if path.startswith("$.") else f"the item {path.removeprefix('$')}"


def _describe_nesting(chain: list[tuple[str, Any]]) -> str:
    """Describe a cycle or too deep nesting, or return "". `chain` has paths and values, outermost first."""
    path, value = chain[-1]
    for outer_path, outer in chain[:-1]:
        if outer is value:
            return f"{_in_words(outer_path)} contains itself, as {_in_words(path)}: remove this reference"
    if len(chain) > MAX_DEPTH:
        kinds = [type(part) for _, part in chain]
        start = next((where for i, (where, part) in enumerate(chain) if type(part) in kinds[:i]), "$")
        return f"{_in_words(start)} nests values more than {MAX_DEPTH} deep: use a flat list or dict"
    found = (_describe_nesting([*chain, (path + step, part)]) for step, part in _parts_of(value))
    return next(filter(None, found), "")


def _parts_of(value: Any) -> Iterator[tuple[str, Any]]:
    """The fields or items of a value that are sent, each with its step in a path."""
    kind: Any = type(value)
    if is_record(kind):
        yield from ((f".{field.name}", getattr(value, field.name, None)) for field in sent_fields(kind))
    elif isinstance(value, MAPS):
        yield from ((f"[{key!r}]", part) for key, part in value.items())
    elif isinstance(value, CONTAINERS):
        yield from ((f"[{i}]", part) for i, part in enumerate(value))


def _find_unencodable(value: Any, path: str, hint: Any, of_field: Any) -> _Unencodable:
    """Find the first part of a value that cannot be encoded. `hint` is the annotation of `value`, or None."""
    is_union = is_interface(hint)
    hint = Any if is_union else without_none(hint)
    arguments = [argument for argument in typing.get_args(hint) if argument is not ...]
    of_element = None if hint is None else (arguments or [Any])[-1]
    parts: list[tuple[str, Any, Any]] = []
    kind: Any = type(value)
    if hint is Any and not dataclasses.is_dataclass(kind) and kind not in (list, tuple, set, *MAPS):
        return _Unencodable(path, value, of_field, is_in_union=is_union)
    if is_record(kind):
        for field in sent_fields(kind):
            parts.append((f"{path}.{field.name}", getattr(value, field.name), field_types(kind).get(field.name, Any)))
    elif isinstance(value, MAPS):
        parts = [(f"{path}[{key!r}]", part, of_element) for key, part in value.items()]
    elif isinstance(value, (list, tuple, set)):
        parts = [(f"{path}[{i}]", part, of_element) for i, part in enumerate(value)]
    for where, part, of_part in parts:
        try:
            pack = pack_value if of_part is None else packer(of_part) or same
            encoder.encode(pack(part))
        except TypeError, ValueError, OverflowError:
            if hint is list and is_record(type(part)) and type(part) not in registered.values():
                return _Unencodable(path, part, of_field, is_in_bare_list=True)
            return _find_unencodable(part, where, of_part, part if is_record(kind) else of_field)
        except RecursionError:
            return _Unencodable(where, part, of_field)
    return _Unencodable(path, value, of_field)
