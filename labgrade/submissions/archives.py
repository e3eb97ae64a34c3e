"""Unpack zip and tar archives into a copy, and refuse damaged, encrypted and endless archives."""

import bz2
import contextlib
import functools
import gzip
import itertools
import lzma
import re
import stat
import tarfile
import unicodedata
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import IO, Any, Literal, NamedTuple, cast

from labgrade.submissions.safe_copy import (
    ARCHIVE,
    IMPOSSIBLE_NAME,
    MEGABYTE,
    PIECE,
    SLACK,
    SPECIAL,
    Reader,
    Refused,
    SubmissionCopy,
    is_ignored,
)
from labrun.run.isolated.protocol.machine_errors import is_machine_error
from labrun.solution.in_folder import PARTS_OF_ENVIRONMENT, SIGNS_OF_ENVIRONMENT
from labwatch.wording import one_line

Kind = Literal["zip", "tar", ""]
"""The kind of an archive. A tar may be compressed. "" means that a file is no archive."""

Decompress = Callable[[IO[bytes]], Reader]
MAGIC: dict[bytes, Decompress] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ\0": lzma.open,
    b"]\0\0": lzma.open,
}
"""How to decompress a file, by its first bytes."""

DAMAGE: tuple[type[Exception], ...] = (
    OSError,
    zipfile.BadZipFile,
    tarfile.TarError,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    ValueError,
)
with contextlib.suppress(ImportError):  # Python may be built without it
    from compression import zstd

    MAGIC[b"\x28\xb5\x2f\xfd"] = zstd.open
    DAMAGE += (zstd.ZstdError,)

BYTES_PER_ENTRY = 200  # in a zip's directory, with the entry's name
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
    if _is_plain_tar(head) or any(map(head.startswith, MAGIC)):
        return "tar"
    return kind_by_name(name)


def kind_by_name(name: str) -> Kind:
    suffix = name.lower().rpartition(".")[2]
    if suffix == "zip":
        return "zip"
    return "tar" if ARCHIVE.search(name) or suffix in ("gz", "bz2", "xz") else ""


def names_in_zip(path: Path) -> list[str]:
    """The paths of a zip's members; none if it is no zip or damaged."""
    try:
        with open(path, "rb") as file, _open_zip(file, 100_000) as whole:
            return [_name_of(info) for info in whole.infolist()]
    except OSError, ValueError, NotImplementedError, zipfile.BadZipFile, _TooManyEntries:
        return []


class _TooManyEntries(Exception):
    pass


class _Member(NamedTuple):
    path: str
    size: int
    is_folder: bool
    open: Callable[[], IO[bytes]] | None  # None for a link or a special file
    original: str = ""  # of a hard link: the path of an earlier member


def list_members(copy: SubmissionCopy, file: IO[bytes], kind: Kind) -> list[str]:
    """Return the paths in an archive. Raises Refused."""
    most = SLACK * copy.limits.entries
    with _refusing_errors(copy):
        paths = [member.path for member in itertools.islice(_members(copy, file, kind), most + 1)]
        if len(paths) > most:
            raise _TooManyEntries
    return paths


def unpack(copy: SubmissionCopy, file: IO[bytes], kind: Kind, paths: Sequence[str], below: str, origin: Path) -> None:
    """Add an archive's files to a copy, without environments. Raises Refused.

    `paths` come from `list_members`. `below` is the folder for the files: empty, or with a slash at its end.
    """
    signs = map(_SIGN_OF_ENVIRONMENT.search, paths)
    environments = {sign.string[: sign.start()] for sign in signs if sign}
    with _refusing_errors(copy):
        for member in _members(copy, file, kind):
            if any(member.path[: part.start()] in environments for part in _PART_OF_ENVIRONMENT.finditer(member.path)):
                continue
            parts = _safe_parts(member.path)
            if parts and not any(map(is_ignored, parts)):
                _add_member(copy, _resolve_link(copy, member, below), below + "/".join(parts), origin)


def _resolve_link(copy: SubmissionCopy, member: _Member, below: str) -> _Member:
    """Turn a hard link to a file of the copy into an ordinary member, as it is in a folder."""
    original = below + "/".join(_safe_parts(member.original))
    if original not in copy.files:
        return member
    path = copy.root / original
    return member._replace(size=path.stat().st_size, open=lambda: path.open("rb"))


def _safe_parts(path: str) -> list[str]:
    """Split a member's path. Like zipfile, drop the parts that would lead out of the copy: "/", "C:" and ".."."""
    path = re.sub(r"^[A-Za-z]:/|\0", "", unicodedata.normalize("NFC", path))
    return [part for part in path.split("/") if part not in ("", ".", "..")]


def _add_member(copy: SubmissionCopy, member: _Member, name: str, origin: Path) -> None:
    copy.count_entry(name.count("/") + 1)
    if member.is_folder:
        try:
            copy.make_folders(name)
        except OSError as e:
            if e.errno not in IMPOSSIBLE_NAME:  # otherwise the copy skips each file in it
                raise
    elif member.open is None:
        copy.skip(name, SPECIAL)
    else:
        with member.open() as content:
            copy.store(name, content, member.size, origin)


@contextlib.contextmanager
def _refusing_errors(copy: SubmissionCopy) -> Iterator[None]:
    try:
        yield
    except _TooManyEntries:
        raise Refused(f"{copy.label} holds more than {SLACK * copy.limits.entries:,} entries: {copy.advice}") from None
    except DAMAGE as e:
        if is_machine_error(e):
            raise
        why = one_line((isinstance(e, OSError) and e.strerror) or str(e))
        raise Refused(f"{copy.label} cannot be unpacked ({why}): pack it again, and hand it in") from None
    except NotImplementedError as e:
        raise Refused(f"{copy.label} is packed in an unusual way ({one_line(str(e))}): use ordinary zip") from None


def _members(copy: SubmissionCopy, file: IO[bytes], kind: Kind) -> Iterator[_Member]:
    file.seek(0)
    return _members_of_zip(copy, file) if kind == "zip" else _members_of_tar(copy, file)


def _members_of_zip(copy: SubmissionCopy, file: IO[bytes]) -> Iterator[_Member]:
    with _open_zip(file, SLACK * copy.limits.entries) as whole:
        for info in whole.infolist():
            mode = info.external_attr >> 16 if info.create_system == 3 else 0  # 3: made on Unix
            path = _name_of(info)
            if info.flag_bits & 1:
                raise Refused(f"{copy.label} is encrypted, at {one_line(path)}: pack it without a password")
            opener = functools.partial(whole.open, info) if stat.S_IFMT(mode) in (0, stat.S_IFREG) else None
            yield _Member(path, info.file_size, path.endswith("/") or stat.S_ISDIR(mode), opener)


def _open_zip(file: IO[bytes], max_entries: int) -> zipfile.ZipFile:
    """Open a zip. Names without the flag for UTF-8 are in UTF-8 or in the code page of a Windows console."""
    guarded = cast(IO[bytes], _ShortReads(file, max_entries * BYTES_PER_ENTRY))
    try:
        return zipfile.ZipFile(guarded, metadata_encoding="utf-8")
    except UnicodeDecodeError:
        return zipfile.ZipFile(guarded, metadata_encoding="cp850")


class _ShortReads:
    """A file that refuses a huge read. zipfile reads a zip's whole directory at once, and keeps it in memory."""

    def __init__(self, file: IO[bytes], max_bytes: int) -> None:
        self._file = file
        self._max_bytes = max_bytes

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)

    def read(self, size: int = -1, /) -> bytes:
        if size > self._max_bytes:
            raise _TooManyEntries
        return self._file.read(size)


def _name_of(info: zipfile.ZipInfo) -> str:
    return info.filename.replace("\\", "/")  # some programs on Windows write backslashes


def _members_of_tar(copy: SubmissionCopy, file: IO[bytes]) -> Iterator[_Member]:
    before = copy.decompressed
    stream = _Bounded(_decompressed(file), copy)
    with tarfile.open(mode="r|", fileobj=cast(IO[bytes], stream)) as whole:
        while (info := whole.next()) is not None:
            whole.members = []  # type: ignore[attr-defined]  # tarfile would keep them all
            opener: Any = functools.partial(whole.extractfile, info) if info.isreg() else None
            yield _Member(info.name, info.size, info.isdir(), opener, info.linkname if info.islnk() else "")
    _verify_checksum(stream)
    bytes_after_members = copy.decompressed - before - whole.offset
    if 0 < bytes_after_members < tarfile.BLOCKSIZE:  # tarfile takes a part of a header for the end
        raise EOFError("unexpected end of data")


def _decompressed(file: IO[bytes]) -> Reader:
    head = file.read(tarfile.BLOCKSIZE)
    file.seek(0)
    if _is_plain_tar(head):  # it begins with a name, which may look like a sign of compression
        return file
    return next((decompress(file) for magic, decompress in MAGIC.items() if head.startswith(magic)), file)


def _is_plain_tar(head: bytes) -> bool:
    return head[257:262] == b"ustar"


def _verify_checksum(stream: Reader) -> None:
    """Read a compressed stream to its end, where it has its checksum."""
    try:
        while stream.read():
            pass
    except gzip.BadGzipFile as e:
        if not str(e).startswith("Not a gzipped file"):  # bytes after the checksum, which tarfile never reads
            raise


class _Bounded:
    """A stream that raises Refused after a number of bytes, because a few compressed bytes can unpack to terabytes."""

    def __init__(self, stream: Reader, copy: SubmissionCopy) -> None:
        self._stream = stream
        self._copy = copy

    def read(self, size: int = PIECE, /) -> bytes:
        piece = self._stream.read(min(size, PIECE))
        self._copy.decompressed += len(piece)
        limit = SLACK * self._copy.limits.size
        if self._copy.decompressed > 2 * limit:  # a tar is listed, and then unpacked
            raise Refused(f"{self._copy.label} expands to more than {limit / MEGABYTE:g} MB: {self._copy.advice}")
        return piece
