"""Copy the uploads of one attempt into one tree.

Loose files, a folder and an archive of the same files give the same tree, in three steps:

1. Each upload is copied under the name that the student gave it. A folder contributes its contents.
2. Each archive with Python files is replaced by a folder of its name. If there is no other Python, the archive's files
   take its place directly. Other archives may be data, and stay.
3. Files such as RAFT.PY and raft.py.txt get the suffix of a module.

labgrade.submissions.safe_copy decides what a copy leaves out. A single Python file needs no folder around it.

A copy keeps the names of its files, even `queue.py` and `random.py`. Therefore processes that run it must start
with `python -P` and have the copy last on `sys.path`, so that it hides no module of Python or of the lab.
"""

import os
import posixpath
import re
import sys
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from labgrade.platforms.common import HandedInFile
from labgrade.submissions.archives import Kind, kind_by_name, kind_of_archive, list_members, unpack
from labgrade.submissions.export_names import parse_name, without_suffix
from labgrade.submissions.find_solution import RESERVED
from labgrade.submissions.safe_copy import (
    ARCHIVE,
    MEGABYTE,
    SLACK,
    Refused,
    SubmissionCopy,
    is_folder,
    is_ignored,
    make_folder,
    without_python_suffix,
)
from labrun.solution.in_folder import Folder
from labwatch.wording import one_line

MAX_NESTING = 8  # of archives in archives; an archive can contain itself
UNSUPPORTED = (".rar", ".7z", ".py.gz", ".py.bz2", ".py.xz")


class _Archive(NamedTuple):
    name: str  # in the copy
    kind: Kind
    paths: list[str]  # of its members


def copy_submission(files: Sequence[HandedInFile], copy: SubmissionCopy) -> None:
    """Copy the files of one attempt, of which the newest is the last. Raises Refused."""
    uploads = [file for file in files if not file.name.text] or files
    if len(uploads) < len(files):
        copy.note(f"left out the online text: it cannot contain a {copy.piece.name}")
    make_root(copy, "")
    if len(uploads) == 1:
        _add_only_upload(uploads[0], copy)
    else:
        copy.label = f"the submission of {len(uploads)} files"
        for upload in uploads:
            _add_upload(upload, copy)
    if not copy.only_file:
        _unpack_archives(copy)
        name_modules(copy)


def can_hold_solution(path: Path) -> bool:
    """Whether a path is a folder, or has the name of a Python file or an archive."""
    return is_folder(path) or _is_module(path.name) or kind_by_name(path.name) != ""


def _is_module(name: str) -> bool:
    return without_python_suffix(name) is not None


def _add_upload(upload: HandedInFile, copy: SubmissionCopy) -> None:
    if is_folder(upload.path):
        copy.add_folder(upload.path, f"{upload.name.file}/" if upload.name.file else "")
        return
    name = upload.own_name or upload.path.name
    if is_ignored(name):
        return
    copy.add_file(upload.path, name)
    if upload.name.file not in ("", name):
        copy.renamed[name] = upload.name.file
        if not can_hold_solution(upload.path):  # the solution may read it as "case-1.json", or as "case.json"
            copy.add_file(upload.path, upload.name.file)


def _add_only_upload(upload: HandedInFile, copy: SubmissionCopy) -> None:
    """Copy an upload that is the whole submission, and so gives the copy its name."""
    name = upload.name.file or upload.path.name
    if is_folder(upload.path):
        if upload.name.file:
            copy.label = f"the folder {one_line(name)}"
        _rename_root(copy, name)
        copy.add_folder(upload.path)
        return
    copy.add_file(upload.path, name)
    limit = SLACK * copy.limits.size
    if ARCHIVE.search(name) and upload.path.stat().st_size > limit:
        raise Refused(f"{one_line(name)} is larger than {limit / MEGABYTE:g} MB: {copy.advice}")
    if name in copy.files and not _kind_of(copy, name):
        keep_as_only_file(copy, name)


def keep_as_only_file(copy: SubmissionCopy, name: str) -> None:
    """Put the only file of a copy in the place of its folder. Raises Refused if it is no Python file."""
    stem = without_python_suffix(name)
    if stem is None:
        usual = copy.piece.usual_files[0]
        raise Refused(f"{one_line(name)} is neither a Python file nor a folder, a zip or a tar: hand in {usual}")
    is_safe = re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.-]*", stem) and len(name) < 100
    copy.only_file = f"{stem}.py" if is_safe else "solution.py"
    copy.own_name = name
    (copy.root / name).rename(copy.root.parent / copy.only_file)
    copy.root.rmdir()
    copy.root = copy.root.parent
    copy.files = {"": copy.files[name]}  # the digest does not depend on the name of a single file
    copy.origins[copy.only_file] = copy.origins[name]


def make_root(copy: SubmissionCopy, name: str) -> None:
    """Make the folder for the files of a copy."""
    copy.root /= _root_name(name)
    make_folder(copy.root)


def _rename_root(copy: SubmissionCopy, name: str) -> None:
    copy.root = copy.root.rename(copy.root.with_name(_root_name(name)))


def _root_name(name: str) -> str:
    """Keep the name of a folder or an archive if possible, because a package may import itself by that name."""
    is_importable = name.isascii() and name.isidentifier()
    return name if is_importable and name not in RESERVED | sys.stdlib_module_names else "submission"


def name_modules(copy: SubmissionCopy) -> None:
    """Correct the names of files such as MINE.PY and mine.py.txt."""
    for name in sorted(copy.files):
        if _is_module(name) and not name.endswith(".py"):
            module = copy.free_name(f"{without_python_suffix(name)}.py")
            copy.rename(name, module)
            copy.renamed.setdefault(module, name)


def _unpack_archives(copy: SubmissionCopy) -> None:
    examined: set[str] = set()
    for _ in range(MAX_NESTING):
        archives = _find_archives(copy, sorted(copy.files.keys() - examined))
        if not archives:
            return
        examined = copy.files.keys() - {archive.name for archive in archives}
        if len(archives) == 1 and not any(map(_is_module, examined)):
            _unpack_in_place(copy, archives[0])
        else:
            for archive in archives:
                _unpack_into_folder(copy, archive)
    for archive in _find_archives(copy, sorted(copy.files.keys() - examined)):
        problem = f"the submission nests archives more than {MAX_NESTING} deep, at {one_line(archive.name)}"
        _note_unreadable(copy, archive.name, Refused(f"{problem}: {copy.advice}"))


def _find_archives(copy: SubmissionCopy, names: Collection[str]) -> list[_Archive]:
    """Return the archives with Python files among some files of a copy, and note the unreadable ones."""
    is_alone = len(copy.files) == 1
    has_modules = any(map(_is_module, copy.files))
    label = copy.label
    folder = Folder(copy.root, copy.files)
    archives = []
    for name in names:
        if name.lower().endswith(UNSUPPORTED):
            copy.skip(name, "the grader unpacks only zips and tars")
        # Beside modules, a wheel or a document is data, although it is a zip
        has_other_suffix = posixpath.splitext(name)[1] and not kind_by_name(name)
        may_be_archive = is_alone or not (has_modules and has_other_suffix)
        kind = _kind_of(copy, name) if may_be_archive else ""
        if not kind or folder.is_of_lab(name):  # the lab's own tests have archives
            continue
        copy.label = _describe(kind, name)
        try:
            with open(copy.root / name, "rb") as file:
                paths = list_members(copy, file, kind)
        except Refused as e:
            if is_alone:
                raise
            if ARCHIVE.search(name):  # a file such as run.log.gz need not be an archive
                _note_unreadable(copy, name, e)
            continue
        if is_alone or any(map(_may_hold_python, paths)):
            archives.append(_Archive(name, kind, paths))
    copy.label = label
    return archives


def _may_hold_python(path: str) -> bool:
    return _is_module(path) or ARCHIVE.search(path) is not None


def _kind_of(copy: SubmissionCopy, name: str) -> Kind:
    with open(copy.root / name, "rb") as file:
        return kind_of_archive(file, name)


def _describe(kind: Kind, name: str) -> str:
    return f"the {kind} {one_line(name)}"


def _note_unreadable(copy: SubmissionCopy, name: str, refusal: Refused) -> None:
    copy.skipped.append(name)
    copy.unreadable.append(str(refusal))


def _unpack_in_place(copy: SubmissionCopy, archive: _Archive) -> None:
    folder = posixpath.dirname(archive.name)
    if not folder:
        copy.label = _describe(archive.kind, archive.name)
        _rename_root(copy, without_suffix(parse_name(archive.name).file))
    packed_files = copy.files
    with open(copy.root / archive.name, "rb") as file:
        copy.remove(archive.name)
        try:
            unpack(copy, file, archive.kind, archive.paths, folder and f"{folder}/", copy.origins[archive.name])
        except Refused:
            copy.files = packed_files  # so the digest still tells this upload from the next one
            raise


def _unpack_into_folder(copy: SubmissionCopy, archive: _Archive) -> None:
    label = copy.label
    folder = folder_for_archive(copy, archive.name)
    copy.label = _describe(archive.kind, archive.name)
    try:
        with open(copy.root / archive.name, "rb") as file:
            unpack(copy, file, archive.kind, archive.paths, f"{folder}/", copy.origins[archive.name])
    except Refused as e:  # the solution may be in another file
        copy.remove(folder)
        _note_unreadable(copy, archive.name, e)
    copy.remove(archive.name)
    copy.label = label


def folder_for_archive(copy: SubmissionCopy, name: str) -> str:
    """Return the name of a new folder for the files of an archive in a copy."""
    folder = ARCHIVE.sub("", name)
    has_rival = any(posixpath.basename(other) == copy.piece.usual_files[0] for other in copy.files)
    if has_rival and posixpath.basename(folder) == copy.piece.package:  # raft.zip must not win as raft/raft.py
        folder += "_unpacked"
    while os.path.lexists(copy.root / folder):
        folder += "_unpacked"
    return folder
