"""Generated terms with several attempts, whose assistant pastes the first command of each question.

Students hand in at any time, also between two downloads of the assistant, and sometimes the same files again. No upload
may put a grade on an empty attempt or on other files, and after each round the last attempts have their grades.
The mock of Moodle follows `update_grade`, `get_user_grade` and `add_attempt` in mod/assign/locallib.php.

For a longer search, set TERMS to the number of terms.
"""

import csv
import math
import os
import random
import re
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from labgrade.running import batch
from support.course.small_course import POLICY
from support.course.small_course import course as course
from support.course.term_model import TESTS, raft

STUDENTS = {"Ada Bos": 11, "Ben Eng": 12, "Cy Fox": 13, "Dan Roe": 14}  # with their numbers
DUE = datetime.fromisoformat("2026-12-04T23:59-05:00")
PENALTIES = [0.1, 0.3, 0.5]
MAXIMUM = sum(TESTS.values())  # a test's points are its bit in the argument of `raft`
ROUNDS = 4
MAX_STEPS = 8  # commands from a download to the upload
DAY = timedelta(days=1)


@dataclass
class Attempt:
    time: datetime
    status: str = "Reopened"
    code: str = ""
    score: float | None = None  # that the code deserves
    grade: float | None = None
    graded_at: datetime | None = None

    @property
    def is_submitted(self):
        return self.status == "Submitted for grading"


class Platform:
    def __init__(self, course, rng):
        self.course = course
        self.rng = rng
        self.now = DUE - DAY
        self.attempts = {student: [] for student in STUDENTS}
        self.files = 0

    def tick(self):
        self.now += timedelta(minutes=2)
        self.files += 1
        return self.now

    def fill(self, attempt):
        points = self.rng.randint(1, MAXIMUM)
        attempt.time = self.tick()
        days = min(math.ceil((attempt.time - DUE) / DAY), len(PENALTIES))
        attempt.status = "Submitted for grading"
        attempt.code = raft(points, self.files)
        attempt.score = round(points * (1 - PENALTIES[days - 1]), 2) if days > 0 else points

    def last_attempts(self):
        return {student: attempts[-1] for student, attempts in self.attempts.items() if attempts}

    def download_submissions(self):
        self.tick()
        for name, text in self.export().items():
            self.course.write(f"download{self.files}/{name}", text, hours_ago=-self.files)
        return f"download{self.files}/*"

    def download_class_list(self):
        self.tick()
        with open(f"class{self.files}.csv", "w", newline="") as file:
            csv.writer(file).writerows(self.class_list())
        return file.name

    def upload(self):
        with open("out/scores.csv") as file:
            for row in csv.DictReader(file):
                for student in STUDENTS.keys() & row.values():
                    self.import_row(student, row)


class Moodle(Platform):
    def __init__(self, course, rng, reopening):
        super().__init__(course, rng)
        self.reopening = reopening
        self.max_attempts = rng.choice([2, 3, 9])
        self.gets_feedback = rng.random() < 0.7

    def hand_in(self, student):
        attempts = self.attempts[student]
        if not attempts:
            attempts.append(Attempt(self.now))
        attempt = attempts[-1]
        self.fill(attempt)  # an attempt that already has a grade was reverted to a draft
        if len(attempts) > 1 and attempt.grade is None and self.rng.random() < 0.3:
            if self.now < DUE:
                attempt.code, attempt.score = attempts[-2].code, attempts[-2].score
            else:
                attempt.status = "Draft (not submitted)"

    def export(self):
        with_files = {student: attempt for student, attempt in self.last_attempts().items() if attempt.code}
        return {f"{x}_{STUDENTS[x]}_assignsubmission_file/raft.py": attempt.code for x, attempt in with_files.items()}

    def class_list(self):
        times = "Last modified (submission)", "Last modified (grade)"
        yield "Identifier", "Full name", "Status", "Grade", "Maximum grade", *times
        for student, number in STUDENTS.items():
            attempt = self.last_attempts().get(student, Attempt(None, "No submission"))
            status = attempt.status
            if attempt.time and attempt.time > DUE:
                delay = attempt.time - DUE
                hours, minutes = divmod(delay.seconds // 60, 60)
                status += (
                    f" - {delay.days} days {hours} hours late"
                    if delay.days
                    else f" - {hours} hours {minutes} mins late"
                )
            grade = "" if attempt.grade is None else f"{attempt.grade:.2f}"
            times = [f"{time:%A, %d %B %Y, %I:%M %p}" if time else "-" for time in (attempt.time, attempt.graded_at)]
            yield f"Participant {number}", student, status, grade, MAXIMUM, *times

    def import_row(self, student, row):
        attempts = self.attempts[student]
        attempt, grade = attempts[-1], float(row["Grade"])
        is_stale = attempt.graded_at and row["Last modified (grade)"] < f"{attempt.graded_at:%Y-%m-%d %H:%M}"
        if is_stale or grade == attempt.grade:
            return
        assert attempt.is_submitted, f"the upload uses up an attempt of {student}"
        assert grade == attempt.score, f"the attempt of {student} gets the score of other files"
        attempt.grade, attempt.graded_at = grade, self.tick()
        reopens = {"automatically": True, "until pass": grade < MAXIMUM / 2, "manually": self.rng.random() < 0.5}
        if reopens[self.reopening] and len(attempts) < self.max_attempts:
            attempts.append(Attempt(self.now))

    def upload(self):
        super().upload()
        if self.gets_feedback and Path("out/feedback.zip").exists():
            for name in self.course.feedback_zip():
                attempt = self.attempts[name.partition("_")[0]][-1]
                attempt.graded_at = attempt.graded_at or attempt.time


class GradescopeWithCanvas(Platform):
    def hand_in(self, student):
        before = self.last_attempts().get(student)
        self.attempts[student].append(Attempt(self.now, grade=before and before.grade))
        self.fill(self.attempts[student][-1])

    def export(self):
        files, entries = {}, []
        for student, attempt in self.last_attempts().items():
            folder = f"submission_{attempt.time:%m%d%H%M}"
            files[f"{folder}/raft.py"] = attempt.code
            submitter = f"  - :name: {student}\n    :sid: 's{STUDENTS[student]}'"
            entries.append(f"{folder}:\n  :submitters:\n{submitter}\n  :created_at: {attempt.time.astimezone(UTC)}\n")
        return files | {"submission_metadata.yml": "".join(entries)}

    def class_list(self):
        yield "Student", "ID", "SIS User ID", "Section", "Raft (47)"
        yield "Points Possible", "", "", "", MAXIMUM
        for student, number in STUDENTS.items():
            attempt = self.last_attempts().get(student)
            yield student, number, f"s{number}", "A", attempt and attempt.grade

    def import_row(self, student, row):
        assert tuple(row) == next(self.class_list())
        self.attempts[student][-1].grade = float(row["Raft (47)"])


def follow(printed, course, platform):
    """Paste the first command until the next step is the upload. The assistant downloads each thing only once."""
    downloads = {"FILE": platform.download_class_list, "SUBMISSIONS": platform.download_submissions}
    done = set()
    for _ in range(MAX_STEPS):
        questions = printed.partition("questions:\n")[2].partition("\n\n")[0]
        commands = re.findall("`(python .*?)`", questions) or re.findall("first pass a new .*`(.*?)`", printed)
        commands = [command for command in commands if done.isdisjoint(command.split())]
        if not commands:
            assert not questions
            return platform.upload()
        command = commands[0]
        for word in downloads.keys() & command.split():
            command = command.replace(word, downloads[word]())
            done.add(word)
        if " grade " in command:
            done.discard("FILE")  # the new files may be newer than the list
        printed = course.follow(command)
    pytest.fail("the printed steps do not lead to an upload")


KINDS = ["automatically", "Gradescope", "until pass", "automatically", "Gradescope", "manually"]


@pytest.mark.parametrize("seed", range(int(os.environ.get("TERMS", 12))))
def test_each_attempt_gets_its_own_grade(course, monkeypatch, seed):
    monkeypatch.setattr(batch, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))
    points = ", ".join(f"{test} = {bit}" for test, bit in TESTS.items())
    course.write("policy.toml", f"{POLICY.replace('0.5', str(PENALTIES))}due = {DUE}\npoints = {{{points}}}")
    rng = random.Random(seed)
    kind = KINDS[seed % len(KINDS)]
    platform = GradescopeWithCanvas(course, rng) if kind == "Gradescope" else Moodle(course, rng, kind)
    for number in range(ROUNDS):
        platform.now = max(platform.now, DUE + (number - 2) * DAY + timedelta(minutes=rng.choice([-4, 20, -600])))
        for student in rng.sample([*STUDENTS], 2):
            platform.hand_in(student)
        command = f"grade {platform.download_submissions()} --out out --policy policy.toml"
        # Only Moodle's class list can show that the files are outdated, and only if it has shown these files before.
        if number and kind != "Gradescope" and rng.random() < 0.4:
            graded = [student for student, attempt in platform.last_attempts().items() if not attempt.code]
            if graded:
                platform.hand_in(rng.choice(graded))
        if number == 0 or rng.random() < 0.7:
            command += f" --roster {platform.download_class_list()}"
        follow(course.follow(command), course, platform)
        if rng.random() < 0.3:  # she uploads once more, as after a correction
            follow(course.run("return", "out"), course, platform)
        for student, attempts in platform.attempts.items():
            if submitted := [attempt for attempt in attempts if attempt.is_submitted]:
                assert submitted[-1].grade == submitted[-1].score, student
