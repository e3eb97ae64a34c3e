"""Recognise a submission that a grades folder already knows: unchanged, moved, or handed in again."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.export_names import names_a_person
from labgrade.grades_folder import read_earlier_attempts
from labgrade.last_attempt import MAX_SECONDS_APART, time_of
from labgrade.roster import Roster
from labgrade.students import match
from labgrade.submissions import Submission, examine


def with_known_names(
    found: Sequence[Submission], earlier: Mapping[str, Submission], roster: Roster | None
) -> list[Submission]:
    """Give submissions the names under which they have results. Each test is tried for all before the next one."""
    names: dict[str, str] = {}  # known names, by the names in `found`
    twins = _twin_folders(found, earlier.values())
    now, before = match(found, roster), match([s for s in earlier.values() if not s.removed], roster)

    def is_same(s: Submission, known: Submission) -> bool:
        return s.who == known.who or s.path == known.path

    def is_renamed(s: Submission, known: Submission) -> bool:
        """A student's name may change, and it appears when an anonymous grading ends."""
        return s.id != "" != s.platform and (s.platform, s.id) == (known.platform, known.id)

    def is_moved(s: Submission, known: Submission) -> bool:
        if s.platform or known.platform or _file_of(s) != _file_of(known):
            return False
        return not known.path.exists() or known.path.samefile(s.path) or (_folder_of(s), _folder_of(known)) in twins

    def is_of_same_student(s: Submission, known: Submission) -> bool:
        """The class list tells that files with other names are the same student's."""
        people = {student.who for student in now.students.get(s.name, ())} & now.have_own & before.have_own
        return any(known.name in before.submissions[who] for who in people)

    for fits in (is_same, is_renamed, is_moved, is_of_same_student):
        for s in (s for s in found if s.name not in names):
            free = [known for known in earlier.values() if fits(s, known) and known.name not in names.values()]
            if free:
                names[s.name] = min(free, key=lambda known: known.digest != s.digest).name
    return [replace(s, name=names.get(s.name, s.name)) for s in found]


def continued(s: Submission, before: Submission | None) -> Submission:
    """Carry the decisions about a stored submission over to the files that were found for it now."""
    if before is None:
        return s
    if before.rejected:
        s = examine(s.name, list(s.files or (s.path,)), before.rejected)
    removed = before.removed and s.has_same_files(before)
    return replace(s, late=before.late, decided=before.decided, assigned=before.assigned, removed=removed)


def is_older_attempt(s: Submission, stored: Submission, out: Path) -> bool:
    """Whether a command names an older attempt than the one that has been graded, whose files are still there."""
    if stored.removed or s.has_same_files(stored) or not stored.path.exists() or stored.path in (s.path, *s.files):
        return False
    if any(s.path == old.path and s.has_same_files(old) for old in read_earlier_attempts(out, s.name)):
        return True
    if s.platform == stored.platform == "moodle":
        return time_of([stored.path]) - time_of([s.path]) > MAX_SECONDS_APART
    return 0 < s.upload < stored.upload


def _twin_folders(found: Sequence[Submission], earlier: Collection[Submission]) -> set[tuple[Path, Path]]:
    """Pairs of a folder that is graded now and one that was graded before, of which it is a copy or a later download.

    Both have a student's file with the same name and content.
    """
    folders = {(_file_of(known), known.digest): _folder_of(known) for known in earlier if known.digest}
    return {(_folder_of(s), folders[key]) for s in found if (key := (_file_of(s), s.digest)) in folders}


def _file_of(submission: Submission) -> Path:
    """The file's name. If many students may use this name, as with raft.py, the folder's name comes before it."""
    return submission.path.relative_to(_folder_of(submission))


def _folder_of(submission: Submission) -> Path:
    """The folder with the submissions of the class."""
    path = submission.path
    return path.parent if names_a_person(path.stem) else path.parent.parent
