"""Find the files that an old release has graded, and keep a copy of them if they are unchanged."""

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labgrade.migration.dates import date_of
from labgrade.migration.old_folder import DESCRIPTION, OldAttempt
from labgrade.platforms.common import HandedInFile
from labgrade.store.grades_folder import GradesFolder
from labgrade.submissions.export_names import ReadName, plain_name
from labgrade.submissions.submission import Submission, examine, unexamined, with_chosen

STORED_FACTS = ("solution", "called", "how", "work", "imports", "skipped", "renamed", "notes", "doubts", "reason")


class ConvertedAttempt(NamedTuple):
    """An attempt in today's terms. Unless its files are on the disk, it has no date and no copy."""

    upload: Submission  # as `grade` finds it
    graded: Submission  # with the choice among its files that the old release has made
    chosen: list[str]  # the main files that the staff has chosen or confirmed


def find_files(
    name: str, old: OldAttempt, folder: GradesFolder, read: ReadName, *, is_replaced: bool
) -> ConvertedAttempt:
    """`is_replaced` says that the staff has put other files in this attempt's place. Raises OSError."""
    if not (old.platform or old.release):  # the name may only look like one from Canvas
        read = plain_name
    files = [HandedInFile(path, read(path.name)) for path in old.paths]
    piece = folder.grading.syllabus.piece
    chosen = [file for file, digest in old.chosen if digest == old.digest]
    for download in _downloads(files):
        paths = [file.path for file in download]
        upload = examine(name, download, piece, folder.folder_for_copies())
        upload = replace(upload, receipt=old.receipt, date=date_of(paths))
        for preferred in (None, *(paths if old.rejected else ())):
            s = examine(name, download, piece, folder.folder_for_copies(), preferred) if preferred else upload
            if graded := _as_graded(old, upload.with_files_of(s)):
                if old.rejected and old.release:  # these releases stored a choice only as the uploads that lost
                    chosen = [work.files[0] for work in graded.work.values() if work.files and work.others]
                return ConvertedAttempt(upload, graded, chosen)
        # The correction must name today's digest, or the next `grade` would take the same upload for a new one
        if is_replaced and old.release and old.folder and upload.date <= (old.folder / DESCRIPTION).stat().st_mtime:
            return ConvertedAttempt(upload, _as_stored(name, old, files, folder), [])
    stored = _as_stored(name, old, files, folder)
    return ConvertedAttempt(stored, stored, chosen)


def _downloads(files: list[HandedInFile]) -> Iterator[list[HandedInFile]]:
    """Yield a student's files in each download that still has them, the last one first."""
    for parent in dict.fromkeys(file.path.parent for file in reversed(files)):
        if download := [file for file in files if file.path.parent == parent and file.path.exists()]:
            yield download


def _as_graded(old: OldAttempt, s: Submission) -> Submission | None:
    """Return today's copy with the old choice of files, or None if the old trials may have run other files."""
    mains = _main_files(old, s)
    if mains is None:
        return None
    s = with_chosen(s, mains)
    graded = {work.files[0] for work in s.work.values() if work.files}
    graded |= {name.removesuffix("__init__.py").rstrip("/") for name in graded}  # a package
    lacks_choice = not old.work and not old.reason and any(work.others and not work.files for work in s.work.values())
    return s if graded.issuperset(mains) and bool(s.reason) == bool(old.reason) and not lacks_choice else None


def _main_files(old: OldAttempt, s: Submission) -> list[str] | None:
    """Return the known main files of the old trials, by their names in today's copy. None if the copy lacks them."""
    if old.release == "1.0":
        return [] if _digest_of_first_release(s.path) == old.digest else None
    if not old.digest:  # early releases stored none for the files that they refused
        return [] if old.reason or old.content == s.content else None
    if s.digest == old.digest and s.kept_copy and s.kept_copy.is_dir():
        if old.work or old.reason:
            return [work.files[0] for work in old.work.values() if work.files]
        return [old.solution.partition("/")[2]]
    if s.digest == old.digest or s.content == old.only_file:  # one file, under any name
        return []
    if old.release and s.kept_copy and (work := s.work.get(s.piece.key)):  # the old copy may have had only one file
        candidates = work.candidates if old.rejected else work.files[:1]
        for name in candidates:
            if _is_only_file(s.kept_copy, name, old) and len(with_chosen(s, [name]).work[s.piece.key].files) == 1:
                return [name]
    return None


def _is_only_file(copy: Path, name: str, old: OldAttempt) -> bool:
    digest = hashlib.sha256((copy / name if copy.is_dir() else copy).read_bytes())
    return old.digest == hashlib.sha256(b"\0" + digest.digest()).hexdigest() or old.only_file == digest.hexdigest()


def _digest_of_first_release(path: Path) -> str:
    whole = hashlib.sha256()
    for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
        if file.is_file() and not {"__pycache__", ".git"} & set(file.relative_to(path).parts):
            whole.update(f"{file.relative_to(path.parent)}\0".encode(errors="replace") + file.read_bytes() + b"\0")
    return whole.hexdigest()


def _as_stored(name: str, old: OldAttempt, files: list[HandedInFile], folder: GradesFolder) -> Submission:
    content = old.only_file or old.digest or old.content
    if old.content and not old.release:  # the copy was made by today's rules
        content = old.content
    return replace(
        unexamined(name, files),
        piece=folder.grading.syllabus.piece,
        receipt=old.receipt,
        label="the submission",
        digest=old.digest,
        content=content or hashlib.sha256(bytes(old.path)).hexdigest(),
        has_punctual_solution=old.has_punctual_raft,
        **{fact: getattr(old, fact) for fact in STORED_FACTS},
    )
