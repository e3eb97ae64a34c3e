"""The four bytes before each value in a file: its length, and a checksum of its type.

The encoded form of a dataclass or an Enum does not tell its class. With the checksum, LabDecoder notices that a bare
`dict` has given something else. The checksum uses spare bits, because the lab's tests limit the size of saved state.
"""

from __future__ import annotations

import zlib

_LENGTH_BITS = 20  # a longer value has no checksum
_HAS_CHECKSUM = 1 << 11  # the highest of the other bits

written_types: dict[int, str] = {}
"""The annotations of the values that this process has written, by their checksums. Only messages use them."""


def checksum(annotation: str) -> int:
    return _HAS_CHECKSUM | zlib.crc32(annotation.encode()) % _HAS_CHECKSUM


def write_header(length: int, annotation: str) -> bytes:
    """Return the header of a value. `annotation` is "" if the data tells the value's type."""
    of_type = checksum(annotation) if annotation and length < 1 << _LENGTH_BITS else 0
    if of_type:
        written_types[of_type] = annotation
    return (of_type << _LENGTH_BITS | length).to_bytes(4, "big")


def read_header(header: bytes) -> tuple[int, int]:
    """Return the length, and the checksum or 0."""
    number = int.from_bytes(header, "big")
    of_type, length = divmod(number, 1 << _LENGTH_BITS)
    return (length, of_type) if of_type & _HAS_CHECKSUM else (number, 0)
