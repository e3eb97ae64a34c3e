"""Keep the files that an earlier release has chosen in a submission, and so its score, until the files change."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from pathlib import Path, PurePosixPath

from labgrade.base.scratch import scratch_folder
from labgrade.submissions.find_solution import Work, find_work
from labgrade.submissions.installed_packages import foreign_imports, packages_for
from labgrade.submissions.safe_copy import Copy, Refused
from labgrade.submissions.submission import Submission, rebuild_old_copy
from labgrade.submissions.submission_copy import copy_submission
from labrun.catalog import pieces_from
from labrun.catalog.description import Piece
from labrun.solution.in_folder import Folder, TooMuchSource

KEPT = (
    "release",
    "solution",
    "called",
    "how",
    "digest",
    "only_file",
    "outlines",
    "notes",
    "doubts",
    "has_punctual_solution",
)


def with_old_choice(s: Submission, stored: Submission) -> Submission:
    """Give a newly examined submission the choice of the release that examined `stored`, if its files are the same.

    Today's rules only add the other candidates, so that the grader can ask about them.
    """
    was_compared = bool(stored.stamp)
    if not stored.release or (was_compared and stored.content != s.content):
        return s
    files = s.handed_in
    if not was_compared and s.paths != stored.paths:  # beside a new download, the old one would still give the old copy
        download = s.attempt.files[-1].path.parent
        files = [file for file in files if file.path.parent == download]
    with scratch_folder() as scratch:
        old_copy = rebuild_old_copy(stored, files, scratch)
        if old_copy is None:
            return s
        if stored.reason or stored.undecided:  # there is no score to keep
            return replace(s, old_digest=stored.digest)
        work = stored.work if was_compared else _with_rivals(s, stored, scratch)
        imports = foreign_imports(scratch)
    s = replace(s, **{name: getattr(stored, name) for name in KEPT})
    return replace(s, work=work, imports=imports, packages=packages_for(imports), reason="", undecided=())


def _with_rivals(s: Submission, stored: Submission, old_copy: Path) -> dict[str, Work]:
    """Return the work that was graded, with the candidates of today's copy that differ from it."""
    top, _, inside = stored.solution.partition("/")
    is_tree = (old_copy / top).is_dir()
    old_folder = Folder.on_disk(old_copy / top if is_tree else old_copy)
    work = dict(stored.work) or _unstored_work(stored, old_folder, inside if is_tree else top)
    with scratch_folder() as scratch, contextlib.suppress(Refused, TooMuchSource):
        copy = Copy(scratch, s.piece)
        copy_submission(s.attempt.files, copy)
        for piece, today in s.work_on(pieces_from(s.piece)).items():
            old = work[piece.key]
            if not old.files:
                continue
            main = old.files[0]
            digest = old_folder.digest(piece, main)
            others = tuple(name for name in today.candidates if copy.folder.digest(piece, name) != digest)
            twin = next((name for name in today.candidates if name not in others), "")
            work[piece.key] = replace(old, others=others, twin=twin, is_untouched=old_folder.is_unchanged(piece, main))
    return work


def _unstored_work(stored: Submission, folder: Folder, solution: str) -> dict[str, Work]:
    """Before 1.3, the grader stored only the place of the first piece, and searched for the others in each run."""
    copy = Copy(folder.root, stored.piece)
    copy.folder = folder
    work = {key: replace(found, outlines=()) for key, found in find_work(copy).items()}
    if (folder.root / solution).is_dir():
        solution = str(PurePosixPath(solution, "__init__.py"))
    work[stored.piece.key] = Work((solution,))
    for piece in pieces_from(stored.piece)[1:]:
        if main := _search_as(stored.first_judges.get(piece.key, ""), piece, folder):
            work[piece.key] = Work(tuple(folder.modules(piece, main)))
    return work


def _search_as(version: str, piece: Piece, folder: Folder) -> str:
    """Return the main file that a version of the lab has run for a later piece; "" for versions with today's rules."""
    main, *companions = piece.entry_files
    files = sorted(folder.root.rglob(main))
    files = [file for file in files if all(file.with_name(name).is_file() for name in companions)]
    names = [file.relative_to(folder.root).as_posix() for file in files]
    if version.startswith("1.1."):
        return names[0] if names else ""
    if not version.startswith("1.2."):
        return ""

    def rank(name: str) -> tuple[bool, bool, bool, PurePosixPath]:
        parent = PurePosixPath(name).parent
        is_of_lab = "tests" in parent.parts or folder.is_given(piece, name)
        return not folder.pieces_in(name), is_of_lab, (folder.root / parent).name != piece.package, parent

    names = [name for name in names if name in folder.python]
    return min((name for name in names if piece in (folder.pieces_in(name) or [piece])), key=rank, default="")
