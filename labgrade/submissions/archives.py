"""Unpack zip and tar archives into a copy, and refuse damaged, encrypted and endless archives."""

from __future__ import annotations

import bz2
import contextlib
import functools
import gzip
import io
import itertools
import lzma
import os
import re
import stat
import struct
import tarfile
import unicodedata
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import IO, Any, Literal, NamedTuple, cast

from labgrade.submissions.safe_copy import GRADERS_OWN, PIECE, SPECIAL, Copy, Reader, Refused, is_ignored, make_folder
from labrpc.harness.wording import one_line
from labrun.solution.in_folder import PARTS_OF_ENVIRONMENT, SIGNS_OF_ENVIRONMENT

Kind = Literal["zip", "tar", ""]
"""The kind of an archive. A tar may be compressed. "" means that a file is no archive."""

Decompress = Callable[[IO[bytes]], Reader]
MAGIC: dict[bytes, Decompress] = {b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ\0": lzma.open}
"""How to decompress a file, by its first bytes."""

SLACK = 10  # how many times the limits an archive may hold, because its ignored files must be read, too
_SIGN_OF_ENVIRONMENT, _PART_OF_ENVIRONMENT = (
    re.compile(f"(?<![^/])({'|'.join(map(re.escape, names))})(?![^/])")
    for names in (SIGNS_OF_ENVIRONMENT, PARTS_OF_ENVIRONMENT)
)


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


class _Member(NamedTuple):
    path: str
    is_folder: bool
    open: Callable[[], IO[bytes]] | None  # None for a link or a special file


def list_members(copy: Copy, file: IO[bytes], kind: Kind) -> list[str]:
    """Return the paths in an archive. Raises Refused."""
    most = SLACK * copy.limits.entries
    with _refusing_errors(copy):
        paths = [member.path for member in itertools.islice(_members(copy, file, kind), most + 1)]
    if len(paths) > most:
        raise Refused(f"{copy.label} holds more than {most:,} entries: {copy.advice}")
    return paths


def unpack(copy: Copy, file: IO[bytes], kind: Kind, paths: Sequence[str] = ()) -> None:
    """Add an archive's files to a copy, without environments. `paths` come from `list_members`. Raises Refused."""
    tops = set()
    if not copy.by_old_rules:
        signs = map(_SIGN_OF_ENVIRONMENT.search, paths or list_members(copy, file, kind))
        tops = {sign.string[: sign.start()] for sign in signs if sign}
    with _refusing_errors(copy):
        for member in _members(copy, file, kind):
            if any(member.path[: part.start()] in tops for part in _PART_OF_ENVIRONMENT.finditer(member.path)):
                continue
            name = _make_place(copy, member.path)
            if name is None or member.is_folder:
                continue
            if member.open is None:
                copy.note(f"left out {one_line(name)}: {SPECIAL}")
                continue
            with member.open() as content:
                copy.store(name, content)


@contextlib.contextmanager
def _refusing_errors(copy: Copy) -> Iterator[None]:
    try:
        yield
    except (OSError, zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, ValueError) as e:
        if isinstance(e, OSError) and e.errno in GRADERS_OWN:
            raise
        name = e.filename if isinstance(e, OSError) else None  # a file that the file system refuses
        where = f" at {one_line(os.path.relpath(os.fsdecode(name), copy.root))}" if name else ""
        why = one_line((isinstance(e, OSError) and e.strerror) or str(e))
        raise Refused(f"{copy.label} cannot be unpacked{where} ({why}): pack it again, and hand it in") from None
    except NotImplementedError as e:
        raise Refused(f"{copy.label} is packed in an unusual way ({one_line(str(e))}): use ordinary zip") from None


def _members(copy: Copy, file: IO[bytes], kind: Kind) -> Iterator[_Member]:
    file.seek(0)
    return _members_of_zip(copy, file) if kind == "zip" else _members_of_tar(copy, file)


def _members_of_zip(copy: Copy, file: IO[bytes]) -> Iterator[_Member]:
    _check_directory(file, copy.label, SLACK * copy.limits.entries, copy.advice)
    with _open_zip(file) as whole:
        for info in whole.infolist():
            mode = info.external_attr >> 16 if info.create_system == 3 else 0  # 3: made on Unix
            path = _name_of(info)
            if info.flag_bits & 1:
                raise Refused(f"{copy.label} is encrypted, at {one_line(path)}: pack it without a password")
            opener = functools.partial(whole.open, info) if stat.S_IFMT(mode) in (0, stat.S_IFREG) else None
            yield _Member(path, path.endswith("/") or stat.S_ISDIR(mode), opener)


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


def _members_of_tar(copy: Copy, file: IO[bytes]) -> Iterator[_Member]:
    head = file.read(6)
    file.seek(0)
    content = next((decompress(file) for magic, decompress in MAGIC.items() if head.startswith(magic)), file)
    stream = _Bounded(content, copy)
    with tarfile.open(mode="r|", fileobj=cast(IO[bytes], stream)) as whole:
        while (info := whole.next()) is not None:
            whole.members = []  # type: ignore[attr-defined]  # tarfile would keep them all
            opener: Any = functools.partial(whole.extractfile, info) if info.isreg() else None
            yield _Member(info.name, info.isdir(), opener)
        while stream.read():  # to the end, where a compressed stream has its checksum
            pass


def _make_place(copy: Copy, name: str) -> str | None:
    """Make the folders for an archive's member. Return its path below the copy's root; None if it is ignored."""
    parts = [part for part in unicodedata.normalize("NFC", name).split("/") if part not in ("", ".")]
    if name.startswith("/") or ".." in parts or re.match(r"[A-Za-z]:", name):
        raise Refused(f"{copy.label} holds the path {one_line(name)}, which leads out of it: pack the folder again")
    if not parts or any(map(is_ignored, parts)):
        return None
    parts = [*copy.below.split("/")[:-1], *parts]
    copy.count_entry(len(parts))
    for upper in range(1, len(parts)):
        folder = copy.root.joinpath(*parts[:upper])
        if not folder.is_dir():
            make_folder(folder)
    return "/".join(parts)


class _Bounded:
    """A stream that raises Refused after a number of bytes, because a few compressed bytes can unpack to terabytes."""

    def __init__(self, stream: Reader, copy: Copy) -> None:
        self._stream = stream
        self._copy = copy

    def read(self, size: int = PIECE, /) -> bytes:
        piece = self._stream.read(min(size, PIECE))
        self._copy.decompressed += len(piece)
        if self._copy.decompressed > 2 * SLACK * self._copy.limits.size:  # a tar is listed, and then unpacked
            raise Refused(f"{self._copy.label} unpacks to far more than it is: {self._copy.advice}")
        return piece
