"""Decide which scores an upload may have, from the gradebooks, scores and answers that a grades folder has seen.

- The upload fills empty grades, and raises a grade that is still the lab's previous score.
- For each other difference the grader asks, and the upload has no row until the answer.
- An answer holds until one of the two numbers changes.
- If new files score less than the last upload, the grader also asks while no class list shows that upload. Files that
  the staff has named with `regrade --file` do not count as new. The staff cannot keep a score that no list shows,
  because the upload may never have arrived.

An empty grade is a difference if the student has had a grade. An earlier gradebook shows that, or else the grades of
other students, who can have got them only from an upload that also had a row for this one.

An upload may have lowered a grade, and somebody may have raised it again before the next download. So a gradebook that
still has the higher grade ends the answer that let the upload lower it.

Grades and answers belong to one assignment and one attempt. Another column for the scores has a history of its own,
and a student's history begins again with a new attempt on Moodle. There, a reopened row gets nothing until new files
arrive (labgrade.results.attempts has the reason). The rules have no exception for attempts: if a student changes files
that have a grade, the grader asks before it lowers that grade, or replaces a kept one.

A gradebook has no date. If it goes back to a grade that the student had before, it may be an old download, or somebody
may have restored that grade. The student then gets a row only if both readings allow it, and the answer is kept.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, get_args

from labgrade.results.differences import Difference, State, Waiting
from labgrade.results.grades import Grade
from labgrade.results.student_history import Answer, StudentHistory, StudentKey, key_of, make_last
from labgrade.store.grades_folder import UPLOADS, own_file, read_own_file, write_own_file
from labgrade.students.matches import Matches
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn, plain_grade, scaled
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission

Upload = dict[StudentKey, float]
"""The scores in one written `scores.csv` that the gradebook did not have yet."""


@dataclass
class UploadHistory:
    """The contents of `uploads.json`."""

    students: dict[StudentKey, StudentHistory] = field(default_factory=dict)
    # By submission: the scores that were offered, for students whom no class list has had yet
    submissions: dict[str, list[float]] = field(default_factory=dict)
    differences: dict[StudentKey, Difference] = field(default_factory=dict)  # in the last upload
    gradebook: str = ""  # a digest of the class list of the last upload
    notes: list[str] = field(default_factory=list)  # on the last upload, for `status`
    uploads: list[Upload] = field(default_factory=list)
    accepted: dict[StudentKey, list[Difference]] = field(default_factory=dict)  # they outlast the answers
    # Gradebook notices, by submission: why the lab's score may not count. The field's name is a key in stored files.
    remarks: dict[str, str] = field(default_factory=dict)
    assignment: str | None = None  # `ScoreColumn.assignment`; None before the first class list, and up to version 1.8
    platform: str | None = None  # the last one whose own class list the folder has had; None up to version 1.9
    other_assignments: dict[str, UploadHistory] = field(default_factory=dict)  # of the columns that were used before

    @classmethod
    def read(cls, out: Path) -> UploadHistory:
        """Read the history of a grades folder of any version. Raises GradingError."""
        old = read_own_file(out, UPLOADS, _HistoryOfVersion16)
        history = old.converted() if old.last_scores or old.offered or old.kept else read_own_file(out, UPLOADS, cls)
        history._note_old_answers()
        return history

    def _note_old_answers(self) -> None:
        """Mark the kept grades and list the accepted ones. Up to version 1.7, only `students` had the answers."""
        for key, difference in self.differences.items():
            student = self.students[key]
            if student.has_kept(difference.grade):
                self.differences[key] = replace(difference, was_kept=True)
            if difference.state == student.answer == "replaced":
                self.accepted.setdefault(key, [difference])

    @classmethod
    def open(cls, out: Path, of_submissions: Mapping[str, float], of_students: Mapping[Student, str]) -> UploadHistory:
        """Read the history. In a folder of version 1.5 or earlier, begin it with the scores of the last upload."""
        if own_file(out, UPLOADS).exists():
            return cls.read(out)
        history = cls(submissions={name: [score] for name, score in of_submissions.items()})
        for student, cell in of_students.items():
            with contextlib.suppress(ValueError):  # early uploads had all cells of the list, such as "EX"
                history.students[key_of(student)] = StudentHistory(offered=[_number(cell)])
        history.store(out)
        return history

    def for_assignment(self, assignment: str) -> UploadHistory:
        """Return the history of an assignment. It keeps this one, because the staff may come back to its column."""
        if not (assignment and self.assignment) or assignment == self.assignment:
            return replace(self, assignment=assignment or self.assignment or "")
        others = self.other_assignments | {self.assignment: replace(self, other_assignments={})}
        history = others.pop(assignment, UploadHistory(assignment=assignment))
        return replace(history, submissions=self.submissions, platform=self.platform, other_assignments=others)

    def complete_from(self, roster: Roster, column: ScoreColumn, submissions: Mapping[Student, Submission]) -> None:
        """Add the facts that versions up to 1.9 did not store, from the class list and the files of the last upload."""
        if self.assignment is None:
            self.assignment = column.assignment
        self.platform = roster.platform.name
        for student in roster.students:
            history = self.students.get(key_of(student))
            if history is None:
                continue
            difference = self.differences.get(key_of(student))
            is_in_question = difference and difference.state == "open" and not difference.was_kept
            if not history.attempt_times:
                history.attempt_times = [_time_of_attempt(student, roster)]
            if student in submissions:
                history.see_files(submissions[student], student.status)
            if is_in_question and roster.platform.is_attempt_ungraded(roster, student.row):
                # That version has not noticed the new attempt, nor stored whether its files have been downloaded.
                self._begin_attempt(key_of(student)).earlier_attempt_times.clear()

    def store(self, out: Path) -> None:
        write_own_file(out, UPLOADS, self)

    def offer_by_submission(self, grades: Iterable[Grade]) -> None:
        """Note the scores in files that have no row for each student, such as `canvas.csv`."""
        for grade in grades:
            score = scaled(grade.score, grade.max_score, grade.max_in_class_list)
            make_last(self.submissions.setdefault(grade.name, []), score)

    def plan_upload(
        self,
        roster: Roster,
        cells: Mapping[Student, str],
        column: ScoreColumn,
        matches: Matches,
        submissions: Mapping[Student, Submission],
    ) -> dict[Student, str]:
        """Return those of the `cells` that may be uploaded, note them as offered, and update `differences`.

        `submissions` has each student's submission, even if it has no score yet.
        """
        self.platform = roster.platform.name or self.platform or ""
        self.follow_renamed(roster)
        self._see_gradebook(roster, column, submissions)
        self.differences = {}
        uploaded = {}
        for student, cell in cells.items():
            score = _number(cell)
            state = self._decide_row(student, score, submissions[student], roster, column)
            if state:
                self.differences[key_of(student)] = self._difference(student, score, state, column, matches)
            if state in (None, "replaced"):
                uploaded[student] = cell
                # A newer class list may show that these files are late, and then they still count as new.
                if not (submissions[student].is_newer_than_list and self.students[key_of(student)].files):
                    self.confirm_files(student, submissions[student])
        self._note_old_answers()  # version 1.6 stored no difference for an accepted score
        self._note_upload(uploaded, column)
        self.gradebook = _digest_of(roster)
        return uploaded

    def confirm_files(self, student: Student, submission: Submission) -> None:
        """Note that a student's files are no longer new. If her row has a status, `see_files` decides that."""
        if not student.status and key_of(student) in self.students:
            self.students[key_of(student)].files = submission.digest

    def is_new_gradebook(self, roster: Roster) -> bool:
        """Whether the command has passed a class list that differs from the one of the last upload."""
        return bool(roster.paths) and _digest_of(roster) != self.gradebook

    def follow_renamed(self, roster: Roster) -> None:
        """Keep the history of a student who has a new name, login or e-mail address, or whose IDs have a new order."""
        unused_keys = self.students.keys() - set(map(key_of, roster.students))
        for student in roster.students:
            key = key_of(student)
            if key not in self.students and student.ids:
                earlier = _possible_keys(student, unused_keys)
                if len(earlier) == 1:
                    unused_keys.remove(earlier[0])
                    self._rename(earlier[0], key)
            if key in self.accepted:
                self.accepted[key] = [replace(each, student=student.label) for each in self.accepted[key]]

    def _rename(self, old_key: StudentKey, key: StudentKey) -> None:
        tables: list[dict[StudentKey, Any]] = [self.students, self.differences, self.accepted, *self.uploads]
        for table in tables:
            if old_key in table:
                table[key] = table.pop(old_key)

    def _see_gradebook(self, roster: Roster, column: ScoreColumn, submissions: Mapping[Student, Submission]) -> None:
        """Bring each student's history up to date with the grade and the attempt in a gradebook."""
        arrived = self._arrived_rows(roster, column)
        for student in roster.students:
            key = key_of(student)
            submission = submissions.get(student)
            if key not in self.students:
                offered = self.submissions.get(submission.name, []) if submission else []
                self.students[key] = StudentHistory(offered=list(offered))
            history = self.students[key]

            time = _time_of_attempt(student, roster)
            if time in history.earlier_attempt_times:  # an old download, which says nothing about the last attempt
                continue
            is_ungraded = student.status == "reopened" or roster.platform.is_attempt_ungraded(roster, student.row)
            grade = column.grade(student)
            if time not in history.attempt_times:
                if is_ungraded:
                    history = self._begin_attempt(key, grade)
                history.attempt_times.append(time)
            if submission:
                history.see_files(submission, student.status)

            history.see_grade(grade, column)
            if key in arrived and not grade and not is_ungraded:
                history.is_cleared = True
            if roster.paths and grade == history.answered_grade:  # this command has named a class list
                history.doubt_lowering()

    def _begin_attempt(self, key: StudentKey, grade: str = "") -> StudentHistory:
        """Begin a student's history again, for a new attempt or for edited files. A kept `grade` stays kept."""
        self.students[key] = self.students[key].for_next_attempt(grade)
        self.accepted.pop(key, None)
        for upload in self.uploads:
            upload.pop(key, None)
        return self.students[key]

    def _arrived_rows(self, roster: Roster, column: ScoreColumn) -> set[StudentKey]:
        """Return the students whose scores the platform must have imported, to judge by their classmates' grades.

        A grade that equals a score has come from one of the uploads with this score. So the rows that all these uploads
        share were imported, too. At least half of those rows must show in the gradebook, because somebody may have
        entered a few equal grades by hand.
        """
        uploads_with_grade: dict[StudentKey, list[Upload]] = defaultdict(list)
        for student in roster.students:
            key = key_of(student)
            grade = column.grade(student)
            for upload in self.uploads:
                if key in upload and column.is_equal(grade, upload[key]):
                    uploads_with_grade[key].append(upload)
        arrived: set[StudentKey] = set()
        for first, *others in uploads_with_grade.values():
            shared_rows = set(first).intersection(*others)
            shown_rows = shared_rows & uploads_with_grade.keys()
            if len(shown_rows) >= len(shared_rows) / 2:
                arrived |= shared_rows
        return arrived

    def _decide_row(
        self, student: Student, score: float, submission: Submission, roster: Roster, column: ScoreColumn
    ) -> State | None:
        """Apply the rules to a student's row. Return None if the upload can have the score without further ado."""
        history = self.students[key_of(student)]
        grade = column.grade(student)
        if history.answered_score != score:
            history.answered_score = None

        waiting = history.why_waiting(submission, student.status, _time_of_attempt(student, roster))
        is_answered = history.answer is not None and history.was_answered(grade, score)
        if waiting and not is_answered:
            return waiting

        # A gradebook that goes back to an earlier grade may be an old download. So the newest grade must allow the row.
        if history.newest_grade != grade and history.state_of(history.newest_grade, score, column) in ("open", "kept"):
            return "open"
        is_outdated = roster.platform.is_attempt_ungraded(roster, student.row)
        state = history.state_of(grade, score, column, is_outdated=is_outdated)
        if state in ("open", "kept") or is_answered:
            return state
        return "old list" if history.may_lower_unseen_grade(submission, score) else state

    def _difference(
        self, student: Student, score: float, state: State, column: ScoreColumn, matches: Matches
    ) -> Difference:
        """Collect the facts that the texts about a student's grade need."""
        history = self.students[key_of(student)]
        grade = column.grade(student)
        submission = matches.submissions[student.who][0]
        last_grade = ""
        if history.newest_grade != grade:
            last_grade = history.newest_grade or "no grade"
        is_below_last_upload = bool(history.offered) and history.offered[-1] > score
        if state == "replaced":  # the last upload may have the accepted score by now
            is_below_last_upload |= any(each.shows_no_earlier_score for each in self.accepted.get(key_of(student), ()))
        return Difference(
            student.label,
            submission,
            grade,
            f"{score:g}",
            state,
            is_shared=len(matches.students[submission]) > 1,
            last_grade=last_grade,
            is_repeated=state == "open" and history.was_answered(grade, score),
            was_kept=history.has_kept(grade) or (state in get_args(Waiting) and history.previous.was_kept),
            was_offered=score in (*history.previous.scores, *history.offered) or column.is_equal(grade, score),
            other_scores=tuple(other for other in history.previous.scores if other != score),
            is_below_last_upload=is_below_last_upload,
            why_skipped=column.why_skipped(student, score),
        )

    def _note_upload(self, cells: Mapping[Student, str], column: ScoreColumn) -> None:
        """Remember the scores in `scores.csv`, so that a later gradebook can show whether they have arrived."""
        upload = {}
        for student, cell in cells.items():
            key = key_of(student)
            score = _number(cell)
            history = self.students[key]
            if score in history.offered and not any(earlier.get(key) == score for earlier in self.uploads):
                self.uploads.append({key: score})  # an upload with unknown rows, such as canvas.csv, has had it
            make_last(history.offered, score)
            if not (column.is_equal(column.grade(student), score) or column.why_skipped(student, score)):
                upload[key] = score
        if upload and upload not in self.uploads:
            self.uploads.append(upload)

    def had_score_before(self, student: Student) -> bool:
        """Whether an upload has had a score for an attempt before the student's last one."""
        history = self.students.get(key_of(student))
        return history is not None and bool(history.previous.scores)

    def has_accepted_old_files(self, student: Student, submission: Submission) -> bool:
        """Whether the staff has let files from before a student's last, submitted attempt count for it."""
        history = self.students.get(key_of(student))
        return history is not None and student.status == "submitted" and history.has_accepted_old_files(submission)

    def is_gradebook(self, roster: Roster) -> bool:
        """Whether a class list's scores are the students' grades.

        If the grades go to another platform, the staff passes Gradescope's table only for its delays.
        """
        return not (self.platform and roster.is_gradescopes_table)

    def differences_of(self, submission: str, students: Collection[Student]) -> dict[StudentKey, Difference]:
        """Return the differences of a submission by their keys, or only those of some of its students."""
        keys = set(map(key_of, students)) or self.differences
        return {key: each for key, each in self.differences.items() if each.submission == submission and key in keys}

    def open_differences(self) -> dict[StudentKey, Difference]:
        """Return the differences about which the grader prints a question."""
        return {key: each for key, each in self.differences.items() if each.is_asked}

    def has_grade_to_keep(self, key: StudentKey) -> bool:
        """Whether `keep` would leave a student with a grade, or with an empty one that the staff has wanted."""
        difference = self.differences[key]
        if difference.grade or difference.was_kept or difference.state in ("open", "kept"):
            return True
        return not (difference.is_waiting or difference.shows_no_earlier_score)

    def answer(self, differences: Mapping[StudentKey, Difference], answer: Answer) -> None:
        """Store the staff's answer to the question about some differences."""
        for key, difference in differences.items():
            self.students[key].decide(answer, difference.grade, float(difference.score))
            # An earlier `accept` has not replaced a grade that is still in the gradebook.
            self.accepted[key] = [each for each in self.accepted.get(key, ()) if each.grade != difference.grade]
            if answer == "replaced":
                self.accepted[key].append(replace(difference, state="replaced"))


def _possible_keys(student: Student, keys: Collection[StudentKey]) -> list[StudentKey]:
    """Return the keys that have a student's identifiers in another order, or else those that have her main ID."""
    identifiers = set(key_of(student).split())
    reordered = [key for key in keys if set(key.split()) == identifiers]
    return reordered or [key for key in keys if f" {student.main_id} " in f"{key} "]


def _time_of_attempt(student: Student, roster: Roster) -> str:
    """Return the time of a student's last attempt, in the same form for each language if possible."""
    return roster.platform.cell_to_upload(student.time) or student.time


def _digest_of(roster: Roster) -> str:
    return hashlib.sha256(roster.data).hexdigest()


def _number(cell: str) -> float:
    return float(cell.replace(",", "."))


@dataclass
class _KeptInVersion16:
    student: str
    submission: str
    grade: str
    cell: str
    is_in_question: bool
    is_shared: bool


@dataclass
class _HistoryOfVersion16:
    """`uploads.json` as version 1.6 wrote it. The keys begin with "student " or with "submission "."""

    offered: dict[StudentKey, list[float]] = field(default_factory=dict)
    last_scores: dict[str, float] = field(default_factory=dict)
    replaceable: dict[StudentKey, str] = field(default_factory=dict)  # the grades that `accept` has given up
    kept: dict[StudentKey, _KeptInVersion16] = field(default_factory=dict)

    def converted(self) -> UploadHistory:
        history = UploadHistory()
        for key, scores in self.offered.items():
            if key.startswith("submission "):
                history.submissions[key.removeprefix("submission ")] = scores
            else:
                history.students[key] = StudentHistory(offered=scores)
        for key, grade in self.replaceable.items():
            if student := history.students.get(key):  # that version has not stored which of its scores was the last
                student.decide("replaced", plain_grade(grade), student.offered[-1])
        for key, kept in self.kept.items():
            student = history.students.setdefault(key, StudentHistory())
            grade, score = plain_grade(kept.grade), _number(kept.cell)
            student.grades += [f"{offered:g}" for offered in student.offered]  # an older class list may have these
            student.offered = []
            student.decide("kept", grade, score)
            if is_open := kept.is_in_question or grade == "0":  # that version kept a 0 for missing work unasked
                student.answered_score = None
            history.differences[key] = Difference(
                kept.student, kept.submission, grade, f"{score:g}", "open" if is_open else "kept", kept.is_shared
            )
        return history
