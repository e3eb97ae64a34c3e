"""Unpack zip and tar archives into a copy, and refuse damaged, encrypted and endless archives."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import re
import stat
import struct
import tarfile
import unicodedata
import zipfile
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import IO, Literal, cast

from labgrade.submissions.safe_copy import GRADERS_OWN, PIECE, SPECIAL, Copy, Reader, Refused, is_ignored, make_folder
from labrpc.harness.wording import one_line

Kind = Literal["zip", "tar", ""]
"""The kind of an archive. A tar may be compressed. "" means that a file is no archive."""

Decompress = Callable[[IO[bytes]], Reader]
MAGIC: dict[bytes, Decompress] = {b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ\0": lzma.open}
"""How to decompress a file, by its first bytes."""


def kind_of_archive(file: IO[bytes], name: str) -> Kind:
    """The kind of a file by its first bytes, or else by its name, because an archive may be damaged."""
    head = file.read(512)
    file.seek(0)
    if head[:4] in (b"PK\x03\x04", b"PK\x05\x06"):
        return "zip"
    if head[257:262] == b"ustar" or any(map(head.startswith, MAGIC)):
        return "tar"
    return kind_by_name(name)


def kind_by_name(name: str) -> Kind:
    suffix = name.lower().rpartition(".")[2]
    return "zip" if suffix == "zip" else "tar" if suffix in ("tar", "tgz", "gz", "bz2", "tbz2", "xz", "txz") else ""


def names_in_zip(path: Path) -> list[str]:
    """The paths of a zip's members; none if it is no zip or damaged."""
    try:
        with open(path, "rb") as file:
            _check_directory(file, "", 100_000)
            with _open_zip(file) as whole:
                return [_name_of(info) for info in whole.infolist()]
    except (OSError, ValueError, NotImplementedError, zipfile.BadZipFile, Refused):
        return []


def unpack(copy: Copy, file: IO[bytes], kind: Kind) -> None:
    """Add an archive's files to a copy. Raises Refused."""
    try:
        (_unzip if kind == "zip" else _untar)(copy, file)
    except (OSError, zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, ValueError) as e:
        if isinstance(e, OSError) and e.errno in GRADERS_OWN:
            raise
        name = e.filename if isinstance(e, OSError) else None  # a file that the file system refuses
        where = f" at {one_line(os.path.relpath(os.fsdecode(name), copy.root))}" if name else ""
        why = one_line((isinstance(e, OSError) and e.strerror) or str(e))
        raise Refused(f"{copy.label} cannot be unpacked{where} ({why}): pack it again, and hand it in") from None
    except NotImplementedError as e:
        raise Refused(f"{copy.label} is packed in an unusual way ({one_line(str(e))}): use ordinary zip") from None


def _unzip(copy: Copy, file: IO[bytes]) -> None:
    _check_directory(file, copy.label, copy.limits.entries, copy.advice)
    with _open_zip(file) as whole:
        for info in whole.infolist():
            mode = info.external_attr >> 16 if info.create_system == 3 else 0  # 3: made on Unix
            path = _name_of(info)
            name = _make_place(copy, path)
            if name is None or path.endswith("/") or stat.S_ISDIR(mode):
                continue
            if stat.S_IFMT(mode) not in (0, stat.S_IFREG):
                copy.note(f"left out {one_line(name)}: {SPECIAL}")
                continue
            if info.flag_bits & 1:
                raise Refused(f"{copy.label} is encrypted, at {one_line(name)}: pack it without a password")
            with whole.open(info) as content:
                copy.store(name, content)


def _open_zip(file: IO[bytes]) -> zipfile.ZipFile:
    """Open a zip. Names without the flag for UTF-8 are in UTF-8 or in the code page of a Windows console."""
    try:
        return zipfile.ZipFile(file, metadata_encoding="utf-8")
    except UnicodeDecodeError:
        return zipfile.ZipFile(file, metadata_encoding="cp850")


def _name_of(info: zipfile.ZipInfo) -> str:
    return info.filename.replace("\\", "/")  # some programs on Windows write backslashes


def _check_directory(file: IO[bytes], label: str, entries: int, advice: str = "") -> None:
    """Refuse a zip with a huge directory before zipfile reads all of it into memory."""
    end = file.seek(0, io.SEEK_END)
    file.seek(max(0, end - 65_557))  # the size of the longest end record
    tail = file.read()
    at = tail.rfind(b"PK\x05\x06")
    if at < 0 or len(tail) - at < 22:
        raise zipfile.BadZipFile("its end is missing")
    count, size = struct.unpack_from("<HL", tail, at + 10)
    if count > entries or size > entries * 200:  # bytes of an entry with its name
        raise Refused(f"{label} holds more than {entries:,} entries: {advice}")


def _untar(copy: Copy, file: IO[bytes]) -> None:
    head = file.read(6)
    file.seek(0)
    content = next((decompress(file) for magic, decompress in MAGIC.items() if head.startswith(magic)), file)
    # A compressed tar must be read to its end, with its ignored files. So it may unpack to ten times the limit
    stream = _Bounded(content, 10 * copy.limits.size, copy)
    with tarfile.open(mode="r|", fileobj=cast(IO[bytes], stream)) as whole:
        while (info := whole.next()) is not None:
            whole.members = []  # type: ignore[attr-defined]  # tarfile would keep them all
            name = _make_place(copy, info.name)
            if name is None or info.isdir():
                continue
            if not info.isreg():
                copy.note(f"left out {one_line(name)}: {SPECIAL}")
                continue
            copy.store(name, cast(IO[bytes], whole.extractfile(info)))
        while stream.read():  # to the end, where a compressed stream has its checksum
            pass


def _make_place(copy: Copy, name: str) -> str | None:
    """Make the folders for an archive's member. Return its path below the copy's root; None if it is ignored."""
    parts = [part for part in unicodedata.normalize("NFC", name).split("/") if part not in ("", ".")]
    if name.startswith("/") or ".." in parts or re.match(r"[A-Za-z]:", name):
        raise Refused(f"{copy.label} holds the path {one_line(name)}, which leads out of it: pack the folder again")
    copy.count_entry(len(parts))
    if not parts or any(map(is_ignored, parts)):
        return None
    parts = [*copy.below.split("/")[:-1], *parts]
    for upper in range(1, len(parts)):
        folder = copy.root.joinpath(*parts[:upper])
        if not folder.is_dir():
            make_folder(folder)
    return "/".join(parts)


class _Bounded:
    """A stream that raises Refused after a number of bytes, because a few compressed bytes can unpack to terabytes."""

    def __init__(self, stream: Reader, limit: int, copy: Copy) -> None:
        self._stream = stream
        self._left = limit
        self._copy = copy

    def read(self, size: int = PIECE, /) -> bytes:
        piece = self._stream.read(min(size, self._left + 1))
        self._left -= len(piece)
        if self._left < 0:
            raise Refused(f"{self._copy.label} unpacks to far more than it is: {self._copy.advice}")
        return piece
