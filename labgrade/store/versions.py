"""Add versions of submissions to a grades folder. A version is the files of one student in one download."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.platforms.common import HandedInFile
from labgrade.platforms.gradescope import Receipt
from labgrade.store.grades_folder import GradesFolder
from labgrade.submissions.file_stamps import stamp_of
from labgrade.submissions.kept_copy import is_intact
from labgrade.submissions.submission import Submission, examine


def examine_version(
    files: Sequence[HandedInFile],
    receipt: Receipt | None,
    folder: GradesFolder,
    known: Submission | None = None,
    preferred: Path | None = None,
) -> Submission:
    """Return a version without a name, and keep its files. `known` has the same stamp. Raises OSError."""
    paths = [file.path for file in files]
    s = known
    if s is None or not _can_reuse(s, files):
        stamp = stamp_of(paths)  # before the files are read, in case they change meanwhile
        s = examine("", files, folder.grading.syllabus.piece, folder.folder_for_copies(), preferred)
        s = replace(s, stamp=stamp)
    return replace(s, receipt=receipt, date=folder.date.timestamp(), objection="", former_score=None)


def _can_reuse(known: Submission, files: Sequence[HandedInFile]) -> bool:
    """Whether a version with the stamp of `files` has their sender, and its copy, if any, is intact."""
    sender = files[-1].name.who or files[-1].path
    if known.who != sender:
        return False
    return not known.kept_copy or is_intact(known.kept_copy, known.digest)


def add_download(folder: GradesFolder, found: Sequence[Submission]) -> None:
    """Add the named versions of one command.

    The staff may pass the last download again, such as with a new class list. That does not show that the students
    still have these files, so the versions keep their earlier dates.
    """
    last_versions = {s.name: s for s in sorted(folder.versions, key=lambda s: s.date)}
    repeated = {}  # the last versions that `found` has again, by their positions there
    for position, s in enumerate(found):
        if s.name in last_versions and _is_same_upload(s, last_versions[s.name]):
            repeated[position] = last_versions[s.name]
    has_same_names = all(_name_with_folder(last) == _name_with_folder(found[k]) for k, last in repeated.items())
    is_last_download = len(repeated) == len(found) and has_same_names
    for position, s in enumerate(found):
        if last := repeated.get(position):
            date = last.date if is_last_download else s.date
            s = replace(s, date=date, objection=last.objection, former_score=last.former_score)
        if s != last:
            folder.all_versions.append(s)


def _name_with_folder(s: Submission) -> tuple[str, str]:
    """These stay the same if the course is moved or cloned."""
    return s.path.parent.name, s.path.name


def _is_same_upload(s: Submission, other: Submission) -> bool:
    return (s.content, s.late, s.upload, s.receipt) == (other.content, other.late, other.upload, other.receipt)
