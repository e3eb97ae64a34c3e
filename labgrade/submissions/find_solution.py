"""Choose the solution of a submission (labrun.solution.in_folder), and tell graders about doubts and refusals."""

from __future__ import annotations

import contextlib
import posixpath
import sys
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from labgrade.submissions.safe_copy import MEGABYTE, Copy, Refused
from labgrade.submissions.similar_submissions import outline
from labrpc.harness.wording import listed, one_line
from labrun.catalog import LABS
from labrun.catalog.own import FILE_NAME
from labrun.solution.in_folder import LAB, Folder, Source, TooMuchSource
from labrun.solution.piece_folders import find_folders

__all__ = ["LAB", "RESERVED", "Choice", "Source", "choose", "choose_file"]

RESERVED = LAB - {lab.package for lab in LABS if lab.yields_parts}
"""The names that mean the lab's modules in a submission. They never change, because stored gradings depend on them."""

_YIELDING = {lab.package for lab in LABS if lab.sign_of_package}  # packages that a student's module may replace


class Choice(NamedTuple):
    solution: str  # for the piece's option, in the folder of the copy
    called: str  # the same in the student's own folder of the lab
    how: str  # the file, and why it was chosen
    outlines: tuple[str, ...] = ()  # to find similar submissions (labgrade.submissions.similar_submissions)


def choose_file(copy: Copy, name: str, own: str) -> Choice:
    """Choose the only file of a copy, which the student calls `own`. Raises Refused without an entry point."""
    piece, source = copy.piece, _folder(copy).source(name)
    if source.problem:
        raise Refused(f"{one_line(own)} {source.problem}")
    if not source.mentions:
        advice = f": see {piece.package}/api.py of the lab" if piece.package else ""
        raise Refused(f"{one_line(own)} offers no {piece.entry_points[0]}{advice}")
    # A student, the staff or a platform may have renamed the file for handing in
    fitting = (file for file in piece.usual_files[1:] if own.lower().startswith(file.removesuffix(".py")))
    called = next(fitting, piece.main_file)
    return Choice(name, called, one_line(own), (_outline(source),))


def choose(copy: Copy, rivals: bool = False) -> Choice:
    """Choose the solution among the files of a copy. Raises Refused.

    With `rivals`, some files may be from an earlier attempt. Of several solutions, the last is chosen, with a doubt.
    """
    folder, usual, entry = _folder(copy), copy.piece.usual_files[0], copy.piece.entry_points[0].name
    if not folder.python:
        held = [f"it holds {listed(sorted(copy.files))}"] if copy.files else []
        reasons = [*held, *copy.notes()]
        why = f" ({'; '.join(reasons)})" if reasons else ", as it is empty"
        raise Refused(f"{copy.label} holds no Python file{why}: hand in {usual}")
    try:
        found = folder.find_solution()
    except TooMuchSource:
        most = f"{copy.limits.sources / MEGABYTE:g} MB"
        raise Refused(
            f"{copy.label} holds more than {most} of Python to look for {entry} in: hand in {usual}"
        ) from None
    if rivals and len(found.files) > 1:
        plain = [name for name in found.files if "/" not in name] or found.files  # an archive may hold the whole lab
        newest = next(name for name in reversed(copy.files) if name in plain)
        copy.doubts.append(f"{listed(found.files)} offer {entry}: {one_line(newest)} is graded")
        return _chosen(copy, folder, newest)
    name = found.best
    if not found.files:
        raise Refused(f"{copy.label} holds no file that offers {entry}, only {listed(folder.python)}")
    if name is None:
        instead = "" if any(name.endswith(f"/{usual}") for name in found.files) else f", or call it {usual}"
        several = f"{len(found.files)} files that offer {entry} ({listed(found.files)})"
        raise Refused(f"{copy.label} holds {several}: hand in one{instead}")
    if problem := folder.source(name).problem:
        raise Refused(f"{one_line(name)} in {copy.label} {problem}")
    if found.rule != "settings" and (others := folder.other_solutions(name) or sorted({*found.files} - {name})):
        copy.doubts.append(f"{listed(others)} offers {entry}, too: {one_line(name)} is graded")
    is_only = found.rule == "search" and len(found.files) == 1
    return _chosen(copy, folder, name, f" (the only file that offers {entry})" if is_only else "")


def _folder(copy: Copy) -> Folder:
    return Folder(copy.root, copy.files, copy.limits.source, copy.limits.sources, copy.piece)


def _outline(source: Source) -> str:
    return outline(source.tree) if source.tree else ""


def _chosen(copy: Copy, folder: Folder, name: str, how: str = "") -> Choice:
    parent, file = posixpath.split(name)
    outlines, later_files = [], _examine_later_pieces(copy)
    with contextlib.suppress(TooMuchSource):  # the files beside it may be too large to be parsed
        beside = [other for other in folder.python if posixpath.dirname(other) == parent]
        for other in dict.fromkeys([*beside, *later_files]):
            outlines.append(_outline(folder.source(other)))
    for module in sorted(folder.source(name).imports & ((LAB - _YIELDING) | sys.stdlib_module_names)):
        namesake = posixpath.join(parent, f"{module}.py")
        if namesake in copy.files and namesake != name:  # in the student's own runs, pytest may find this file first
            whose = "the lab" if module in LAB else "Python"
            copy.note(f"{module}.py beside {one_line(name)} is not what `import {module}` finds: {whose} has one, too")
    path = parent if file == "__init__.py" else name
    solution = f"{copy.root.name}/{path}".rstrip("/")
    called = _path_in_lab(copy, path, folder.source(name)) or "."
    return Choice(solution, called, f"{one_line(name)} in {copy.label}{how}", tuple(outlines))


def _examine_later_pieces(copy: Copy) -> list[str]:
    """Return the files that students write in the labs that build on a copy's piece. Add a doubt for rival folders."""
    files = []
    for piece in (lab.subject for lab in LABS if copy.piece in lab.pieces[:-1]):
        found = find_folders(piece, copy.root)
        folders = [candidate.folder.relative_to(copy.root) for candidate in found]
        files += [(folder / Path(file.reference).name).as_posix() for folder in folders for file in piece.files]
        if len(found) > 1 and found[0].ties_with(found[1]):
            best, rival = (one_line(folder.as_posix()) for folder in folders[:2])
            copy.doubts.append(f"the folder {rival} holds a {piece.name}, too: the one in {best} counts")
    return [name for name in files if name in copy.files]


def _path_in_lab(copy: Copy, path: str, source: Source) -> str:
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
    imports_its_folder = any(module.partition(".")[0] == package for module in source.imports)
    return f"{package}/{file}" if imports_its_folder else piece.main_file
