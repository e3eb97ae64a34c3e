"""The fields of messages, whatever their protocol."""

import functools
import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

import labgob
from labrpc import Request

MAX_STORED_FIELDS = 100  # of a message
_AS_JSON: dict[type, type] = {tuple: list, set: list, frozenset: list, frozendict: dict, bytes: str}


class StoredMessage:
    """The base of the classes that stand for a solution's classes when a journal is read from its file."""

    fields: ClassVar[list[labgob.Field]]


def stored_class(names: Iterable[str], zero_values: Mapping[str, Any], title: str = "StoredMessage") -> type:
    """Return a class for messages that had these fields. A field without a known zero value has the default None."""
    fields = []
    for name in itertools.islice({**zero_values, **dict.fromkeys(names)}, MAX_STORED_FIELDS):
        zero = zero_values.get(name)
        if type(zero) in (list, dict):
            fields.append(labgob.Field(name, name, factory=type(zero), zero=type(zero)))
        else:
            fields.append(labgob.Field(name, name, zero, zero=None if zero else type(zero)))
    return type(title, (StoredMessage,), {"fields": fields})


def class_of_args(request: Request) -> type:
    """Return the class of a request's args. A dict, such as a TypedDict, gets a class with its keys as fields."""
    if not sent_fields(request.args_type) and type(args := decoded(request.args, object)) is dict:
        names = [name for name in args if type(name) is str]
        return stored_class(names, {}, request.args_type.__name__) if names else request.args_type
    return request.args_type


def decoded(data: bytes, cls: type) -> Any:
    """Decode a message without its class. A dataclass becomes a dict, with the zero values that were not sent."""
    try:
        message = labgob.decode_plain(data)
    except labgob.LabgobError as e:
        return str(e)
    return unsent(cls) | message if type(message) is dict else message


@functools.lru_cache(maxsize=256)  # columns and pictures look for fields in every log entry of every message
def plainly(name: str) -> str:
    """A name without case and underscores, for comparisons."""
    return name.replace("_", "").lower()


def unsent(cls: type) -> dict[str, Any]:
    """The fields of a message that are not sent while they hold their zero value, with that value as in JSON."""
    return {field.name: _AS_JSON.get(field.zero, field.zero)() for field in sent_fields(cls) if field.zero}


def sent_fields(cls: type) -> list[labgob.Field]:
    """The fields of a message that are sent."""
    return cls.fields if issubclass(cls, StoredMessage) else labgob.sent_fields(cls)


def shown_length(values: Sequence[Any]) -> int:
    """Return the length that a list had before the journal shortened it."""
    last = values[-1] if values else None
    if type(last) is str and last.startswith("... of ") and last[7:].isdigit():
        return int(last[7:])
    return len(values)
