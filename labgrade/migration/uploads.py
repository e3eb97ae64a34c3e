"""Convert the history of uploads into offers, and into the staff's answers about grades.

Version 1.6 introduced `uploads.json`, and 1.7 changed its form. Before that, only the last upload itself is known.
"""

import contextlib
import re
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from msgspec import Struct, field

from labgrade.base.errors import GradingError
from labgrade.migration.offers import Offer
from labgrade.migration.old_folder import OldFolder
from labgrade.migration.version_2_0 import PLATFORM_CSV
from labgrade.store.course import Course
from labgrade.store.decisions import Decision, Keep, Replace
from labgrade.store.grades_folder import SCORES
from labgrade.store.places import TICK
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn, plain_grade
from labgrade.students.student import Student

UPLOADS = "uploads.json"


class PreviousAttempt(Struct):
    scores: list[float] = []


class StudentHistory(Struct):
    offered: list[float] = []  # the scores that the platform may have, the oldest first
    previous: PreviousAttempt = field(default_factory=PreviousAttempt)
    is_cleared: bool = False  # whether the grade is empty, although an upload has arrived
    answer: str | None = None  # "kept" or "replaced"; None if it has ended
    answered_grade: str = ""
    answered_score: float | None = None


class Difference(Struct):
    state: str  # "kept", "replaced", "reopened", or the kind of an open question


class UploadHistory(Struct):
    students: dict[str, StudentHistory] = {}  # by `_old_key`
    submissions: dict[str, list[float]] = {}  # offered without a platform's class list
    differences: dict[str, Difference] = {}
    assignment: str | None = None
    other_assignments: dict[str, UploadHistory] = {}


class OldUploads:
    """`names` has the new name of each submission. Raises GradingError and OSError."""

    def __init__(self, old: OldFolder, course: Course, names: dict[str, str]) -> None:
        self._course = course
        self._date = course.lists.current.date if course.lists.current else None
        self._earlier_date = self._date - TICK if self._date else None  # stands for any list before the kept one
        self._students = {_old_key(x): x for x in (course.roster.students if course.roster else ())}
        self._by_number: dict[str, list[float]] = {}  # the offers in canvas.csv and moodle.csv
        fields = old.read(UPLOADS, dict[str, Any])
        self._history = _of_version_1_6(fields) if "last_scores" in fields else old.read(UPLOADS, UploadHistory)
        if not fields:
            self._read_last_upload(old)
        has_platforms_list = course.roster and course.roster.platform
        for name, scores in self._history.submissions.items():
            current = course.everybody.get(names.get(name, ""))
            if current and current.upload.id and not has_platforms_list:
                self._by_number[current.upload.id] = scores

    def offers(self) -> list[Offer]:
        """The last score of each student counts as part of one upload, made for the kept class list."""
        column = self._history.assignment or (self._course.column.assignment if self._course.column else "")
        series: list[tuple[str, str, list[float], datetime | None, datetime | None]] = []
        for number, scores in self._by_number.items():
            series.append((number, "", scores, None, None))
        for assignment, history in {**self._history.other_assignments, column: self._history}.items():
            for key, student in history.students.items():
                last_date = self._date if student.offered and not student.is_cleared else self._earlier_date
                scores = [*student.previous.scores, *student.offered]
                series.append((self._key(key), assignment, scores, self._earlier_date, last_date))
        last_upload = max((len(scores) for _, _, scores, _, _ in series), default=0)
        offers = []
        for key, assignment, scores, date, last_date in series:
            for upload, score in enumerate(scores, 1 + last_upload - len(scores)):
                offers.append(Offer(upload, key, score, assignment, last_date if upload == last_upload else date))
        return sorted(offers, key=lambda offer: offer.upload)

    def answers(self) -> Iterator[Decision]:
        for key, student in self._history.students.items():
            if student.answered_score is None:
                continue
            label = self._students[key].label if key in self._students else ""
            numbers = self._key(key), student.answered_grade, student.answered_score, label
            if student.answer == "kept":
                yield Keep(*numbers)
            elif student.answer == "replaced":
                yield Replace(*numbers, class_list=self._date)

    def without_row(self) -> set[str]:
        """Return the keys of the students whose rows waited for an answer."""
        states = {self._key(key): each.state for key, each in self._history.differences.items()}
        return {key for key, state in states.items() if state in ("open", "old files", "old list")}

    def _key(self, old_key: str) -> str:
        if old_key in self._students:
            return self._students[old_key].key
        identifiers = old_key.removeprefix("student ")
        first_id = re.search(r"\S*[\d@]\S*", identifiers)  # also the number in "Participant 1234"
        return first_id[0] if first_id else identifiers

    def _read_last_upload(self, old: OldFolder) -> None:
        for name in PLATFORM_CSV:
            self._by_number |= {row.key: [score] for row, score in self._scores_in(old, name)}
        roster = self._course.roster
        for row, score in self._scores_in(old, SCORES):
            students = roster.with_key(row.key) if roster else ()
            if students and students[0].who in self._course.matches.submissions:  # early uploads had all grades
                self._history.students[_old_key(students[0])] = StudentHistory([score])

    def _scores_in(self, old: OldFolder, name: str) -> Iterator[tuple[Student, float]]:
        with contextlib.suppress(GradingError, FileNotFoundError):  # a file without scores has no students
            table = Roster(old.file(name).read_bytes(), name, self._course.decisions.meanings)
            column = ScoreColumn(table, self._course.grading.assignment)
            for row in table.students:
                with contextlib.suppress(ValueError):  # such as "EX"
                    yield row, float(column.grade(row))


def _old_key(student: Student) -> str:
    return f"student {' '.join([*student.ids, student.email]).strip() or student.name}"


def _of_version_1_6(fields: dict[str, Any]) -> UploadHistory:
    history = UploadHistory()
    for key, scores in fields["offered"].items():
        if key.startswith("submission "):
            history.submissions[key.removeprefix("submission ")] = scores
        else:
            student = history.students[key] = StudentHistory(scores)
            if key in fields["replaceable"]:
                student.answer, student.answered_score = "replaced", scores[-1]
                student.answered_grade = plain_grade(fields["replaceable"][key])
    for key, kept in fields["kept"].items():
        grade, score = plain_grade(kept["grade"]), float(plain_grade(kept["cell"]))
        student = history.students[key] = StudentHistory()
        if kept["is_in_question"] or grade == "0":  # this version kept a 0 for missing work unasked
            history.differences[key] = Difference("open")
        else:
            student.answer, student.answered_grade, student.answered_score = "kept", grade, score
    return history
