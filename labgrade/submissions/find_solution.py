"""Choose the pieces of a submission (labrun.solution.in_folder), and word the reasons why one cannot be graded."""

import contextlib
import posixpath
import re
import sys
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath
from typing import NamedTuple

from labgrade.submissions.safe_copy import MEGABYTE, Refused, SubmissionCopy
from labgrade.submissions.similar_submissions import long_outlines
from labrpc.harness.wording import joined
from labrun.installation.description import Piece
from labrun.installation.labs import LABS, pieces_from
from labrun.installation.own_lab import FILE_NAME
from labrun.solution.in_folder import LAB, TooMuchSource
from labwatch.wording import listed, one_line

RESERVED = LAB - {lab.package for lab in LABS if lab.yields_parts}
"""The names that mean the lab's modules in a submission. They never change, because stored gradings depend on them."""

_TEXT_FILE = re.compile(r"\.txt$|\.py(\.\w+|~)$")  # may have Python in it: raft.txt, raft.py.new
_YIELDING = {lab.package for lab in LABS if lab.sign_of_package}  # packages that a student's module may replace


@dataclass(frozen=True, slots=True)
class Work:
    """A student's work on one piece. Paths are relative to the submission's folder."""

    files: tuple[str, ...] = ()  # the graded modules, the main one first; empty if none can be graded
    others: tuple[str, ...] = ()  # the main files of the other candidates; without `files`, the staff must choose
    outlines: tuple[str, ...] = ()  # of `files` (labgrade.submissions.similar_submissions)
    reason: str = ""  # why there are no `files`
    is_untouched: bool = False  # whether `files` are the lab's skeleton or reference solution
    strays: tuple[str, ...] = ()  # files that define an entry point, but are no candidates, such as server_new.py

    @property
    def candidates(self) -> tuple[str, ...]:
        """The main files of all candidates."""
        return *self.files[:1], *self.others


class Choice(NamedTuple):
    """The place of a submission's first piece."""

    solution: str  # for the piece's option, in the folder of the copy
    called: str  # the same in the student's own folder of the lab
    how: str  # for people


def find_work(copy: SubmissionCopy, chosen: Collection[str] = ()) -> dict[str, Work]:
    """Return the work on each piece, by the piece's key. `chosen` are main files that the staff has chosen."""
    work = {piece: _find_piece(copy, piece, chosen) for piece in pieces_from(copy.piece)}
    for piece, found in work.items():
        if found.files and not copy.only_file:
            work[piece] = replace(found, strays=_find_strays(copy, piece, work))
    return {piece.key: found for piece, found in work.items()}


def _find_strays(copy: SubmissionCopy, piece: Piece, work: Mapping[Piece, Work]) -> tuple[str, ...]:
    """Return possible other versions of a piece, although their names or places make them no candidates."""
    folder = copy.folder
    accounted_for: set[bytes] = set()
    for other, found in work.items():
        for main in found.candidates:
            accounted_for.update(map(folder.code, folder.modules(other, main)))
    entries = "|".join(entry.name for entry in piece.entry_points)
    definition = re.compile(rf"^def ({entries})\(|^from .* as ({entries})\b".encode(), re.MULTILINE)
    names = {*folder.without_tests(), *(name for name in copy.files if _TEXT_FILE.search(name))}
    names.update(name for name in folder.python if posixpath.basename(name) in piece.usual_files)
    strays = []
    with contextlib.suppress(TooMuchSource):
        for name in sorted(names):
            code = folder.code(name)
            if code in accounted_for or not definition.search(code):
                continue
            is_given = any(folder.is_given(other, name) for other in work)
            if not is_given and piece in (folder.pieces_in(name) or [piece]):
                strays.append(name)
    return tuple(strays)


def folder_of(work: Work) -> str:
    """Return the folder of a later piece in a copy. Raises Refused."""
    if not work.files:
        raise Refused(work.reason)
    return posixpath.dirname(work.files[0]) or "."


def _find_piece(copy: SubmissionCopy, piece: Piece, chosen: Collection[str]) -> Work:
    folder, entry = copy.folder, piece.entry_points[0].name
    try:
        found = folder.find(piece)
        if copy.unreadable and not found.candidates:  # the work may be in there
            return Work(reason=copy.unreadable[0])
        if not found.candidates:
            return Work(reason=_why_missing(copy, piece))
        untouched = [name for name in found.candidates if folder.is_unchanged(piece, name)]
    except TooMuchSource:
        most = f"{copy.limits.sources / MEGABYTE:g} MB"
        return Work(reason=f"{copy.label} holds more than {most} of Python to look for {entry} in: {copy.advice}")
    main = next((name for name in found.candidates if name in chosen), found.chosen)
    others = tuple(name for name in found.candidates if name != main)
    if not main:
        several = f"{len(others)} files that define {entry} ({listed(others)})"
        return Work(others=others, reason=f"{copy.label} holds {several}: hand in only your own {piece.name}")
    if piece.is_one_file and (problem := folder.problem(piece, main)):
        where = one_line(copy.own_name) or f"{one_line(main)} in {copy.label}"
        if others and main not in chosen:
            return Work(others=(main, *others), reason=f"{where} {problem} (left out: {listed(others)})")
        return Work(reason=f"{where} {problem}")
    files = folder.modules(piece, main)
    outlines = []
    for name in files:
        with contextlib.suppress(TooMuchSource):
            outlines.append(folder.parsed(name).outline)
    return Work(tuple(files), others, tuple(long_outlines(outlines)), is_untouched=main in untouched)


def _why_missing(copy: SubmissionCopy, piece: Piece) -> str:
    folder, entry = copy.folder, piece.entry_points[0]
    if not piece.is_one_file:
        lab = next(lab for lab in LABS if lab.subject == piece)
        files, folders = joined(piece.entry_files), joined(other.package for other in lab.pieces)
        return f"there is no {piece.name}, which is a folder with {files}: hand in the folders {folders}"
    if copy.own_name:
        advice = f": see {piece.package}/api.py of the lab" if piece.package else ""
        return f"{one_line(copy.own_name)} {folder.problem(piece, copy.only_file) or f'defines no {entry}{advice}'}"
    if folder.python:
        return f"{copy.label} holds no file that defines {entry.name}, only {listed(folder.python)}"
    reasons = [*([f"it holds {listed(sorted(copy.files))}"] if copy.files else []), *copy.notes()]
    why = f" ({'; '.join(reasons)})" if reasons else ", as it is empty"
    return f"{copy.label} holds no Python file{why}: hand in {piece.usual_files[0]}"


def describe_choice(copy: SubmissionCopy, work: Work) -> Choice:
    """Describe the work on the first piece, and note the modules that an import does not find. Raises Refused."""
    if not work.files:
        raise Refused(work.reason)
    piece, name = copy.piece, work.files[0]
    if own := copy.own_name:  # a student, the staff or a platform may have renamed the file for handing in
        fitting = (file for file in piece.usual_files[1:] if own.lower().startswith(file.removesuffix(".py")))
        return Choice(name, next(fitting, piece.main_file), one_line(own))
    (parent, file), imports = posixpath.split(name), copy.folder.parsed(name).absolute_imports
    for module in sorted(imports & ((LAB - _YIELDING) | sys.stdlib_module_names)):
        namesake = posixpath.join(parent, f"{module}.py")
        if namesake in copy.files and namesake != name:  # in the student's own runs, pytest may find this file first
            whose = "the lab" if module in LAB else "Python"
            copy.note(f"{module}.py beside {one_line(name)} is not what `import {module}` finds: {whose} has one, too")
    path = parent if file == "__init__.py" else name
    solution = f"{copy.root.name}/{path}".rstrip("/")
    return Choice(solution, _path_in_lab(copy, path, imports) or ".", f"{one_line(name)} in {copy.label}")


def _path_in_lab(copy: SubmissionCopy, path: str, imports: Collection[str]) -> str:
    """The path of a submission's solution in the student's folder of the lab, given its path in the submission."""
    piece = copy.piece
    sign_of_lab = f"{piece.package}/api.py" if piece.package else FILE_NAME
    for lab in PurePosixPath(path).parents:
        if str(lab / sign_of_lab) in copy.files:  # the student has handed in the lab, or the piece's whole package
            return str(PurePosixPath(path).relative_to(lab))
    parent, file = posixpath.split(path)
    if file != piece.usual_files[0]:
        return path
    package = posixpath.basename(parent) or copy.root.name
    imports_its_folder = any(module.partition(".")[0] == package for module in imports)
    return f"{package}/{file}" if imports_its_folder else piece.main_file
