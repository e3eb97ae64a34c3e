"""Moodle, Canvas, and Gradescope with Canvas, for generated terms. They know the score that each attempt deserves.

The mock of Moodle follows `update_grade`, `get_user_grade` and `add_attempt` in mod/assign/locallib.php.
"""

import csv
import io
import json
import math
import zipfile
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, timezone

from support.course.recorded_course import CANVAS_COLUMN, STUDENTS, score_in
from support.course.term_model import ALL_POINTS, TESTS, raft

DAY = timedelta(days=1)
DUE = datetime.fromisoformat("2026-12-04T23:59-05:00")
EXTENSION = DUE + DAY
PENALTIES = [0.1, 0.3, 0.5]
POLICY = {"mode": "sim", "trials": 1, "seed": 1, "late_penalty": PENALTIES, "points": TESTS}
TEAM = ["Ada Bos", "Ben Eng"]


@dataclass
class Attempt:
    time: datetime
    status: str = "Reopened"
    code: str = ""
    points: int = 0  # that the graded code deserves, before a penalty
    grade: float | None = None
    uploaded_at: datetime | None = None
    graded_at: datetime | None = None
    is_kept: bool = False  # whether the staff has entered the grade, and wants it to stay

    @property
    def is_submitted(self):
        return self.status == "Submitted for grading"


class Platform:
    policy = POLICY

    def __init__(self, course, rng, *, has_due):
        """`has_due` says whether the policy has the key `due`."""
        self.course = course
        self.rng = rng
        self.has_due = has_due
        self.now = DUE - DAY
        self.attempts = {student: [] for student in STUDENTS}
        self.files = 0
        self.waived = set()  # the files that the staff has declared on time
        self.has_newer_grades = False  # whether an upload has followed the last download of the class list
        self.mistakes = []  # of the grader

    def tick(self):
        self.now += timedelta(minutes=2)
        self.files += 1
        self.course.set_clock(self.now.timestamp())
        return self.now

    def fill(self, attempt):
        attempt.time = self.tick()
        attempt.uploaded_at = attempt.time - timedelta(seconds=40)
        attempt.status = "Submitted for grading"
        attempt.points = self.rng.randint(1, ALL_POINTS)
        attempt.code = raft(attempt.points, self.files)

    def team_of(self, student):
        return [student]

    def deadline_of(self, student):
        return DUE

    def score_by_dates(self, student, attempt):
        """The latest deadline in a team counts."""
        deadline = max(map(self.deadline_of, self.team_of(student)))
        days = min(math.ceil((attempt.time - deadline) / DAY), len(PENALTIES))
        return round(attempt.points * (1 - PENALTIES[days - 1]), 2) if days > 0 else attempt.points

    def true_score(self, student, attempt):
        return attempt.points if attempt.code in self.waived else self.score_by_dates(student, attempt)

    def true_grade(self, student, attempt):
        return self.true_score(student, attempt)

    def last_attempts(self):
        return {student: attempts[-1] for student, attempts in self.attempts.items() if attempts}

    def gradebook(self):
        return {student: attempt.grade for student, attempt in self.last_attempts().items() if attempt.is_submitted}

    def time_in_zip(self, name):
        return self.now

    def download_submissions(self):
        self.tick()
        for name, text in self.export(self.last_attempts()).items():
            self.course.write(f"download{self.files}/{name}", text, self.time_in_zip(name).timestamp())
        return f"download{self.files}/*"

    def download_class_list(self):
        self.tick()
        self.has_newer_grades = False
        text = io.StringIO()
        csv.writer(text).writerows(self.class_list())
        self.course.write(f"class{self.files}.csv", text.getvalue(), self.now.timestamp())
        return f"class{self.files}.csv"

    def upload(self):
        rows = self.course.rows()
        upload = self.course.upload(self.gradebook())
        self.has_newer_grades = True
        for student, row in rows:
            attempt, score = self.attempts[student][-1], score_in(row)
            if score == attempt.grade or self.is_skipped(attempt, row):
                continue
            if not attempt.is_submitted:
                self.mistakes.append(f"the upload uses up an attempt of {student}")
            elif attempt.is_kept:
                self.mistakes.append(f"the upload replaces the kept grade of {student}")
            elif score < (attempt.grade or 0) and student not in upload.asked:
                self.mistakes.append(f"the upload lowers the grade of {student} without a question")
            elif score == upload.scores[student] != self.true_score(student, attempt):  # her last row counts
                self.mistakes.append(f"the upload gives {student} {score}, not {self.true_score(student, attempt)}")
            self.import_grade(student, score)

    def is_skipped(self, attempt, row):
        return False

    def import_grade(self, student, grade):
        attempt = self.attempts[student][-1]
        attempt.grade = grade
        attempt.graded_at = self.tick()
        attempt.is_kept = False


def moodle_skips(cell, graded_at, site_zone):
    """Whether Moodle's import takes a row for outdated (mod/assign/feedback/offline/locallib.php)."""
    if not cell[:1].isdigit():  # PHP takes a dash or a German date for 1970
        return True
    time = datetime.fromisoformat(cell)
    return graded_at > time.replace(tzinfo=time.tzinfo or site_zone) + timedelta(seconds=60)


class Moodle(Platform):
    def __init__(self, course, rng, reopening, *, has_due, has_edits):
        """With `has_edits`, students may change an attempt that has a grade."""
        super().__init__(course, rng, has_due=has_due)
        self.postponement = timedelta()  # of the deadline in the policy, but not in Moodle
        self.reopening = reopening
        self.has_edits = has_edits
        self.max_attempts = rng.choice([2, 3, 9])
        self.site_zone = timezone(timedelta(hours=-8 if has_due else 1))  # the teacher has the zone of DUE
        self.gets_feedback = rng.random() < 0.7

    def deadline_of(self, student):
        return DUE + self.postponement

    def hand_in(self, student):
        attempts = self.attempts[student]
        if not attempts:
            attempts.append(Attempt(self.now))
        attempt = attempts[-1]
        if attempt.grade is not None and not self.has_edits:
            return
        self.fill(attempt)
        if len(attempts) > 1 and attempt.grade is None and self.rng.random() < 0.3:
            if self.now < DUE:
                attempt.code = attempts[-2].code
                attempt.points = attempts[-2].points
            else:
                attempt.status = "Draft (not submitted)"

    def export(self, attempts):
        with_files = {student: attempt for student, attempt in attempts.items() if attempt.code}
        return {f"{x}_{STUDENTS[x]}_assignsubmission_file/raft.py": attempt.code for x, attempt in with_files.items()}

    def time_in_zip(self, name):
        """A file has the time of its upload, which comes shortly before the student saves the attempt."""
        return self.attempts[name.partition("_")[0]][-1].uploaded_at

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
            yield f"Participant {number}", student, status, grade, ALL_POINTS, *times

    def is_skipped(self, attempt, row):
        return attempt.graded_at and moodle_skips(row["Last modified (grade)"], attempt.graded_at, self.site_zone)

    def import_grade(self, student, grade):
        super().import_grade(student, grade)
        reopens = {
            "never": False,
            "automatically": True,
            "until pass": grade < ALL_POINTS / 2,
            "manually": self.rng.random() < 0.5,
        }
        if reopens[self.reopening] and len(self.attempts[student]) < self.max_attempts:
            self.attempts[student].append(Attempt(self.now))

    def upload(self):
        zips = self.course.files_to_import("feedback.zip") if self.gets_feedback else []
        super().upload()
        for file in zips:
            with zipfile.ZipFile(file) as archive:
                for name in archive.namelist():
                    attempt = self.attempts[name.partition("_")[0]][-1]
                    attempt.graded_at = attempt.graded_at or attempt.time


class Canvas(Platform):
    """Canvas's own Late Policy deducts a fifth from each imported score of late work."""

    policy = POLICY | {"late_penalty": 0}

    def hand_in(self, student):
        before = self.last_attempts().get(student, Attempt(self.now))
        self.attempts[student].append(Attempt(self.now, grade=before.grade, is_kept=before.is_kept))
        self.fill(self.attempts[student][-1])

    def true_score(self, student, attempt):
        return attempt.points

    def true_grade(self, student, attempt):
        return round(0.8 * attempt.points, 2) if attempt.time > DUE else attempt.points

    def import_grade(self, student, grade):
        super().import_grade(student, round(0.8 * grade, 2) if self.attempts[student][-1].time > DUE else grade)

    def export(self, attempts):
        files = {}
        for student, attempt in attempts.items():
            name = "".join(reversed(student.lower().split())) + "_LATE" * (attempt.time > DUE)
            files[f"{name}_{STUDENTS[student]}_{attempt.time:%m%d%H%M}_raft.py"] = attempt.code
        return files

    def class_list(self):
        yield "Student", "ID", "SIS User ID", "Section", CANVAS_COLUMN
        yield "Points Possible", "", "", "", ALL_POINTS
        for student, number in STUDENTS.items():
            yield student, number, f"s{number}", "A", self.gradebook().get(student)


class GradescopeWithCanvas(Platform):
    """Each submission also meets Gradescope's autograder."""

    def __init__(self, course, rng, *, has_due, has_team, is_postponed):
        """With `is_postponed`, the staff has built the autograder while the deadline was earlier."""
        super().__init__(course, rng, has_due=has_due)
        self.has_team = has_team
        self.extended = rng.choice(TEAM)
        self.autograders_policy = dict(POLICY)
        if has_due:
            self.autograders_policy["due"] = str(DUE - 3 * DAY if is_postponed else DUE)

    def team_of(self, student):
        return TEAM if self.has_team and student in TEAM else [student]

    def deadline_of(self, student):
        return EXTENSION if student == self.extended else DUE

    def hand_in(self, student):
        new = Attempt(self.now)
        self.fill(new)
        for member in self.team_of(student):
            before = self.last_attempts().get(member, new)
            attempt = Attempt(new.time, new.status, new.code, new.points, before.grade, is_kept=before.is_kept)
            self.attempts[member].append(attempt)
        self.run_autograder(student, new)

    def run_autograder(self, student, attempt):
        team = self.team_of(student)
        users = [{"name": x, "assignment": {"due_date": self.deadline_of(x).isoformat()}} for x in team]
        metadata = {"created_at": attempt.time.isoformat(), "assignment": {"due_date": DUE.isoformat()}, "users": users}
        root = f"autograder{self.files}"
        self.course.write(f"{root}/source/course/policy.json", json.dumps(self.autograders_policy))
        self.course.write(f"{root}/source/course/container.json", '{"seconds": 600, "memory": 768}')
        self.course.write(f"{root}/submission/raft.py", attempt.code)
        self.course.write(f"{root}/submission_metadata.json", json.dumps(metadata))
        score = self.course.run_autograder(root, team)
        if score != self.score_by_dates(student, attempt):
            self.mistakes.append(f"{root} gives {student} {score}, not {self.score_by_dates(student, attempt)}")

    def export(self, attempts):
        files, entries = {}, {}
        for student, attempt in attempts.items():
            folder = f"submission_{attempt.time:%m%d%H%M}"
            files[f"{folder}/raft.py"] = attempt.code
            submitters = "".join(f"  - :name: {x}\n    :sid: 's{STUDENTS[x]}'\n" for x in self.team_of(student))
            entries[folder] = f"{folder}:\n  :submitters:\n{submitters}  :created_at: {attempt.time.astimezone(UTC)}\n"
        return files | {"submission_metadata.yml": "".join(entries.values())}

    def class_list(self):
        """Canvas's gradebook, with the staff's columns for the dates. The column Due stands in for the key `due`."""
        yield "Student", "ID", "SIS User ID", "Section", CANVAS_COLUMN, "Due", "Extension"
        yield "Points Possible", "", "", "", ALL_POINTS, "", ""
        for student, number in STUDENTS.items():
            attempt = self.last_attempts().get(student)
            due = "" if self.has_due else DUE
            extension = EXTENSION if student == self.extended else ""
            yield student, number, f"s{number}", "A", attempt and attempt.grade, due, extension

    def upload(self):
        for _, row in self.course.rows():
            if tuple(row) != ("Student", "ID", "SIS User ID", "Section", CANVAS_COLUMN):
                self.mistakes.append(f"Canvas cannot import the columns {tuple(row)}")
        super().upload()
