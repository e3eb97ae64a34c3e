"""File names: the facts in names from Moodle's and Canvas's exports, and names for the results of submissions."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

RESERVED = re.compile(r"(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³])(\..*)?", re.IGNORECASE)  # by Windows
GENERAL = {"raft", "myraft", "solution", "submission", "main", "lab"}  # names of files that name nobody

# "Jane Doe_1234567_assignsubmission_file_raft.py"; a student's folder has nothing after "file" or "file_".
# The first number counts, because everything after it is the student's own choice. In a group assignment the name and
# the number are the group's, and "Default group" has no number.
MOODLE = re.compile(
    r"(?P<student>[^.].*?)(?:_(?P<id>\d+))?_assignsubmission_(?:file|(?P<text>onlinetext))(?:_(?P<file>.*))?", re.DOTALL
)
# "doejane_LATE_12345_67890_raft.zip": the student (or a group, such as "team_12"), whether it is late, the user's ID,
# the attachment's ID, and the student's name for the file. Each upload has a new attachment ID, of at least four
# digits. This tells Canvas's names from names such as "lab_2024_12_ann.py".
CANVAS = re.compile(
    r"(?P<student>[^\s.]+?)(?P<late>_LATE)?_(?P<id>[1-9]\d*)_(?P<upload>[1-9]\d{3,})_(?P<file>.+)", re.DOTALL
)
# "LATE_anon_Ab3xY_67890_raft.zip", if the assignment is graded anonymously.
CANVAS_ANONYMOUS = re.compile(
    r"(?P<late>LATE_)?(?P<id>anon_[A-Za-z0-9]{5})_(?P<upload>[1-9]\d{3,})_(?P<file>.+)", re.DOTALL
)


class ExportName(NamedTuple):
    """The facts in the name of an exported file. Any other name is the file's own, and says nothing else."""

    student: str
    id: str  # digits, "anon_Ab3xY" from an anonymous assignment in Canvas, or "" for Moodle's default group
    late: bool
    file: str  # the student's own name for it
    platform: str = ""  # "moodle" or "canvas"
    upload: int = 0  # Canvas's number for the file: a newer file has a greater one
    text: bool = False  # typed into Moodle's page

    @property
    def who(self) -> tuple[str, str, str] | None:
        """The student, as an export identifies them; None if the name is no exported file's."""
        return (self.platform, self.id, self.student) if self.platform else None


@functools.cache
def parse_name(text: str) -> ExportName:
    text = unicodedata.normalize("NFC", text)
    if found := MOODLE.fullmatch(text):
        number, file = found["id"] or "", found["file"] or ""
        return ExportName(found["student"], number, False, file, "moodle", text=bool(found["text"]))
    if found := CANVAS_ANONYMOUS.fullmatch(text):
        return ExportName("", found["id"], bool(found["late"]), found["file"], "canvas", int(found["upload"]))
    if (found := CANVAS.fullmatch(text)) and re.search(r"[^\W\d_]", found["student"]):
        late, upload = bool(found["late"]), int(found["upload"])
        return ExportName(found["student"], found["id"], late, found["file"], "canvas", upload)
    return ExportName("", "", False, text)


def own_name(path: Path) -> str:
    """The student's name for a file. Canvas renames a student's second raft.py to raft-1.py, which this undoes."""
    name = parse_name(path.name)
    return re.sub(r"-\d+(?=(\.\w+)*$)", "", name.file) if name.platform == "canvas" else name.file


def safe_name(text: str) -> str:
    """A name for a folder that people recognize, and that every system, shell and spreadsheet accepts."""
    text = unicodedata.normalize("NFC", text)  # macOS writes an umlaut as two characters
    text = "".join(c if c.isalnum() or c in "._-" else "_" for c in text)[:80]
    text = text.encode()[:200].decode(errors="ignore")  # Linux allows 255 bytes, a suffix included
    text = text.lstrip("-.").rstrip(".") or "submission"
    return f"_{text}" if RESERVED.fullmatch(text) else text


def without_suffix(file: str) -> str:
    """`raft` for `raft.py` and `raft.tar.gz`."""
    return re.sub(r"(\.tar)?\.\w+$", "", file)


def names_a_person(stem: str) -> bool:
    """Whether a file's name without its suffix may tell whose it is. `raft` does not."""
    return len(stem) > 1 and stem.lower() not in GENERAL


def group_files(paths: Sequence[Path]) -> list[tuple[ExportName, list[Path]]]:
    """The files of each submission, the newest last, with the facts in its name.

    The files that Moodle or Canvas exported for one student are one submission, including those that lie beside the
    given files and were not named.
    """
    given = set(paths)
    found: dict[object, set[Path]] = {}
    folders = set()
    for path in paths:
        who = parse_name(path.name).who
        found.setdefault(who or path, set()).add(path)
        if who:
            folders.add(path.parent)
    for folder in folders:
        with contextlib.suppress(OSError):
            for file in os.listdir(folder):
                if (who := parse_name(file).who) in found:
                    found[who].add(folder / file)
    grouped = []
    for files in found.values():
        names = {path: parse_name(path.name) for path in files}
        uploads = {(name.upload, name.file) for name in names.values() if name.upload}
        if len(dict(uploads)) < len(uploads):
            # Canvas numbers each file, so these only look like names from Canvas
            grouped += [(ExportName("", "", False, path.name), [path]) for path in sorted(files & given)]
        else:
            in_order = sorted(files, key=_order_of_arrival)
            grouped.append((names[in_order[-1]], in_order))
    return grouped


def _order_of_arrival(path: Path) -> tuple[bool, int, bool, Path]:
    """A key that sorts a student's newest file last. After an extension, Canvas exports a file again without LATE."""
    name = parse_name(path.name)
    return not name.text, name.upload, not name.late, path


def result_names(grouped: Sequence[tuple[ExportName, Sequence[Path]]], reserved: Iterable[str]) -> list[str]:
    """A unique name for each submission's results: the student's or the file's, if no other submission has it.

    Otherwise the folder's name comes before it, and if need be a number after it.
    """
    short = []
    for name, files in grouped:
        student = "_".join(filter(None, (name.student, name.id)))
        file = name.file if files[-1].is_dir() else without_suffix(name.file)
        short.append(safe_name(student or file or name.file))
    counts = Counter(name.casefold() for name in short)
    used = {name.casefold() for name in reserved}
    result = []
    for own, (_, files) in zip(short, grouped, strict=True):
        longer = safe_name(f"{files[-1].parent.name}-{own}")
        plain = [own, longer] if counts[own.casefold()] == 1 else [longer]
        numbered = (f"{longer}-{number}" for number in itertools.count(2))
        result.append(next(name for name in itertools.chain(plain, numbered) if name.casefold() not in used))
        used.add(result[-1].casefold())
    return result
