"""File names: the facts in names from Moodle's and Canvas's exports, and names for the results of submissions."""

import contextlib
import functools
import itertools
import os
import re
import unicodedata
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from labgrade.platforms import PLATFORMS
from labgrade.platforms.common import ExportName, HandedInFile
from labrun.installation.description import Piece
from labrun.installation.labs import DEFAULT_LAB

RESERVED = re.compile(r"(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³])(\..*)?", re.IGNORECASE)  # by Windows
GENERAL = {"solution", "submission", "main", "lab", *(Path(file).stem for file in DEFAULT_LAB.subject.usual_files)}
"""The names of files that name nobody in any lab."""

ReadName = Callable[[str], ExportName]
"""Chooses one reading of a file's name. labgrade.students.readings does this with the class list."""


@functools.cache
def readings(text: str) -> tuple[ExportName, ...]:
    """Each way to read a file's name as the name of an exported file."""
    found = [name for platform in PLATFORMS for name in platform.readings(unicodedata.normalize("NFC", text))]
    return tuple(name._replace(student=name.student.encode(errors="backslashreplace").decode()) for name in found)


def plain_name(text: str) -> ExportName:
    """Read a file's name as the student's own."""
    return ExportName.plain(unicodedata.normalize("NFC", text))


def parse_name(text: str) -> ExportName:
    """The most usual reading of a file's name."""
    return next((name for name in readings(text) if not name.is_unusual), None) or plain_name(text)


def safe_name(text: str) -> str:
    """A name for a folder that people recognize, and that every system, shell and spreadsheet accepts."""
    text = unicodedata.normalize("NFC", text)  # macOS writes an umlaut as two characters
    text = "".join(c if c.isalnum() or c in "._-" else "_" for c in text)[:80]
    text = text.encode()[:200].decode(errors="ignore")  # Linux allows 255 bytes, a suffix included
    text = text.lstrip("-.").rstrip(".") or "submission"
    return f"_{text}" if RESERVED.fullmatch(text) else text


def without_suffix(file: str) -> str:
    """`mine` for `mine.py` and `mine.tar.gz`."""
    return re.sub(r"(\.tar)?\.\w+$", "", file)


@functools.cache
def general_names(piece: Piece) -> set[str]:
    """The names of files that any student may use for a piece, in lower case and without suffixes."""
    return GENERAL | {Path(file).stem.lower() for file in piece.usual_files}


def names_a_person(stem: str, piece: Piece) -> bool:
    """Whether a file's name without its suffix may tell whose it is."""
    return len(stem) > 1 and stem.lower() not in general_names(piece)


def group_files(paths: Sequence[Path], read: ReadName) -> list[list[HandedInFile]]:
    """The files of each submission, the newest last.

    The files that one download from Moodle or Canvas has of a student are one submission, including those that lie
    beside the given files and were not named.
    """
    given = set(paths)
    found: dict[tuple[Path, object], set[Path]] = {}  # by the download's folder and the student
    for path in paths:
        found.setdefault((path.parent, read(path.name).who or path), set()).add(path)
    for folder in {path.parent for path in paths if read(path.name).who}:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError, PermissionError):
            for file in os.listdir(folder):
                found.get((folder, read(file).who), set()).add(folder / file)
    grouped = []
    for of_student in found.values():
        files = [HandedInFile(path, read(path.name)) for path in of_student]
        uploads = {(name.upload, name.file) for _, name in files if name.upload}
        if len(dict(uploads)) < len(uploads):
            # Canvas numbers each file, so these only look like names from Canvas
            grouped += [[HandedInFile(path, plain_name(path.name))] for path in sorted(of_student & given)]
        else:
            grouped.append(sorted(files, key=_order_of_arrival))
    return grouped


def _order_of_arrival(file: HandedInFile) -> tuple[bool, int, bool, Path]:
    """A key that sorts a student's newest file last. After an extension, Canvas exports a file again without LATE."""
    return not file.name.text, file.name.upload, not file.name.late, file.path


def result_names(newest: Sequence[HandedInFile], reserved: Iterable[str]) -> list[str]:
    """A unique name for each submission's results: the student's or the file's, if no other submission has it.

    Otherwise the folder's name comes before it, and if need be a number after it. `newest` has a file of each.
    """
    short = []
    for path, name in newest:
        student = "_".join(filter(None, (name.student, name.id)))
        file = name.file if path.is_dir() else without_suffix(name.file)
        short.append(safe_name(student or file or name.file))
    counts = Counter(name.casefold() for name in short)
    used = {name.casefold() for name in reserved}
    result = []
    for own, (path, _) in zip(short, newest, strict=True):
        longer = safe_name(f"{path.parent.name}-{own}")
        plain = [own, longer] if counts[own.casefold()] == 1 else [longer]
        numbered = (f"{longer}-{number}" for number in itertools.count(2))
        result.append(next(name for name in itertools.chain(plain, numbered) if name.casefold() not in used))
        used.add(result[-1].casefold())
    return result
