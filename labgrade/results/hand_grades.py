"""Keep the grades that the staff has entered on the platform by hand.

The class list shows the platform's grades, but not who entered them. So the grades folder remembers each score that it
has offered for upload. Any other grade in the class list is the staff's own, and the upload has no row for its student.
"""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from labgrade.results.changes import WrittenScores
from labgrade.results.grades import Grade
from labgrade.store.grades_folder import UPLOADS, own_file, read_own_file, write_own_file
from labgrade.students.matching import Matches
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn, scaled
from labgrade.students.student import Student
from labrpc.harness.wording import one_line


@dataclass(frozen=True)
class KeptGrade:
    """A grade that was entered by hand, and that differs from the lab's score."""

    student: str  # the label
    submission: str
    grade: str  # as the class list has it
    cell: str  # the lab's score on the same scale
    score: float  # in the lab's points
    is_in_question: bool  # whether the lab's score has changed since the grade was entered
    is_shared: bool  # whether the submission has other students

    def describe(self) -> str:
        return f"the grade {one_line(self.grade)} that was entered by hand, not the lab's {self.cell}"

    def command(self, out: str, answer: str = "accept") -> str:
        """Return a command about this grade. `accept` lets the lab's score replace it."""
        return f"{answer} {out} {shlex.quote(self.student) if self.is_shared else self.submission}"

    def question(self, out: str) -> str:
        return (
            f"{self.student} has the grade {one_line(self.grade)}, which was entered by hand, and since then the lab's "
            f"score has changed to {self.cell}. Replace the grade with `{self.command(out)}`, or keep it with "
            f"`{self.command(out, 'remove')}`"
        )


@dataclass
class UploadHistory:
    """The contents of `uploads.json`.

    Its keys stand for students. Scores are also stored under their submissions, because the class list may come later
    than the first upload, or identify the students in another way.
    """

    offered: dict[str, list[float]] = field(default_factory=dict)  # each score that an upload has had
    # The lab's points at the last upload, or when the staff last confirmed a grade of its own
    last_scores: dict[str, float] = field(default_factory=dict)
    replaceable: dict[str, str] = field(default_factory=dict)  # grades that `accept` lets the upload replace
    kept: dict[str, KeptGrade] = field(default_factory=dict)  # in the last upload

    @classmethod
    def read(cls, out: Path) -> UploadHistory:
        """Raises GradingError."""
        return read_own_file(out, UPLOADS, cls)

    @classmethod
    def open(cls, out: Path, before: WrittenScores | None, roster: Roster | None, assignment: str) -> UploadHistory:
        """Read the history, or begin it. `before` are the scores that the folder had when the command began.

        Earlier releases have not stored what they offered. So in their folders, any grade that the class list has at
        this moment may come from an upload, and the next upload replaces it as theirs would have.
        """
        if own_file(out, UPLOADS).exists():
            return cls.read(out)
        history = cls()
        if before:
            for name, entry in before.of_submissions.items():
                history.offer(_key_of_submission(str(name)), float(entry.score), float(entry.score))
        if before and roster:
            column = ScoreColumn(roster, assignment)
            history.replaceable = {_key_of(x): column.grade(x) for x in roster.students if column.grade(x)}
            for student in roster.students:
                with contextlib.suppress(KeyError, ValueError):  # early uploads had all cells of the list, such as "EX"
                    uploaded = (before.of_students or {})[student.who].score
                    history.offered[_key_of(student)] = [float(uploaded.replace(",", "."))]
        history.store(out)
        return history

    def store(self, out: Path) -> None:
        write_own_file(out, UPLOADS, self)

    def offer(self, key: str, points: float, score: float) -> None:
        """Note that an upload has `points` for a student or a submission, which stand for the lab's `score`."""
        self.offered[key] = sorted({*self.offered.get(key, ()), points})
        self.last_scores[key] = score

    def offer_by_submission(self, grades: Iterable[Grade]) -> None:
        """Note the scores in files that have no row for each student, such as `canvas.csv`."""
        for g in grades:
            self.offer(_key_of_submission(g.name), scaled(g.score, g.max_score, g.max_in_class_list), g.score)

    def plan_upload(
        self, cells: Mapping[Student, str], column: ScoreColumn, matches: Matches, grades: Mapping[str, Grade]
    ) -> dict[Student, str]:
        """Return the cells to upload, and note them as offered. The other students are in `kept` afterwards."""
        is_first_upload = not self.last_scores
        listed = {_key_of(student): grade for student, grade in column.grades().items()}
        self.replaceable = {key: grade for key, grade in self.replaceable.items() if listed.get(key) == grade}
        kept_before, self.kept = self.kept, {}
        uploaded = {}
        offers = []
        for student, cell in cells.items():
            key, name = _key_of(student), matches.submissions[student.who][0]
            keys = key, _key_of_submission(name)
            points, score = float(cell.replace(",", ".")), grades[name].score
            known = [points, *(offered for key in keys for offered in self.offered.get(key, ()))]
            if key not in listed or key in self.replaceable or column.has_one_of(student, known):
                uploaded[student] = cell
                offers += [(key, points, score) for key in keys]
                continue
            old = kept_before.get(key)
            is_answered = old and old.is_in_question and old.score == score and old.grade != listed[key]
            if is_first_upload or is_answered:
                self.last_scores[key] = score
            last_score = self.last_scores.get(key, self.last_scores.get(keys[1]))
            if last_score is not None:
                self.last_scores[key] = last_score  # a partner's upload changes the submission's entry
            is_shared = len(matches.students[name]) > 1
            self.kept[key] = KeptGrade(student.label, name, listed[key], cell, score, last_score != score, is_shared)
        for offer in offers:
            self.offer(*offer)
        return uploaded

    def kept_for(self, submission: str, students: Collection[Student]) -> dict[str, KeptGrade]:
        """Return the kept grades of a submission by their keys, or only those of some of its students."""
        keys = set(map(_key_of, students)) or self.kept
        return {key: kept for key, kept in self.kept.items() if kept.submission == submission and key in keys}

    def allow_replacing(self, kept_grades: Mapping[str, KeptGrade]) -> None:
        self.replaceable |= {key: kept.grade for key, kept in kept_grades.items()}

    def confirm(self, kept_grades: Mapping[str, KeptGrade]) -> None:
        """Keep grades without a question, until the lab's score changes again."""
        self.last_scores |= {key: kept.score for key, kept in kept_grades.items()}


def _key_of(student: Student) -> str:
    """A student's name may change during a term."""
    return f"student {' '.join([*student.ids, student.email]).strip() or student.name}"


def _key_of_submission(name: str) -> str:
    return f"submission {name}"
