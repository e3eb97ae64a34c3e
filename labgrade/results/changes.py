"""List the scores that a command has changed, by comparing the files that it wrote with those that were there."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Hashable, Mapping
from pathlib import Path
from typing import NamedTuple

from labgrade.base.errors import GradingError
from labgrade.results.grades import has_score, read_grades
from labgrade.results.student_history import key_of
from labgrade.results.upload_history import UploadHistory
from labgrade.store.grades_folder import SCORES, own_file, read_grading, read_submissions
from labgrade.store.kept_roster import load_roster
from labgrade.students.matches import joined_names
from labgrade.students.matching import match
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn, plain_grade
from labgrade.students.student import Student


class Entry(NamedTuple):
    label: str  # of a student or a submission
    score: str


class WrittenScores(NamedTuple):
    """The scores in a grades folder's files. Students and submissions without a score are left out."""

    of_submissions: dict[Hashable, Entry]
    of_students: dict[Hashable, Entry] | None  # None without a class list
    paths: dict[Hashable, str]  # of all submissions, by their names
    without_row: Collection[Hashable] = ()  # the students whose scores are not in the upload, because of their grades


def read_scores(out: Path, roster: Roster | None) -> WrittenScores | None:
    """Read the scores that any release has written; None if the folder has none, or they cannot be read.

    The upload has the titles of `roster`, so it needs the same meanings.
    """
    try:
        grades, grading = read_grades(out)
    except GradingError:
        return None
    of_submissions: dict[Hashable, Entry] = {
        name: Entry(name, f"{g.score:g}") for name, g in grades.items() if has_score(g)
    }
    paths: dict[Hashable, str] = {name: g.path for name, g in grades.items()}
    if not (file := own_file(out, SCORES)).is_file():
        return WrittenScores(of_submissions, None, paths)
    of_students: dict[Hashable, Entry] = {}
    with contextlib.suppress(GradingError):  # a file without scores has no students
        table = Roster.read(file, roster.meanings) if roster else Roster.read(file)
        column = ScoreColumn(table, grading.assignment).index
        for student in table.students:
            if cell := table.cell(student.row, column):
                of_students[_identity(student)] = Entry(student.label, plain_grade(cell))
    if roster is None:
        return WrittenScores(of_submissions, of_students, paths)

    history = UploadHistory.read(out)
    history.follow_renamed(roster)
    without_row = []
    for student in roster.students:
        difference = history.differences.get(key_of(student))
        if difference and difference.state != "replaced":
            of_students[_identity(student)] = Entry(student.label, difference.score)
            without_row.append(_identity(student))
    with contextlib.suppress(GradingError):  # the command reports a list without a column for the scores
        for student in filter(ScoreColumn(roster, grading.assignment).is_excused, roster.students):
            of_students.pop(_identity(student), None)  # a note names her, and nobody should clear her cell
    return WrittenScores(of_submissions, of_students, paths, without_row)


def _identity(student: Student) -> Hashable:
    """A student stays the same with a new name."""
    return student.main_id or student.email or student.name


def complete_old_history(out: Path) -> None:
    """Migrate a history of version 1.9 or earlier, before a command replaces its class list, policy or files."""
    history = UploadHistory.read(out)
    if history.platform is not None or not history.students:
        return
    with contextlib.suppress(GradingError):  # the command may be about to replace a damaged list
        if roster := load_roster(out):
            grading, _ = read_grading(out)
            submissions = read_submissions(out)
            matches = match([s for s in submissions.values() if not s.decisions.removed], roster)
            column = ScoreColumn(roster, grading.assignment)
            history.complete_from(roster, column, matches.by_student(roster, submissions))
            history.store(out)


def open_history(out: Path, before: WrittenScores | None, roster: Roster | None, assignment: str) -> UploadHistory:
    """Read or begin the history of uploads. `before` are the scores that the folder had when the command began."""
    of_submissions = {str(name): float(entry.score) for name, entry in before.of_submissions.items()} if before else {}
    uploaded = (before.of_students or {}) if before else {}
    students = roster.students if roster else ()
    of_students = {x: uploaded[_identity(x)].score for x in students if _identity(x) in uploaded}
    history = UploadHistory.open(out, of_submissions, of_students)
    return history.for_assignment(ScoreColumn(roster, assignment).assignment) if roster else history


def describe_changes(before: WrittenScores | None, now: WrittenScores | None) -> list[str]:
    """A line for each change: of students if both sides are from one kind of class list, or else of submissions."""
    if before is None or now is None:
        return []
    old, new = before.of_students, now.of_students
    if old is None or new is None or (old and new and not old.keys() & new.keys()):
        by_path = {path: name for name, path in now.paths.items()}  # version 1.0 chose other names
        renamed = {name: by_path.get(path, name) for name, path in before.paths.items() if name not in now.paths}
        old, new = {renamed.get(name, name): x for name, x in before.of_submissions.items()}, now.of_submissions
    return _differences(old, new, now.without_row)


def with_new_scores(before: WrittenScores | None, now: WrittenScores | None) -> set[str]:
    """The labels of the students who have got a score, or another one."""
    old, new = ((scores.of_students or {}) if scores else {} for scores in (before, now))
    return {entry.label for student, entry in new.items() if student not in old or old[student].score != entry.score}


def _differences(
    old: Mapping[Hashable, Entry], new: Mapping[Hashable, Entry], without_row: Collection[Hashable]
) -> list[str]:
    suffixes = dict.fromkeys(without_row, ", not in the upload")
    lines = [
        f"{new[key].label}: {score} before, {new[key].score} now{suffixes.get(key, '')}"
        for key, (_, score) in old.items()
        if key in new and new[key].score != score
    ]
    lost = [f"{label}: {score} before, no score now" for key, (label, score) in old.items() if key not in new]
    if added := [f"{label} ({score}{suffixes.get(key, '')})" for key, (label, score) in new.items() if key not in old]:
        lines.append(f"new: {joined_names(added)}")
    if lost:
        lines += [*lost, "an upload never clears a score: to remove one, clear it on the platform"]
    return lines
