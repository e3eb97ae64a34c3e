"""The four bytes before each value in a file: its length, and a checksum of its type.

The encoded form of a dataclass or an Enum does not tell its class. With the checksum, LabDecoder notices that a bare
`dict` has given something else. The checksum uses spare bits, because the lab's tests limit the size of saved state.
"""

import dataclasses
import zlib
from typing import Any

from labgob.annotations import arms_of, is_interface, kind_of
from labgob.value_types import Description

_LENGTH_BITS = 20  # a longer value has no checksum
_HAS_CHECKSUM = 1 << 11  # the highest of the other bits

written_types: dict[int, dict[str, str]] = {}
"""By checksum: the annotations of the values that this process has written, with their advice. For messages only."""


def written_type(of_type: int) -> Description | None:
    """Return the type with this checksum, or None if this process has written no such type, or several."""
    candidates = list(written_types.get(of_type, {}).items())
    return Description(*candidates[0]) if len(candidates) == 1 else None


def checksum(annotation: str) -> int:
    return _HAS_CHECKSUM | zlib.crc32(annotation.encode()) % _HAS_CHECKSUM


def alternative_with(of_type: int, target: Any) -> Any:
    """Return the one dataclass of a union that has this checksum, or else `target`. A value on its own has no name."""
    arms = arms_of(target) if of_type and is_interface(target) else []
    matching = [
        arm for arm in arms if dataclasses.is_dataclass(kind_of(arm)) and checksum(kind_of(arm).__name__) == of_type
    ]
    return matching[0] if len(matching) == 1 else target


def write_header(length: int, lost_type: Description | None) -> bytes:
    """Return the header of a value. `lost_type` is None if the data tells the value's type."""
    of_type = 0
    if lost_type and length < 1 << _LENGTH_BITS:
        of_type = checksum(lost_type.annotation)
        written_types.setdefault(of_type, {})[lost_type.annotation] = lost_type.advice
    return (of_type << _LENGTH_BITS | length).to_bytes(4, "big")


def read_header(header: bytes) -> tuple[int, int]:
    """Return the length, and the checksum or 0."""
    number = int.from_bytes(header, "big")
    of_type, length = divmod(number, 1 << _LENGTH_BITS)
    return (length, of_type) if of_type & _HAS_CHECKSUM else (number, 0)
