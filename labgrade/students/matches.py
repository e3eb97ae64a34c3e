"""The result of labgrade.students.matching: which students get the score of which submission."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property

from labgrade.base.questions import Question
from labgrade.platforms.common import Status
from labgrade.students.student import Person, Student
from labgrade.submissions.submission import Submission

Owner = str | frozenset[Person]
"""The name of a team, or else the people who have handed in. Submissions with one owner may replace each other."""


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
        """One row for each person who gets the score: of several, the one with her last time of submission."""
        rows: dict[Person, Student] = {}
        for row in (*self.named, *self.teammates):
            rows[row.who] = max(row, rows.get(row.who, row), key=_time_of)
        return list(rows.values())


def _time_of(row: Student) -> datetime:
    return row.submitted.latest.replace(tzinfo=None) if row.submitted else datetime.min


@dataclass
class Matches:
    """The students of a class's submissions. The keys of all tables are names of submissions."""

    found: dict[str, Match] = field(default_factory=dict)  # the submissions that count for somebody
    replaced: dict[str, str] = field(default_factory=dict)  # those that do not count, each with the newer one
    in_doubt: set[Person] = field(default_factory=set)  # the people to whom an unmatched submission may belong
    questions: defaultdict[str, list[Question]] = field(default_factory=lambda: defaultdict(list))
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
            sender = Student(row=0, name=s.student, ids=(s.id, s.name), email="", group="")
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
