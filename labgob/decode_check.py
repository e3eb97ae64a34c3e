"""Warn if LabDecoder returns something else than the value that was encoded."""

import dataclasses
import re
from collections import Counter
from typing import Any

from labgob.annotations import name_of
from labgob.errors import warn_of_change
from labgob.headers import checksum, written_type
from labgob.records import record_in
from labgob.unpacking import decode_plain
from labgob.value_types import CONTAINERS, MAPS, SCALARS, ValueType, is_bare

__tracebackhide__ = True  # a failure points at the line that called, not in here

_PLAIN_NAMES = {"Any", "None", *(cls.__name__ for cls in (*SCALARS, *CONTAINERS))}


def check_decoded(value: Any, target: Any, data: bytes, of_type: int) -> None:
    """Check the result of decoding `data` as the type `target`. `of_type` is the checksum in its header, or 0."""
    if not of_type and record_in(target) is None:
        return
    decoded = ValueType(value)
    if checksum(decoded.annotation) == of_type:
        return
    call = f"Decode({name_of(target)})"
    is_plain = not decoded.classes.difference(SCALARS, CONTAINERS)
    if not is_plain and (cls := _find_unrelated(value, decode_plain(data))):
        warn_of_change(
            f"{call} drops the data, because {cls.__name__} has none of the encoded fields: "
            "decode the values in the order and with the types in which they were encoded"
        )
    elif of_type and (is_bare(target) or _has_lost_a_class(decoded, of_type, is_likely=is_plain)):
        warn_of_change(f"{call} returns `{decoded.annotation}`, but another type was encoded: {_remedy(of_type)}")


def _has_lost_a_class(decoded: ValueType, of_type: int, *, is_likely: bool) -> bool:
    """Whether the encoded value had a class that the decoded one lacks. An int may become a float, and stay equal.

    Another process knows only that the types differ. `is_likely` is the answer for that case.
    """
    written = written_type(of_type)
    if written is None:
        return is_likely
    lost = Counter(re.findall(r"\w+", written.annotation)) - Counter(re.findall(r"\w+", decoded.annotation))
    return not _PLAIN_NAMES.issuperset(lost)


def _remedy(of_type: int) -> str:
    written = written_type(of_type)
    if written and written.advice:
        return f"write `d.Decode({written.advice})`"
    if written:
        return f"no type decodes `{written.annotation}`, so encode parts of different types one by one"
    return "pass the type that was encoded; parts of different types must be encoded one by one"


def _find_unrelated(value: Any, sent: Any) -> type | None:
    """Return a dataclass in a value that has none of the fields that were sent for it. Go's decoder refuses that."""
    if isinstance(sent, dict) and dataclasses.is_dataclass(value):
        is_unrelated = sent and sent.keys().isdisjoint(value.__dataclass_fields__)
        return type(value) if is_unrelated else None
    if isinstance(sent, dict) and isinstance(value, MAPS):
        return _find_unrelated(list(value.values()), list(sent.values()))
    if isinstance(sent, (list, tuple)) and isinstance(value, (list, tuple)):
        return next(filter(None, map(_find_unrelated, value, sent)), None)
    return None
