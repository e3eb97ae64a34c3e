"""Reuse the encoded elements of long lists. A Raft saves its whole log at each change, and sends parts of it again.

A list is packed in blocks. For each block, the cache holds the elements, their encoded form and their `Fingerprint`.
The encoded form is reused only if the list has the same elements again and the fingerprint proves them unchanged.

The cache has no lock, which would be a scheduling point in virtual time. It needs none, because a stored block never
changes, and because threads that disturb each other's counts or keys only cause a block to be encoded again.
"""

import operator
from collections.abc import Callable
from typing import Any, Literal

import msgspec

from labgob.fingerprint import Fingerprint, Unsuitable

__tracebackhide__ = True  # a failure points at the line that called, not in here

BLOCK_LENGTHS = (256, 16)  # long blocks need few look-ups, and short ones leave a short rest
MAX_CACHE_BYTES = 64 << 20
_BYTES_PER_KEY = 200  # estimates of the memory that the cache keeps alive, in addition to the data
_BYTES_PER_OBJECT = 400

ListPacker = Callable[[list[Any]], list[Any]]
"""A function that packs each element of a list. The result for an element does not depend on the other elements."""

Key = tuple[ListPacker, int, int]
"""A block's packer, its length and the id of its last element. The logs of all servers may share their first one."""


class _Block:
    """Elements of a list, with their encoded form and their state at that time."""

    def __init__(self, elements: list[Any], data: bytes, fingerprint: Fingerprint) -> None:
        self.elements, self.data, self.fingerprint = elements, data, fingerprint

    def matches(self, elements: list[Any]) -> bool:
        return all(map(operator.is_, elements, self.elements)) and self.fingerprint.is_current()

    def estimate_bytes(self) -> int:
        """The data counts twice: it is in the elements and in their encoded form."""
        return 2 * len(self.data) + _BYTES_PER_OBJECT * self.fingerprint.count_objects()


def _list_header(length: int) -> bytes:
    """Return the bytes with which msgpack begins a list."""
    if length < 16:
        return bytes([0x90 + length])
    return b"\xdc" + length.to_bytes(2, "big") if length < 1 << 16 else b"\xdd" + length.to_bytes(4, "big")


def _encode_elements(pack: ListPacker, elements: list[Any]) -> bytes:
    return msgspec.msgpack.encode(pack(elements))[len(_list_header(len(elements))) :]


def _record_block(pack: ListPacker, elements: list[Any]) -> _Block | None:
    """Encode elements for reuse. Return None if they could change unnoticed, or cannot be encoded."""
    fingerprint = Fingerprint()
    try:
        data = _encode_elements(pack, fingerprint.add(elements))
    except Unsuitable, AttributeError, KeyError, TypeError, ValueError, OverflowError, RuntimeError:
        return None  # the caller packs the elements, so the error is the same as for a short list
    return _Block(elements, data, fingerprint)


class BlockCache:
    """The encoded blocks of long lists. It forgets all of them when it has grown to `MAX_CACHE_BYTES`."""

    def __init__(self) -> None:
        self._blocks: dict[Key, _Block | Literal["seen", "unsuitable"]] = {}
        self._bytes = 0

    def clear(self) -> None:
        self._blocks, self._bytes = {}, 0

    def pack(self, pack: ListPacker, values: list[Any]) -> list[Any] | msgspec.Raw:
        """Return what msgspec encodes to the same bytes as `pack(values)`."""
        if len(values) < BLOCK_LENGTHS[-1]:
            return pack(values)
        if self._bytes > MAX_CACHE_BYTES:
            self.clear()
        encoded, start = [], 0
        for length in BLOCK_LENGTHS:
            while len(elements := values[start : start + length]) == length:
                block = self._find_or_record(pack, elements)
                encoded.append(block.data if block else _encode_elements(pack, elements))
                start += length
        return msgspec.Raw(b"".join([_list_header(start + len(elements)), *encoded, _encode_elements(pack, elements)]))

    def _find_or_record(self, pack: ListPacker, elements: list[Any]) -> _Block | None:
        """Return the block for these elements, or None if the caller must pack them.

        Many blocks are never seen again, or change each time. So a block is recorded only when it comes a second time.
        """
        blocks, key = self._blocks, (pack, len(elements), id(elements[-1]))
        known = blocks.get(key)
        if isinstance(known, _Block) and known.matches(elements):
            return known
        if known == "seen":
            block = _record_block(pack, elements)
            blocks[key] = block or "unsuitable"
            self._bytes += block.estimate_bytes() if block else 0
            return block
        if known != "unsuitable":
            blocks[key] = "seen"
            self._bytes += _BYTES_PER_KEY
        return None
