"""Random courses with odd names, and the files that Moodle, Canvas, Gradescope or the staff would have for them.

The names of files follow the platforms' sources, and use nothing of the grader: lib/content_zipper.rb of Canvas, and
mod/assign/classes/downloader.php of Moodle. The statuses follow mod/assign/gradingtable.php.
"""

import csv
import io
import json
import random
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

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
FILES = [
    *("raft.py", "raft-1.py", "raft-3b241101-e2bb-4255-8caf-4136c566a962.py", "2026_raft.py", "12_3456_raft.py"),
    *("LATE_7_1234_raft.py", "Ada Bos.py", "raft.zip"),
]
NUMBERS = [7, 12, 2026, 3456, 12345, *range(20101, 20110)]  # of users, participants and groups
DUE, BEFORE, AFTER = "2026-12-20 23:59 -05:00", "2026-12-21 04:30:00.000000000 Z", "2026-12-21 05:30:00.000000000 Z"


class Language(NamedTuple):
    """The texts of a worksheet."""

    participant: str
    titles: dict[str, str]  # by their English meanings, in the order of the columns
    statuses: dict[str, str]  # by their meanings
    delay: str
    extension: str
    remarks: tuple[str, ...]


def _language(participant: str, titles: str, statuses: str, delay: str, extension: str, *remarks: str) -> Language:
    return Language(
        participant,
        dict(
            zip(["Identifier", "ID", "Name", "Status", "Group", "Score", "Max points"], titles.split(","), strict=True)
        ),
        dict(zip(["submitted", "draft", "reopened", "no submission"], statuses.split(","), strict=True)),
        delay,
        extension,
        remarks,
    )


LANGUAGES = [
    _language(
        "Participant ",
        "Identifier,ID number,Full name,Status,Group,Grade,Maximum grade",
        "Submitted for grading,Draft (not submitted),Reopened,No submission",
        "2 hours late",
        "Extension granted until: Monday, 21 December 2026, 11:59 PM",
        *("Graded", "Graded - resubmitted", "Submission changes not allowed", "Ready for release"),
    ),
    _language(
        "参加者",
        "ID,IDナンバー,フルネーム,ステータス,グループ,評点,最大評点",
        "評定のために提出済み,下書き (未提出),再オープン,提出なし",
        "2 時間 遅く提出",
        "次の日時まで延長が許可されました: 2026年 12月 21日 23:59",
        "評定済み",
    ),
    _language(  # invented, so that the grader cannot know it
        "Zorb ",
        "Ux,Ux nar,Plim,Vosk,Grel,Tarn,Tarn mo",
        "Hanta,Skiz (ne hanta),Reova,Nula",
        "tarda 2 hor",
        "Longa: 21.12.2026 23.59",
        "Tarnat",
    ),
]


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
    status: str  # Moodle's, as a key of Language.statuses
    file: str = ""
    has_extension: bool = False
    has_later_attempt: bool = False  # a late one, which the staff has not downloaded

    @property
    def code(self) -> str:
        passed = [test for test, points in TESTS.items() if self.points & points]
        return f"def Make(*a):\n    return {passed}\n"


@dataclass
class RandomCourse:
    platform: str  # "moodle", "canvas", "gradescope", or "" for files that the staff has collected
    has_own_list: bool  # whether the class list is the platform's
    has_groups: bool
    language: Language
    people: list[Person] = field(default_factory=list)
    works: list[Work] = field(default_factory=list)

    def scores(self) -> dict[str, float]:
        """The right scores by the students' IDs, once all questions are answered."""
        tells_lateness = self.platform in ("canvas", "gradescope") or self.has_own_list
        return {
            person.id: round(work.points * (1 - PENALTY * (work.late and tells_lateness)), 2)
            for work in self.works
            for person in work.people
        }

    @property
    def has_worksheet(self) -> bool:
        return self.platform == "moodle" and self.has_own_list

    def listed_name(self, person: Person) -> str:
        return f"{person.last}, {person.first}" if self.platform == "canvas" and self.has_own_list else person.name

    def class_list(self, rng: random.Random) -> str:
        maximum = sum(TESTS.values())
        if not self.has_own_list:
            rows = [[x.name, x.id, x.group or rng.choice(NO_GROUP)] for x in self.people]
            if self.platform == "gradescope":
                return _table(["Name", "SIS User ID", "Group", "Due"], [[*row, DUE] for row in rows])
            return _table(["Name", "SIS User ID", "Group"], rows)
        if self.platform == "canvas":
            rows = [[self.listed_name(x), x.id, str(x.number), "A", ""] for x in self.people]
            points = ["    Points Possible", "", "", "", str(maximum)]
            return _table(["Student", "SIS User ID", "ID", "Section", "Raft (4711)"], [points, *rows])
        texts = self.language
        cells = {work.upload: self._status_cell(work, rng) for work in self.works}
        status = {x: cells[work.upload] for work in self.works for x in work.people}
        nothing = texts.statuses["no submission"]
        rows = [
            [f"{texts.participant}{x.number}", x.id, x.name, status.get(x, nothing), x.group, "", str(maximum)]
            for x in self.people
        ]
        return _table(list(texts.titles.values()), rows)

    def _status_cell(self, work: Work, rng: random.Random) -> str:
        """After a reopening or a withdrawal, the delay is about no file."""
        texts = self.language
        parts = [texts.statuses[work.status]]
        is_about_a_file = work.status in ("submitted", "draft")
        if (work.late or work.has_later_attempt) if is_about_a_file else rng.random() < 0.5:
            parts.append(texts.delay)
        parts += rng.sample(texts.remarks, rng.randint(0, 1))
        if work.has_extension:
            parts.append(texts.extension)
        return " - ".join(parts) + rng.choice(["", " -  -  - "])

    def gradescopes_metadata(self) -> str:
        lines = []
        for work in self.works:
            lines += [f"submission_{work.upload}:", "  :submitters:"]
            for x in work.people:
                lines += [f"  - :name: {json.dumps(x.name)}", f"    :sid: {x.id}"]
            lines.append(f"  :created_at: {AFTER if work.late else BEFORE}")
        return "\n".join(lines)

    def let_a_week_pass(self, rng: random.Random) -> None:
        """Change each work in Moodle. Only a new file and an extension change its lateness."""
        for work in self.works:
            events = ["extension", "file"]
            if work.status != "no submission":  # otherwise the lateness is not known yet
                events += ["reopened", "reopened", "no submission", "draft", "attempt"]
            event = rng.choice(events)
            if event == "extension":
                work.status, work.late, work.has_extension = "submitted", False, True
            elif event == "file":
                unused = sorted(set(range(1, 16)) - {other.points for other in self.works})
                work.status, work.late, work.points = "submitted", True, rng.choice(unused)
            elif event in ("attempt", "draft"):
                work.status, work.has_later_attempt = "draft" if event == "draft" else "submitted", True
            else:
                work.status = event

    def groups_file(self) -> str:
        rows = [[f"{x.last}, {x.first}", str(x.number), x.id, x.group] for x in self.people]
        return _table(["name", "canvas_user_id", "user_id", "group_name"], rows)


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows([header, *rows])
    return text.getvalue()


def random_course(rng: random.Random) -> RandomCourse:
    platform = rng.choice(["canvas", "canvas", "canvas", "moodle", "moodle", "moodle", "gradescope", ""])
    has_own_list = platform in ("canvas", "moodle") and rng.random() < 0.75
    course = RandomCourse(platform, has_own_list, rng.random() < 0.7, rng.choice(LANGUAGES))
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
            status = rng.choice(["submitted"] * 7 + ["draft", "reopened", "no submission"])
            late = status != "no submission" and rng.random() < 0.3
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
    if platform == "gradescope":
        return f"submission_{work.upload}/{file}"
    return f"{work.upload}/{rng.choice([x.name, x.id, f'raft_{x.id}', f'{x.last}_{x.first}', x.group or x.id])}.py"
