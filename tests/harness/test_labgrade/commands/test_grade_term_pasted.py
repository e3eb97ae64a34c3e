"""A generated term whose assistant follows only the printed steps, and pastes the first command of each question.

The instructor keeps, clears and excuses grades on the platform. Regrades and new attempts lower and raise the scores.
Even seeds use Canvas, and odd ones a German Moodle with overrides, whose import skips a row that it takes for outdated.
A further part is a second assignment, for which the assistant first repeats her old command. Class lists come with their
columns in any order.

For a longer search, set TERMS to the number of terms.
"""

import csv
import io
import os
import random
import re
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from labgrade.commands import settings
from support.course.mock_platforms import moodle_skips
from support.course.small_course import POLICY
from support.course.small_course import course as course
from support.course.staff_habits import Imports, shuffle_times
from support.course.term_model import TESTS, raft

STUDENTS = {"Ada Bos": 11, "Ben Eng": 12, "Cy Fox": 13, "Dan Roe": 14, "Eva Uhl": 15}  # with their numbers
TEACHERS_ZONE, SITES_ZONE = ZoneInfo("Europe/Berlin"), ZoneInfo("Asia/Tokyo")
MAXIMUM = 100
ROUNDS = 6
SECOND_ASSIGNMENT = 4  # its first round
MAX_STEPS = 8  # commands from one event to the upload


class Canvas:
    can_excuse = True
    has_attempts = False
    shows_cleared_grades = False

    def __init__(self):
        self.grades = {}
        self.late = set()
        self.title = "Raft (47)"
        self.earlier = {}  # the grades of the first assignment, by its title

    def add_assignment(self):
        self.earlier[self.title] = self.grades
        self.title, self.grades, self.late = "Log (48)", {}, set()

    def file_of(self, student, upload):
        name = "".join(reversed(student.lower().split())) + ("_LATE" if student in self.late else "")
        return f"{name}_{STUDENTS[student]}_{upload}_raft.py"

    def enter(self, student, grade):
        self.grades[student] = grade

    def class_list(self, handed_in):
        columns = self.earlier | {self.title: self.grades}
        rows = [["Student", "ID", "SIS Login ID", "Section", *columns]]
        rows.append(["Points Possible", "", "", "", *[MAXIMUM] * len(columns)])
        for student, n in STUDENTS.items():
            rows.append([student, n, f"s{n}", "A", *(grades.get(student, "") for grades in columns.values())])
        return rows

    def import_row(self, student, row):
        assert list(row) == ["Student", "ID", "SIS Login ID", "Section", self.title]
        self.enter(student, float(row[self.title]))


class Moodle(Canvas):
    can_excuse = False
    has_attempts = True
    shows_cleared_grades = True  # by the time of the change

    def __init__(self, course):
        super().__init__()
        self.course = course
        course.now = int(datetime(2026, 12, 21, 10, tzinfo=TEACHERS_ZONE).timestamp())
        self.modified = {}
        self.attempts = {}  # by student: the number of the last one

    def add_assignment(self):
        super().add_assignment()
        self.modified = {}

    def number_of(self, student):
        return STUDENTS[student] + 100 * len(self.earlier)

    def open_attempt(self, student):
        self.grades.pop(student, None)
        self.modified.pop(student, None)

    def file_of(self, student, upload):
        self.attempts[student] = upload
        return f"{student}_{self.number_of(student)}_assignsubmission_file/raft.py"

    def enter(self, student, grade):
        super().enter(student, grade)
        self.course.now += 300
        self.modified[student] = datetime.fromtimestamp(self.course.now, TEACHERS_ZONE)

    def class_list(self, handed_in):
        times = "Zuletzt geändert (Abgabe)", "Zuletzt geändert (Bewertung)"
        rows = [["ID", "Vollständiger Name", "Status", "Abgabetermin", "Bewertung", "Bestwertung", *times]]
        for student in STUDENTS:
            number = self.number_of(student)
            day, minutes = 11 + number % 2 * 7, self.attempts.get(student, 0) % 60
            status, submitted = "Zur Bewertung abgegeben", f"Freitag, {day}. Dezember 2026, 21:{minutes:02}"
            if student in self.late:
                status += f" - 2 Stunden {minutes + 1} Minuten zu spät"
                submitted = f"Samstag, {day + 1}. Dezember 2026, 02:{minutes:02}"
            if student not in handed_in:
                status, submitted = "Keine Abgabe", "-"
            due = f"Freitag, {day}. Dezember 2026, 23:59"
            grade = self.grades.get(student, "")
            cell = grade if grade == "" else f"{grade:.2f}".replace(".", ",")
            modified = f"Montag, {self.modified[student]:%d. Dezember %Y, %H:%M}" if student in self.modified else "-"
            rows.append([f"Teilnehmer/in{number}", student, status, due, cell, f"{MAXIMUM},00", submitted, modified])
        return rows

    def import_row(self, student, row):
        assert row["ID"] == f"Teilnehmer/in{self.number_of(student)}"
        cell = row["Zuletzt geändert (Bewertung)"]
        is_outdated = student in self.modified and moodle_skips(cell, self.modified[student], SITES_ZONE)
        grade = float(row["Bewertung"].replace(",", "."))
        if not is_outdated and grade != self.grades.get(student):
            self.enter(student, grade)


class Term:
    def __init__(self, course, rng, platform):
        self.course, self.rng, self.platform = course, rng, platform
        self.weights = dict(TESTS)
        self.passed = {}  # by student: the argument of `raft`
        self.decided = {}  # by student: the instructor's grade, "" for a cleared one, or "EX"
        self.answered = set()  # the lines of the questions since the class list has last changed
        self.last_list = None
        self.imports = Imports()
        self.files = 0
        self.out, self.parts = "out", "2A"

    def run(self):
        for number in range(ROUNDS):
            if number == SECOND_ASSIGNMENT:
                self.platform.add_assignment()
                self.passed, self.decided, self.parts = {}, {}, "2A or 2B"
            if number and self.rng.random() < 0.5:
                self.weights[self.rng.choice([*TESTS])] += self.rng.randint(1, 5)
            for student in self.rng.sample([*STUDENTS], 2):
                self.hand_in(student, number)
            points = ", ".join(f"{test} = {weight}" for test, weight in self.weights.items())
            self.course.write("policy.toml", f"{POLICY}parts = '{self.parts}'\npoints = {{{points}}}\n")
            self.follow(self.grade(number))
            self.check_grades()
            self.rng.choice([self.keep, self.keep, self.clear, self.excuse])(self.rng.choice([*self.passed]))

    def hand_in(self, student, number):
        self.files += 1
        if student not in self.passed and self.rng.random() < 0.4:
            self.platform.late.add(student)
        if self.platform.has_attempts and self.rng.random() < 0.6:
            self.platform.open_attempt(student)
            self.decided.pop(student, None)
        before = self.passed.get(student)  # an answer would hold for a new attempt with the same score
        self.passed[student] = self.rng.choice([points for points in range(1, 8) if points != before])
        file = f"download{number}/{self.platform.file_of(student, 5000 + self.files)}"
        self.course.write(file, raft(self.passed[student], self.files))
        shuffle_times(Path(file), self.rng)

    def score(self, student):
        points = sum(self.weights[test] for test, bit in TESTS.items() if self.passed[student] & bit)
        return round(points / (2 if student in self.platform.late else 1) * MAXIMUM / sum(self.weights.values()), 2)

    def check_grades(self):
        for student in self.passed:
            assert self.platform.grades[student] == self.decided.get(student, self.score(student)), student

    # --- the instructor ---

    def decide(self, student, grade):
        self.platform.enter(student, grade)
        self.decided[student] = grade

    def keep(self, student):
        """Only here does the assistant know better than to paste the first command."""
        self.decide(student, self.rng.randint(1, 99) + 0.01)
        self.course.run("return", self.out, f"--roster={self.download()}")
        self.follow(self.course.run("keep", self.out, student))

    def clear(self, student):
        """On Canvas, a cleared grade looks like a skipped import, unless a class list has shown the grade."""
        if not self.platform.shows_cleared_grades or self.rng.random() < 0.5:
            self.follow(self.course.run("return", self.out, f"--roster={self.download()}"))
        self.decide(student, "")

    def excuse(self, student):
        if self.platform.can_excuse:
            self.decide(student, "EX")

    # --- the assistant ---

    def grade(self, number):
        files, class_list = f"download{number}/*", self.download()
        command = f"grade {files} --policy policy.toml --roster {class_list}"
        if number in (0, SECOND_ASSIGNMENT) and type(self.platform) is Canvas:
            command += f" --column '{self.platform.title}=Score'"
        if number == SECOND_ASSIGNMENT:
            assert "use a new --out" in self.course.follow(f"{command} --out {self.out}", status=2)
            self.out = "second"
            self.imports = Imports(self.out)
        return self.course.follow(f"{command} --out {self.out}")

    def download(self):
        self.files += 1
        rows = self.platform.class_list(self.passed)
        order = list(range(len(rows[0])))
        if self.rng.random() < 0.3:
            self.rng.shuffle(order)
        text, file = io.StringIO(), f"class{self.files}.csv"
        csv.writer(text).writerows([row[column] for column in order] for row in rows)
        self.course.write(file, text.getvalue())
        shuffle_times(Path(file), self.rng)
        if rows != self.last_list:
            self.answered.clear()
        self.last_list = rows
        return file

    def follow(self, printed):
        """Paste commands until the next step is the upload. The advice to pass a new class list is followed once."""
        has_new_list = False
        for _ in range(MAX_STEPS):
            questions = printed.partition("questions:\n")[2].partition("\n\n")[0]
            asked = set(re.findall(r"(\w+ \w+)(?: has no score yet)?: (the gradebook has .*? is [\d.]+)", questions))
            assert not asked & self.answered, "a question has come back"
            commands = re.findall("`(.*?)`", questions) + self.steps_to_upload(printed)
            commands = [command for command in commands if not (has_new_list and command.endswith("FILE"))]
            if not commands:
                return self.upload(printed)
            if commands[0].endswith("FILE"):
                has_new_list = True
                printed = self.course.follow(commands[0].replace("FILE", self.download()))
            else:
                printed = self.course.follow(commands[0])
                replaced = printed.partition("the upload replaces these grades:")[2].partition("\n\n")[0]
                self.answered |= {(name, numbers) for name, numbers in asked if name in replaced}
        pytest.fail("the printed steps do not lead to an upload")

    def steps_to_upload(self, printed):
        commands = re.findall("since your last .*, pass a new one first: `(.*?)`", printed)
        commands += self.imports.commands_to_take_back(printed)
        commands += re.findall("(?:for the next|to write the) upload.* run `(.*?)`", printed)
        if "for the next upload" in printed:  # she may have passed today's list already
            commands.append(f"return {self.out}")
        return commands

    def upload(self, printed):
        for file in self.imports.files_to_import(printed):
            for row in csv.DictReader(file.read_text(encoding="utf-8").splitlines()):
                for student in STUDENTS.keys() & row.values():
                    assert student not in self.decided, f"the upload overwrites the grade of {student}"
                    self.platform.import_row(student, row)
        self.imports.finish()


TERMS = int(os.environ.get("TERMS", 18))


@pytest.mark.parametrize("seed", range(TERMS))
def test_pasted_commands_replace_no_decided_grade(course, monkeypatch, seed):
    monkeypatch.setattr(
        settings, "collect", lambda grading: dict.fromkeys(TESTS, "2A") | {"TestFour2A": grading.parts[-2:]}
    )
    Term(course, random.Random(seed), Moodle(course) if seed % 2 else Canvas()).run()
