"""Random courses with odd names, and the files that Moodle, Canvas or the staff would have for them.

The names of files follow the platforms' sources, and use nothing of the grader: lib/content_zipper.rb of Canvas, and
mod/assign/classes/downloader.php of Moodle.
"""

from __future__ import annotations

import csv
import io
import random
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

TESTS = {f"TestBit{bit}2A": 2**bit for bit in range(4)}  # with their points, so that each Raft has a score of its own
PENALTY = 0.01  # so small that a late score is no other Raft's

FIRST_NAMES = ["Ada", "Ada Maria", "Björn", "Bjorn", "Li", "Na", "Han", "Jean-Luc", "明", "Team", "Anon"]
LAST_NAMES = ["Bos", "O'Brien", "Li", "Solo", "None", "van der Berg", "Ng", "王", "Late", "Al-Sayed", "A"]
GROUPS = [
    *("7", "12", "2026", "0", "Team 7", "Team-7", "team7", "Team_7", "Team", "Team_12", "Team_2026", "7_12", "_7_"),
    *("a_1_b", "a_ 1_2026 _b", "LATE", "Team_LATE", "Anon", "anon_Ab3xY", "N/A", "Solo", "🚀", "🎉", "C++", "C#"),
    *("Ada Bos", "Bos, Ada", "Équipe 1", "=1+1", "v1.2"),
]
NO_GROUP = ["", "-", "N/A", "n.a.", "none", "None", "solo", "0", "no group", "Works alone", "#N/A", "keine"]
FILES = ["raft.py", "raft-1.py", "2026_raft.py", "12_3456_raft.py", "LATE_7_1234_raft.py", "Ada Bos.py", "raft.zip"]
NUMBERS = [7, 12, 2026, 3456, 12345, *range(20101, 20110)]  # of users, participants and groups


@dataclass(eq=False)
class Person:
    first: str
    last: str
    number: int  # the platform's
    id: str  # the university's
    group: str = ""

    @property
    def name(self) -> str:
        return f"{self.first} {self.last}"


@dataclass
class Work:
    """A Raft that one student has handed in, for all of `people`."""

    people: list[Person]
    sender: Person
    points: int
    late: bool
    upload: int  # Canvas's number for the file
    status: str  # Moodle's
    file: str = ""

    @property
    def code(self) -> str:
        passed = [test for test, points in TESTS.items() if self.points & points]
        return f"def Make(*a):\n    return {passed}\n"


@dataclass
class RandomCourse:
    platform: str  # "moodle", "canvas", or "" for files that the staff has collected
    has_own_list: bool  # whether the class list is the platform's
    has_groups: bool
    people: list[Person] = field(default_factory=list)
    works: list[Work] = field(default_factory=list)

    def scores(self) -> dict[str, float]:
        """The right scores by the students' IDs, once all questions are answered."""
        tells_lateness = self.platform == "canvas" or self.has_own_list
        return {
            person.id: round(work.points * (1 - PENALTY * (work.late and tells_lateness)), 2)
            for work in self.works
            for person in work.people
        }

    def class_list(self, rng: random.Random) -> str:
        maximum = sum(TESTS.values())
        if not self.has_own_list:
            rows = [[x.name, x.id, x.group or rng.choice(NO_GROUP)] for x in self.people]
            return _table(["Name", "SIS User ID", "Group"], rows)
        if self.platform == "canvas":
            rows = [[f"{x.last}, {x.first}", x.id, str(x.number), "A", ""] for x in self.people]
            points = ["    Points Possible", "", "", "", str(maximum)]
            return _table(["Student", "SIS User ID", "ID", "Section", "Raft (4711)"], [points, *rows])
        status = {x: work.status + " - 2 hours late" * work.late for work in self.works for x in work.people}
        rows = [
            [f"Participant {x.number}", x.id, x.name, status.get(x, "No submission"), x.group, "", str(maximum)]
            for x in self.people
        ]
        return _table(["Identifier", "ID number", "Full name", "Status", "Group", "Grade", "Maximum grade"], rows)

    def groups_file(self) -> str:
        rows = [[f"{x.last}, {x.first}", str(x.number), x.id, x.group] for x in self.people]
        return _table(["name", "canvas_user_id", "user_id", "group_name"], rows)


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([header, *rows])
    return text.getvalue()


def random_course(rng: random.Random) -> RandomCourse:
    platform = rng.choice(["canvas", "canvas", "canvas", "moodle", "moodle", ""])
    course = RandomCourse(platform, bool(platform) and rng.random() < 0.7, rng.random() < 0.7)
    names = [("Ada", "Bos"), *((rng.choice(FIRST_NAMES), rng.choice(LAST_NAMES)) for _ in range(8))]
    for k, ((first, last), number) in enumerate(zip(names, rng.sample(NUMBERS, len(names)), strict=True)):
        course.people.append(Person(first, last, number, f"s{4000 + k}"))
    # Only the platform's own list can show that "N/A" or "🚀" is a real group
    usable = (
        GROUPS if course.has_own_list else [name for name in GROUPS if name not in ("0", "N/A", "Solo", "🚀", "🎉")]
    )
    groups = rng.sample(usable, 4) if course.has_groups else []
    for person in course.people:
        person.group = rng.choice([*groups, ""])
    teams = [[x for x in course.people if x.group == group] for group in groups]
    teams = [*filter(None, teams), *([x] for x in course.people if not x.group)]
    for k, (team, points) in enumerate(zip(teams, rng.sample(range(1, 16), len(teams)), strict=True)):
        if k == 0 or rng.random() < 0.8:
            status = rng.choice(["Submitted for grading"] * 8 + ["Draft (not submitted)", "No submission"])
            late = status != "No submission" and rng.random() < 0.3
            work = Work(team, rng.choice(team), points, late, 20104 + 100 * k, status)
            work.file = _file_name(platform, work, rng, group_number=NUMBERS[k])
            course.works.append(work)
    return course


def _file_name(platform: str, work: Work, rng: random.Random, group_number: int) -> str:
    x, file = work.sender, rng.choice(FILES)
    if platform == "canvas":
        name = re.sub(r"_(\d+)_", r"\1", x.group or f"{x.last}, {x.first}").lower()
        start = re.sub(r"\W", "", "_".join([name, *["LATE"] * work.late, str(x.number)]))
        return f"{start}_{work.upload}_{file}"
    if platform == "moodle":
        name = re.sub(r"""[&<>"`|':\\/]""", "", (x.group or x.name).replace("_", " "))
        return f"{name}_{group_number if x.group else x.number}_assignsubmission_file{rng.choice('_/')}{file}"
    return f"{work.upload}/{rng.choice([x.name, x.id, f'raft_{x.id}', f'{x.last}_{x.first}', x.group or x.id])}.py"
