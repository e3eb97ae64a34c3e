"""A generated term of ordinary downloads and corrections: after each command, every student has the true score.

Unlike in test_grade_term.py, no command fails and no layout is unclear, so the grader may withhold nothing.
"""

import itertools
import os
import random
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest

from labgrade.running import batch
from support.course.small_course import POLICY
from support.course.small_course import course as course
from support.course.term_model import ALL_POINTS, TESTS, raft

STUDENTS = {"abos": "Ada Bos", "abos2": "Al Bosman", "cfox": "Cy Fox", "droe": "Dan Roe"}  # by login
ZONE = timezone(timedelta(hours=-5))
DUE = datetime(2020, 12, 20, 0, 30, tzinfo=ZONE)  # 12:30 AM
EXTENSION = DUE + timedelta(days=9, hours=12)
SPELLINGS = [
    "%Y-%m-%d %H:%M %z",
    "%Y-%m-%dT%H:%M:%S%z",
    "%d.%m.%Y, %H:%M GMT%z",
    "%m/%d/%Y %I:%M %p %z",
    "%d/%m/%Y %I:%M:%S%p UTC%z",
]


@dataclass(frozen=True)
class Attempt:
    number: int
    time: datetime
    points: int
    students: frozenset[str]


class Term:
    """The platform, and the attempts that should count. A subclass writes the downloads and the class list."""

    def __init__(self, course, rng):
        self.course = course
        self.rng = rng
        self.numbers = itertools.count(5000)
        self.now = DUE - timedelta(hours=rng.choice([4, 14]))
        self.active = {}  # each student's attempt on the platform
        self.attempts = []
        self.extended = set()
        self.downloads = {}  # by folder: `active` when it was made
        self.history = []  # the same for all downloads, also for overwritten ones
        self.latest = ""
        self.corrections = {}  # by the number of an active attempt: the attempt that counts in its place

    def run(self):
        for student in list(STUDENTS)[1:]:
            self.hand_in(student)
        self.download()
        staff = [self.grade_old_download, self.grade_sent_file, self.choose_earlier_attempt, self.repair]
        for _ in range(4):
            self.rng.choice(staff)()
            self.check()
            for student in self.rng.sample(list(STUDENTS), self.rng.randint(1, 2)):
                self.rng.choice(self.actions())(student)
            self.download()
            self.check()

    def check(self):
        expected = {}
        for student, active in self.active.items():
            attempt = self.corrections.get(active.number, active)
            expected[STUDENTS[student]] = attempt.points / (2 if self.is_late(attempt.time, active.students) else 1)
        assert {name: float(score) for name, score in self.course.upload().items()} == expected

    # -- the students

    def actions(self):
        return [self.hand_in, self.hand_in, self.extend]

    def hand_in(self, student):
        self.now += timedelta(hours=self.rng.randint(1, 5))
        group = self.active[student].students if student in self.active else frozenset([student])
        self.attempts.append(Attempt(next(self.numbers), self.now, self.rng.randint(0, ALL_POINTS), group))
        self.active |= dict.fromkeys(sorted(group), self.attempts[-1])

    def extend(self, student):
        """A student who needed a correction is the likeliest one to get an extension."""
        corrected = [other for other, attempt in self.active.items() if attempt.number in self.corrections]
        self.extended.add(self.rng.choice(corrected or [student]))

    def is_late(self, time, students):
        return time > DUE and not students <= self.extended

    # -- the staff

    def download(self):
        self.now += timedelta(minutes=10)
        self.latest = self.next_folder()
        self.downloads[self.latest] = dict(self.active)
        numbers = {attempt.number for attempt in self.active.values()}
        self.corrections = {number: x for number, x in self.corrections.items() if number in numbers}
        for attempt in self.active.values():
            self.unpack(self.file_of(attempt), raft(attempt.points, attempt.number), attempt.time)
        self.write_lists()
        if "nothing tells" in self.course.grade("--roster=class.csv", files=f"{self.latest}/*"):
            assert self.active in self.history, "only an export that equals a replaced one may cause a question"
            self.course.grade("--newest", files=f"{self.latest}/*")
        self.history.append(dict(self.active))

    def next_folder(self):
        return f"download{len(self.downloads)}"

    def unpack(self, name, text, time):
        self.course.write(f"{self.latest}/{name}", text)
        os.utime(f"{self.latest}/{name}", (time.timestamp(),) * 2)

    def grade_old_download(self):
        self.course.grade(files=f"{self.rng.choice(list(self.downloads))}/*")

    def grade_sent_file(self):
        student = self.rng.choice(list(STUDENTS))
        points = self.rng.randint(0, ALL_POINTS)
        file = f"mail/{next(self.numbers)}/sent.py"
        self.course.write(file, raft(points, file))
        self.course.run("regrade", "out", student, f"--file={file}", status=0 if student in self.active else 2)
        if active := self.active.get(student):
            self.corrections[active.number] = replace(self.corrections.get(active.number, active), points=points)

    def choose_earlier_attempt(self):
        for folder, attempts in self.downloads.items():
            for student, old in attempts.items():
                active = self.active[student]
                if old.number < active.number and old.students == active.students and old.time <= DUE:
                    file = Path(folder, self.file_of(old))
                    if file.read_text() == raft(old.points, old.number):
                        self.course.run("regrade", "out", student, f"--file={Path(*file.parts[:2])}")
                        self.corrections[active.number] = old
                        return

    def repair(self):
        attempt = self.rng.choice(list(self.active.values()))
        if attempt.number not in self.corrections:
            Path(self.latest, self.file_of(attempt)).write_text(raft(ALL_POINTS, f"repaired {next(self.numbers)}"))
            self.course.grade(files=f"{self.latest}/*")
            self.corrections[attempt.number] = replace(attempt, points=ALL_POINTS)


def user_of(student):
    return 11 + list(STUDENTS).index(student)


class Canvas(Term):
    def file_of(self, attempt):
        (student,) = attempt.students
        first, last = STUDENTS[student].lower().split()
        late = "_LATE" if self.is_late(attempt.time, attempt.students) else ""
        return f"{last}{first}{late}_{user_of(student)}_{attempt.number}_raft.py"

    def write_lists(self):
        rows = [f"{name},{user_of(student)},{student},A," for student, name in STUDENTS.items()]
        head = ["Student,ID,SIS Login ID,Section,Raft (47)", f"Points Possible,,,,{ALL_POINTS}"]
        self.course.write("class.csv", "\n".join([*head, *rows]))


class WithDates(Term):
    """The class list has the deadlines, and for Moodle's files also the times of the attempts."""

    def write_lists(self):
        spelling = self.rng.choice(SPELLINGS)
        rows = ["Name,ID,Due,Extension,Submitted"]
        for student, name in STUDENTS.items():
            extension = f"{EXTENSION:{spelling}}" if student in self.extended else ""
            time = f"{self.active[student].time.astimezone(UTC):%Y-%m-%d %H:%M UTC}" if student in self.active else ""
            rows.append(f'{name},{student},"{DUE:{spelling}}","{extension}",{time}')
        self.course.write("class.csv", "\n".join(rows))


class Moodle(WithDates):
    def file_of(self, attempt):
        (student,) = attempt.students
        return f"{STUDENTS[student]}_{user_of(student)}_assignsubmission_file/raft.py"


class Gradescope(WithDates):
    def actions(self):
        return [*super().actions(), self.activate_earlier_attempt, self.add_partner]

    def activate_earlier_attempt(self, student):
        if student in self.active:
            group = self.active[student].students
            self.active |= dict.fromkeys(
                sorted(group), self.rng.choice([x for x in self.attempts if x.students == group])
            )

    def add_partner(self, student):
        alone = [other for other in STUDENTS if other not in self.active or len(self.active[other].students) == 1]
        if student in self.active and student in alone and len(alone) > 1:
            group = frozenset([student, self.rng.choice([other for other in alone if other != student])])
            self.attempts.append(replace(self.active[student], students=group))
            self.active |= dict.fromkeys(sorted(group), self.attempts[-1])

    def next_folder(self):
        may_overwrite = self.latest and not self.corrections
        return self.latest if may_overwrite and self.rng.random() < 0.5 else super().next_folder()

    def file_of(self, attempt):
        return f"submission_{attempt.number}/raft.py"

    def write_lists(self):
        super().write_lists()
        lines = []
        for attempt in dict.fromkeys(self.active.values()):
            lines += [f"submission_{attempt.number}:", f"  :created_at: {attempt.time}", "  :submitters:"]
            lines += [f"  - :name: {STUDENTS[student]}\n    :sid: {student}" for student in sorted(attempt.students)]
        self.unpack("submission_metadata.yml", "\n".join(lines), self.now)


TERMS = int(os.environ.get("TERMS", 25))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(TERMS))
@pytest.mark.parametrize("platform", [Canvas, Moodle, Gradescope])
def test_every_student_has_the_true_score(course, monkeypatch, platform, seed):
    monkeypatch.setattr(batch, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))
    points = ", ".join(f"{test} = {points}" for test, points in TESTS.items())
    course.write("policy.toml", f"{POLICY}points = {{{points}}}\n")
    platform(course, random.Random(seed)).run()
