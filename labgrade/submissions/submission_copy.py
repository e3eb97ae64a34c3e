"""Copy the files of a submission into one folder, and unpack its archives.

A submission is a Python file, a folder, or an archive: a zip or a tar (plain, gz, bz2 or xz). Each archive in it that
contains Python files is unpacked, too. labgrade.submissions.safe_copy decides what a copy leaves out.

Moodle and Canvas may export several files for one student. If several of them can hold a solution, they are copied into
one folder, under the names that the student gave them; a single one is treated as the whole submission.

A copy keeps the names of its files, even `queue.py` and `random.py`. Therefore processes that run it must start
with `python -P` and have the copy last on `sys.path`, so that it hides no module of Python or of the lab.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import IO

from labgrade.platforms.common import ExportName, HandedInFile
from labgrade.submissions.archives import kind_by_name, kind_of_archive, list_members, unpack
from labgrade.submissions.export_names import parse_name, safe_name, without_suffix
from labgrade.submissions.find_solution import RESERVED
from labgrade.submissions.safe_copy import (
    Copy,
    Refused,
    is_folder,
    is_ignored,
    make_folder,
    open_file,
    without_python_suffix,
)
from labrpc.harness.wording import one_line

ARCHIVE = re.compile(r"\.(zip|tgz|tbz2|txz|tar(\.(gz|bz2|xz))?)\Z", re.IGNORECASE)


def copy_submission(files: Sequence[HandedInFile], copy: Copy) -> None:
    """Copy the files of one submission, of which the newest is the last. Raises Refused."""
    parts = _parts(files, copy) if len(files) > 1 else {}
    if len(parts) > 1:
        _copy_parts(parts, copy)
    else:
        _copy_whole(*next(iter(parts.values()), files[-1]), copy)
    if not copy.by_old_rules:
        _unpack_others(copy)
    copy.name_python_files()


def _copy_whole(path: Path, name: ExportName, copy: Copy) -> None:
    """Copy a submission that is one file or folder."""
    own = name.file or path.name
    file_to_open = _only_archive(path) if is_folder(path) else path
    if file_to_open is None:
        copy.label = f"the folder {one_line(own)}" if name.file else "the submission"
        _make_root(copy, own)
        copy.add_folder(path)
    else:
        if file_to_open != path:
            own = parse_name(file_to_open.name).file or file_to_open.name
        with open_file(file_to_open, one_line(own)) as file:
            kind = kind_of_archive(file, own)
            if not kind:
                _copy_python_file(file, own, copy)
                return
            copy.label = f"the {kind} {one_line(own)}"
            _make_root(copy, without_suffix(own))
            unpack(copy, file, kind)
    _unpack_inner(copy)


def can_hold_solution(path: Path) -> bool:
    """Whether a path is a folder, or has the name of a Python file or an archive."""
    return is_folder(path) or without_python_suffix(path.name) is not None or kind_by_name(path.name) != ""


def _copy_python_file(file: IO[bytes], own: str, copy: Copy) -> None:
    """Copy a submission's only file."""
    stem = without_python_suffix(own)
    if stem is None:
        usual = copy.piece.usual_files[0]
        raise Refused(f"{one_line(own)} is neither a Python file nor a folder, a zip or a tar: hand in {usual}")
    is_safe = re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.-]*", stem) and len(own) < 100
    name = f"{stem if is_safe else 'solution'}.py"
    copy.store(name, file)
    copy.files = {"": copy.files[name]}  # the digest does not depend on the name of a single file
    copy.only_file, copy.own_name = name, own


def _make_root(copy: Copy, name: str) -> None:
    """Make a folder for the files, called `name` if possible, because a package may import itself by that name."""
    fits = name.isascii() and name.isidentifier() and name not in RESERVED | sys.stdlib_module_names
    copy.root /= name if fits else "submission"
    make_folder(copy.root)


def _only_archive(folder: Path) -> Path | None:
    """Return the only archive in a folder, if its other files cannot hold a solution: a report, for example."""
    try:
        files = [path for path in folder.iterdir() if not is_ignored(path.name)]
    except OSError:  # copying the folder fails too, and gives the reason
        return None
    files = list(filter(can_hold_solution, files)) or files
    if len(files) != 1 or files[0].suffix.lower() == ".py" or files[0].is_symlink() or not files[0].is_file():
        return None
    with open_file(files[0], one_line(files[0].name)) as file:
        return files[0] if kind_of_archive(file, files[0].name) else None


def _unpack_inner(copy: Copy) -> None:
    """Unpack the only archive of a copy, if nothing else in it can hold a solution."""
    for _ in range(3):
        files = [name for name in copy.files if can_hold_solution(copy.root / name)]
        if len(files) != 1:
            return
        name = files[0]
        with open(copy.root / name, "rb") as file:
            kind = kind_of_archive(file, name)
            if not kind:
                return
            copy.remove(name)
            copy.below = name[: name.rfind("/") + 1]
            unpack(copy, file, kind)


def _unpack_others(copy: Copy) -> None:
    """Replace each archive with Python files by a folder of its name. Other archives may be data, and stay."""
    label, todo = copy.label, sorted(filter(ARCHIVE.search, copy.files))
    for name in todo:  # the list grows meanwhile
        folder = ARCHIVE.sub("", name)
        has_rival = any(Path(other).name == copy.piece.usual_files[0] for other in copy.files)
        if has_rival and Path(folder).name == copy.piece.package:  # raft.zip must not win as raft/raft.py
            folder += "_unpacked"
        while os.path.lexists(copy.root / folder):
            folder += "_unpacked"
        with open(copy.root / name, "rb") as file:
            kind = kind_of_archive(file, name)
            copy.label, copy.below = f"the {kind} {one_line(name)}", f"{folder}/"
            try:
                paths = list_members(copy, file, kind)
                if any(path.endswith(".py") or ARCHIVE.search(path) for path in paths):
                    unpack(copy, file, kind, paths)
                    copy.remove(name)
            except Refused as e:  # the solution may be in another file
                copy.remove(folder)
                copy.unreadable.append(str(e))
        todo += sorted(inner for inner in copy.files if inner.startswith(copy.below) and ARCHIVE.search(inner))
    copy.label = label


def _parts(files: Sequence[HandedInFile], copy: Copy) -> dict[str, HandedInFile]:
    """The files that can hold a solution, by their names in the copy."""
    parts: dict[str, HandedInFile] = {}
    for file in files:
        path, name, own = file.path, file.name, file.own_name
        if name.text or not can_hold_solution(path):
            copy.note(f"left out {one_line(own) or 'the online text'}: it can hold no {copy.piece.name}")
            continue
        if without_python_suffix(own) is None:
            own = safe_name(re.sub(r"(\.py)?(\.tar)?\.\w+$", "", own))
        if own in parts and name.upload:
            copy.note(f"left out an earlier {one_line(own)}")
        elif own in parts:
            copy.doubts.append(f"{one_line(own)} was handed in twice: {one_line(name.file or path.name)} is graded")
        parts[own] = file
    if copy.by_old_rules and copy.piece.usual_files[0] in parts:
        return {own: file for own, file in parts.items() if not kind_by_name(file.path.name)}
    return parts


def _copy_parts(parts: dict[str, HandedInFile], copy: Copy) -> None:
    """Copy several files as if they lay in one folder."""
    copy.label = whole = f"the submission of {len(parts)} files"
    _make_root(copy, "")
    for own, (path, _) in parts.items():
        copy.below = f"{own}/"
        if is_folder(path):
            make_folder(copy.root / own)
            copy.add_folder(path)
            continue
        with open_file(path, one_line(own)) as file:
            if without_python_suffix(own) is not None:
                copy.store(own, file)
                continue
            kind = kind_of_archive(file, path.name)
            copy.label = f"the {kind} {one_line(own)}"
            try:
                unpack(copy, file, kind)
            except Refused as e:  # the solution may be in another file
                copy.unreadable.append(str(e))
            copy.label = whole
