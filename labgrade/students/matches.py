"""The result of labgrade.students.matching: which students get the score of which submission."""

from __future__ import annotations

import shlex
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from labgrade.base.program import PROGRAM
from labgrade.platforms.common import ExportName, Status
from labgrade.students.roster import Roster
from labgrade.students.student import Person, Student
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import shown_path

Owner = str | frozenset[Person]
"""The name of a team, or else the people who have handed in. Submissions with one owner may replace each other."""


class Command(NamedTuple):
    """A command of the grader that answers a question."""

    name: str
    arguments: str  # those after the grades folder


class Question:
    """A question for the staff, made of texts and commands."""

    def __init__(self, *parts: str | Command) -> None:
        self._parts = parts

    def text_for(self, out: Path) -> str:
        """Return the question, with the grades folder `out` in its commands."""
        text = ""
        for part in self._parts:
            if isinstance(part, Command):
                text += f"`{PROGRAM} {part.name} {shlex.quote(shown_path(out))} {part.arguments}`"
            else:
                text += part
        return text


class UnclearFile(NamedTuple):
    """A file whose name can be read in several ways."""

    name: str
    readings: list[ExportName]


@dataclass
class Match:
    """The students of one submission."""

    owner: Owner
    named: list[Student]  # the students to whom the file points, by their own names or by their group's name
    authors: list[Student]  # those of `named` to whom the file points by their own names
    teammates: list[Student] = field(default_factory=list)  # they share the score, because they have no submission
    is_named_after_group: bool = False  # by a platform
    is_guess: bool = False  # whether the file has only a part of the student's name

    @property
    def students(self) -> list[Student]:
        """One row for each person who gets the score. Of a person's several rows, the one that is most late counts."""
        rows: dict[Person, Student] = {}
        for row in (*self.named, *self.teammates):
            if row.who not in rows or _lateness(row) >= _lateness(rows[row.who]):
                rows[row.who] = row
        return list(rows.values())


def _lateness(row: Student) -> tuple[bool, bool, int]:
    """Return a key that sorts rows: first those that do not tell, then punctual ones, then late ones by their delay."""
    return row.late is not None, row.late is True, row.delay.least


@dataclass
class Matches:
    """The students of a class's submissions. The keys of all tables are names of submissions."""

    found: dict[str, Match] = field(default_factory=dict)  # the submissions that count for somebody
    replaced: dict[str, str] = field(default_factory=dict)  # those that do not count, each with the newer one
    unclear: dict[str, UnclearFile] = field(default_factory=dict)  # those whose sender the staff must choose
    strangers: list[str] = field(default_factory=list)  # those that point to nobody in the class list
    in_doubt: set[Person] = field(default_factory=set)  # the people to whom an unmatched submission may belong
    questions: list[Question] = field(default_factory=list)
    whole_names: Collection[str] = ()  # of all students, with their IDs and addresses, in the form of `letters`
    _spellings: dict[str, set[str]] = field(default_factory=dict, compare=False)  # cached: a command may name many

    @cached_property
    def students(self) -> dict[str, list[Student]]:
        """The students who get the score of each submission."""
        return {name: match.students for name, match in self.found.items()}

    @cached_property
    def submissions(self) -> defaultdict[Person, list[str]]:
        """The names of the submissions whose scores each person gets."""
        names = defaultdict(list)
        for name, students in self.students.items():
            for student in students:
                names[student.who].append(name)
        return names

    @cached_property
    def have_own(self) -> set[Person]:
        """The people to whom a submission points. Teammates who only share a score are not among them."""
        return {student.who for match in self.found.values() for student in match.named}

    def by_student(self, roster: Roster, submissions: Mapping[str, Submission]) -> dict[Student, Submission]:
        """Return the submission for each row of the class list that has one. Of several, return the first."""
        found = {}
        for student in roster.students:
            if names := self.submissions[student.who]:
                found[student] = submissions[names[0]]
        return found

    def questions_for(self, out: Path) -> list[str]:
        return [question.text_for(out) for question in self.questions]

    def names(self, submission: str) -> str:
        """Return the names of a submission's students, as the class list has them."""
        return joined_names([student.label for student in self.students.get(submission, ())])

    def authors(self, submission: str) -> list[Student]:
        """Return the students whom a submission's file names in person."""
        return self.found[submission].authors if submission in self.found else []

    def partners(self, submission: str) -> list[Student]:
        """Return the students who get a submission's score only because of their group."""
        authors = {student.who for student in self.authors(submission)}
        return [student for student in self.students.get(submission, ()) if student.who not in authors]

    def owner(self, submission: str) -> Owner:
        """Return a submission's owner. An unmatched submission stands for itself."""
        return self.found[submission].owner if submission in self.found else submission

    def is_named_after_group(self, submission: str) -> bool:
        return submission in self.found and self.found[submission].is_named_after_group

    def spellings(self, s: Submission) -> set[str]:
        """Return the texts by which a user may call a submission, in the form of `letters`."""
        if s.name not in self._spellings:
            # The names that Moodle or Canvas gave the file count like those of a student in the class list.
            sender = Student(row=0, name=s.student, ids=(s.id, s.name), email="", group="", late=None)
            people = [sender, *self.students.get(s.name, ())]
            self._spellings[s.name] = {"".join(name) for student in people for name in student.names}
        return self._spellings[s.name]

    def status(self, s: Submission) -> Status:
        """Return the status of a submission in the class list of the platform from which it came."""
        if not s.platform.lists_status:
            return ""
        students = self.authors(s.name) or self.students.get(s.name, [])
        statuses: list[Status] = [student.status for student in students if student.status]
        if "submitted" in statuses:
            return "submitted"
        return statuses[0] if statuses else ""


def joined_names(names: Sequence[str]) -> str:
    """Join names with commas, or with semicolons if a name has a comma of its own."""
    separator = "; " if any("," in name for name in names) else ", "
    return separator.join(names)
