"""The grades, scores and answers that a grades folder has seen of one student, for one assignment and one attempt.

A *grade* is a cell of the platform's gradebook, and a *score* is the lab's result. labgrade.results.upload_history
states the rules. The names of the fields are keys in `uploads.json`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Literal, NewType, TypeVar

from labgrade.platforms.common import Status
from labgrade.results.differences import State, Waiting, is_higher
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission

Answer = Literal["kept", "replaced"]
StudentKey = NewType("StudentKey", str)
T = TypeVar("T")


def key_of(student: Student) -> StudentKey:
    """Identify a student in `uploads.json`. The name is the last resort, because it may change during a term."""
    identifiers = " ".join([*student.ids, student.email]).strip()
    return StudentKey(f"student {identifiers or student.name}")


def make_last(items: list[T], item: T) -> None:
    """Move an item to the end of a list, or add it there."""
    items[:] = [other for other in items if other != item]
    items.append(item)


@dataclass(frozen=True)
class PreviousAttempt:
    """The last attempt before the current one whose files the grader has had."""

    files: str = ""  # the digest of the last files that the grader had before the current attempt was handed in
    scores: tuple[float, ...] = ()  # the lab's scores that it may have got, oldest first; no worksheet shows which
    was_kept: bool = False  # whether the staff has kept another grade for it


@dataclass
class StudentHistory:
    # On the platform
    grades: list[str] = field(default_factory=lambda: [""])  # each that gradebooks have had; the last one is the newest
    offered: list[float] = field(default_factory=list)  # the lab's scores that the platform may have, oldest first
    is_cleared: bool = False  # whether the newest grade is empty although an upload with a score has arrived

    # The staff's last answer, and the two numbers that it was about
    answer: Answer | None = None
    answered_grade: str = ""
    answered_score: float | None = None  # None if the lab's score has changed since the answer
    kept_grades: list[str] = field(default_factory=list)  # these outlast their answers, until an `accept`

    # The attempt
    attempt_times: list[str] = field(default_factory=list)  # the times of submission that gradebooks have had
    earlier_attempt_times: list[str] = field(default_factory=list)  # the same before this attempt
    files: str = ""  # the digest of the files that the student has handed in for this attempt
    previous: PreviousAttempt = field(default_factory=PreviousAttempt)

    @property
    def newest_grade(self) -> str:
        return self.grades[-1]

    def for_next_attempt(self, grade: str = "") -> StudentHistory:
        """Return the history with which the student's next attempt begins. It has no grades and no answers.

        If the row still has a `grade`, she has only changed her files. Then a decision to keep that grade holds.
        """
        history = StudentHistory(previous=self.previous)
        if grade and grade in self.kept_grades:
            history.kept_grades = [grade]
        if self.attempt_times and (self.files or self.offered):
            files = self.files or self.previous.files
            history.previous = PreviousAttempt(files, tuple(self.offered), was_kept=self.answer == "kept")
        for time in (*self.earlier_attempt_times, *self.attempt_times):
            if time.strip("-"):
                history.earlier_attempt_times.append(time)
        if not self.attempt_times:  # these scores are from before the first class list, as in moodle.csv
            history.offered = self.offered
        return history

    def see_files(self, submission: Submission, status: Status) -> None:
        """Note to which attempt the graded files belong, given the status of the student's last attempt.

        The first files of a further attempt end the staff's answer, because that answer was about the old files.
        """
        if submission.is_newer_than_list and (self.files or status != "submitted"):
            return  # they may belong to an attempt that the class list lacks
        if status == "reopened" or (status == "draft" and self.previous.files):
            self.previous = replace(self.previous, files=submission.digest)
        elif status == "submitted" and not self._has_only_old_files(submission):
            if self.previous.files and not self.files:
                self.answer = None
            self.files = submission.digest

    def _has_only_old_files(self, submission: Submission) -> bool:
        """Whether the student has begun another attempt, and the graded files are still those from before it."""
        if self.files or not self.previous.files:
            return False
        return submission.is_from_staff or submission.digest == self.previous.files

    def has_accepted_old_files(self, submission: Submission) -> bool:
        """Whether the staff has let older files count for this attempt. Only an `accept` offers their score."""
        return self._has_only_old_files(submission) and bool(self.offered)

    def why_waiting(self, submission: Submission, status: Status, time: str) -> Waiting | None:
        """Say why a row with this status and time of submission must not get the submission's score; None if it may."""
        if time in self.earlier_attempt_times:
            return "old list"
        if status == "reopened":
            return "old list" if submission.is_newer_than_list else "reopened"
        if (
            status == "submitted"
            and self._has_only_old_files(submission)
            and not self.has_accepted_old_files(submission)
        ):
            return "old files"
        return None

    def see_grade(self, grade: str, column: ScoreColumn) -> None:
        """Note the student's grade in a gradebook. A new grade ends the staff's answer."""
        if grade == self.newest_grade:
            return
        # If the grade is one of the lab's scores, the uploads before that score are over. Otherwise all uploads are.
        still_offered = []
        for position, score in enumerate(self.offered):
            if column.is_equal(grade, score):
                still_offered = self.offered[position:]
        if grade in self.grades and not still_offered:  # the gradebook may be an old download
            return
        self._make_newest(grade)
        self.answer = None
        self.offered = still_offered

    def _make_newest(self, grade: str) -> None:
        make_last(self.grades, grade)
        self.is_cleared = False

    def doubt_lowering(self) -> None:
        """End an answer that lets the upload lower a grade."""
        if self.answer == "replaced" and is_higher(self.answered_grade, self.answered_score or 0.0):
            self.answer = None

    def decide(self, answer: Answer, grade: str, score: float) -> None:
        """Store an answer, which also confirms that `grade` is the newest one."""
        self._make_newest(grade)
        self.answer = answer
        self.answered_grade = grade
        self.answered_score = score
        self.kept_grades = [other for other in self.kept_grades if other != grade]
        if answer == "kept":
            self.kept_grades.append(grade)
            if not grade:  # so that an older gradebook, which still has the score, does not count as the newest
                self.offered = []

    def was_answered(self, grade: str, score: float) -> bool:
        """Whether the staff's last answer was about these two numbers, even if that answer has ended."""
        return self.answered_grade == grade and self.answered_score == score

    def has_kept(self, grade: str) -> bool:
        """Whether the staff has kept this grade, or the newest one."""
        return self.answer == "kept" or grade in self.kept_grades

    def state_of(self, grade: str, score: float, column: ScoreColumn, *, is_outdated: bool = False) -> State | None:
        """Decide whether the lab's score replaces a grade, whether the grade is kept, or whether that is still open.

        Return None if there is nothing to decide: the two are equal, or the student has never had a grade.
        `is_outdated` says that the student has changed her files since the grade was given. The lab's scores for the
        files before are then its previous ones.
        """
        if self.answer and self.was_answered(grade, score):
            return self.answer
        if column.is_equal(grade, score):
            return None
        if (grade and grade in self.kept_grades) or (self.answer == "kept" and self.answered_grade == grade):
            return "open"  # the score or the files have changed since
        if not grade:
            return "open" if self.is_cleared or self.newest_grade else None
        for earlier_score in (*self.offered, *(self.previous.scores if is_outdated else ())):
            if earlier_score < score and column.is_equal(grade, earlier_score):
                return "replaced"
        return "open"

    def may_lower_unseen_grade(self, submission: Submission, score: float) -> bool:
        """Whether new files score less than the last upload, which may have arrived after the class list was made."""
        has_new_files = self.files != submission.digest and (bool(self.files) or submission.is_newer_than_list)
        return has_new_files and bool(self.offered) and self.offered[-1] > score
