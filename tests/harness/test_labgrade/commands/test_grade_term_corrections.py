"""A generated term of ordinary downloads and corrections: after each command, every student has the true score.

Unlike in test_grade_term.py, no command fails and no layout is unclear, so the grader may withhold nothing. It may ask
only about the students who give it a reason, or whose files differ in an old download that the staff passes again. The
staff answers with the printed commands.

For a longer search, set TERMS to the number of terms on each platform.
"""

import itertools
import os
import random
import re
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest

from labgrade.commands import settings
from labgrade.store.grades_folder import GradesFolder, read_settings
from support.course.small_course import POLICY, read_scores
from support.course.small_course import course as course
from support.course.staff_habits import Imports, shuffle_times
from support.course.term_model import ALL_POINTS, TESTS, raft

STUDENTS = {"abos": "Ada Bos", "abos2": "Al Bosman", "cfox": "Cy Fox", "droe": "Dan Roe"}  # by login
LOGINS = {name: login for login, name in STUDENTS.items()}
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


AFTER_NEW_DOWNLOAD = [
    "If the student has gone back to the earlier files",
    "If the student has activated this attempt again",
    "To count the graded files",
]
"""The true answers to a question about the files in a new download."""

MAX_ANSWERS = 8


@dataclass(frozen=True)
class Attempt:
    number: int
    time: datetime
    points: int
    students: frozenset[str]
    comment: str  # makes its file unique, unless the student has gone back to an earlier version

    @property
    def text(self):
        return raft(self.points, self.comment)


class Term:
    """The platform, and the attempts that should count. A subclass writes the downloads and the class list."""

    has_uploads = True
    shows_edits = True  # whether the files have the number of their attempt

    def __init__(self, course, rng):
        self.course = course
        self.rng = rng
        self.numbers = itertools.count(5000)
        self.now = DUE - timedelta(hours=rng.choice([4, 14]))
        self.active = {}  # each student's attempt on the platform
        self.attempts = []
        self.extended = set()
        self.has_column_extension = rng.random() < 0.5  # otherwise the staff runs `extend`
        self.downloads = {}  # by folder: `active` when it was made
        self.downloaded = set()  # the attempts of all downloads, also of overwritten ones
        self.latest = ""
        self.corrections = {}  # by the number of an attempt: the attempt that counts in its place
        self.may_cause_questions = set()  # students with a repair or a return to an earlier version
        self.in_old_download = set()  # students whose files differ in the old download that the staff has just passed
        self.imports = Imports()
        self.penalty = self.penalty_in_file = 0.5
        self.gradebook = {}  # the grades on the platform, by student
        self.hand_grades = set()  # the students whose grades the staff has entered
        self.mails = []  # loose files that stay on the command line
        self.printed = ""  # by the last command

    @property
    def now(self):
        return datetime.fromtimestamp(self.course.now, ZONE)

    @now.setter
    def now(self, time):
        self.course.now = int(time.timestamp())

    def run(self):
        self.write_policy()
        for student in list(STUDENTS)[1:]:
            self.hand_in(student)
        self.download("--policy=policy.toml")
        self.check()
        staff = [self.grade_old_download, self.grade_sent_file, self.grade_loose_file, self.choose_earlier_attempt]
        staff += [self.repair, self.undo, self.edit_policy, self.enter_grade, self.give_up_grade]
        for _ in range(4):
            for action in self.rng.sample(staff, 2):
                action()
                self.check()
            self.gradebook |= self.named_scores()
            self.imports.finish()
            for student in self.rng.sample(list(STUDENTS), self.rng.randint(1, 2)):
                self.rng.choice(self.actions())(student)
            self.download()
            self.check()

    def counting(self, student):
        return self.corrections.get(self.active[student].number, self.active[student])

    def first_time(self, attempt):
        """Files that were handed in twice have their first time."""
        return min(x.time for x in (attempt, *self.downloaded) if x.text == attempt.text)

    def score(self, student):
        attempt = self.counting(student)
        is_late = self.is_late(self.first_time(attempt), self.active[student].students)
        return attempt.points * (1 - self.penalty * is_late)

    def check(self):
        self.answer_questions()
        self.in_old_download.clear()
        self.write_upload()
        assert "questions:" not in self.printed
        upload = {student: float(score) for student, score in self.named_scores().items()}
        grades = {student: float(grade) for student, grade in self.gradebook.items()}
        assert self.hand_grades.isdisjoint(upload)
        expected = {student: self.score(student) for student in self.active.keys() - self.hand_grades}
        assert {x: grade for x, grade in (grades | upload).items() if x not in self.hand_grades} == expected
        assert ("policy.toml has changed" in self.printed) == (self.penalty != self.penalty_in_file)

    def write_upload(self):
        """The staff imports only at the end of a round, so an earlier upload may be outdated."""
        if re.search("(for the next|to write the) upload", self.printed):
            self.command("return", "out")
        while commands := self.imports.commands_to_take_back(self.printed):
            for command in commands:
                self.follow(command)
            self.command("return", "out")

    def named_scores(self):
        scores = {}
        for file in self.imports.files_to_import(self.printed):
            scores |= read_scores(file)
        return {LOGINS[name]: score for name, score in scores.items()}

    def answer_questions(self):
        for _ in range(MAX_ANSWERS):
            if not self.answer_about_files():
                break
        while found := re.search(
            r"(\w+ \w+)(?: has no score yet)?: the (?:gradebook has|lab's score is)", self.printed
        ):
            self.command("keep" if LOGINS[found[1]] in self.hand_grades else "accept", "out", found[1])

    def answer_about_files(self):
        """Paste the true answer to the first question about files. Return whether there was one."""
        found = re.search(r"  (.+) ha(?:s|ve) no score yet: (.*)((?:\n    .*`)+)", self.printed)
        if not found or re.match("the gradebook has|the lab's score is", found[2]):
            return False
        name = re.match(r"[^ ,]+", found[1])[0]
        student = self.student_of(name)
        answers = dict(re.findall(r" *(.+): `(.*)`", found[3]))
        assert self.active[student].students & (self.may_cause_questions | self.in_old_download)
        if "To grade the changed files" in answers:
            (command,) = [x for x in answers.values() if kept_text(x.split()[-1]) == self.counting(student).text]
        elif self.in_old_download:
            command = answers.get("If it is an old export") or answers["If it is an old download"]
        else:
            command = next(answers[purpose] for purpose in AFTER_NEW_DOWNLOAD if purpose in answers)
        self.follow(command.replace("NAME", name))
        return True

    def student_of(self, submission):
        return LOGINS[self.course.grades()[submission]["names"].split(", ")[0]]

    # -- the students

    def actions(self):
        return [self.hand_in, self.hand_in, self.extend, self.go_back]

    def hand_in(self, student, like=None):
        self.now += timedelta(hours=self.rng.randint(1, 5))
        group = self.active[student].students if student in self.active else frozenset([student])
        number = next(self.numbers)
        points, comment = (like.points, like.comment) if like else (self.rng.randint(0, ALL_POINTS), str(number))
        self.attempts.append(Attempt(number, self.now, points, group, comment))
        self.active |= dict.fromkeys(sorted(group), self.attempts[-1])

    def go_back(self, student):
        """Hand in an earlier version again. The files of the last download would be nothing new to the grader."""
        graded = self.downloads[self.latest].get(student)
        if graded is None or graded.number in self.corrections or student in self.may_cause_questions:
            return
        group = self.active[student].students
        own = [x for x in self.attempts if x.students == group and x.number not in self.corrections]
        if earlier := [x for x in own if x.text != graded.text]:
            self.hand_in(student, like=self.rng.choice(earlier))
            self.may_cause_questions |= group

    def extend(self, student):
        """A student who needed a correction is the likeliest one to get an extension."""
        corrected = [other for other, attempt in self.active.items() if attempt.number in self.corrections]
        self.grant_extension(self.rng.choice(corrected or [student]))

    def grant_extension(self, student):
        self.extended.add(student)

    def is_late(self, time, students):
        return time > DUE and students.isdisjoint(self.extended)

    # -- the staff

    def command(self, *arguments, status=0):
        printed = self.course.run(*arguments, status=status)
        if status == 0:
            self.printed = printed
        if found := re.search("If it is current, run `(.*)`, and pass it again", printed):
            self.follow(found[1])
            self.command("return", "out", "--roster=class.csv")
        return printed

    def follow(self, command):
        self.printed = self.course.follow(command)

    def grade(self, folder, *more):
        self.command("grade", *sorted(map(str, Path(folder).iterdir())), *more, "--out=out")

    def download(self, *options):
        self.now += timedelta(minutes=10)
        self.latest = self.next_folder()
        self.downloads[self.latest] = dict(self.active)
        self.downloaded.update(self.active.values())
        for attempt in self.active.values():
            self.unpack(self.file_of(attempt), attempt.text)
        self.write_lists()
        self.grade(self.latest, *self.mails, "--roster=class.csv", *options)

    def next_folder(self):
        return f"download{len(self.downloads)}"

    def unpack(self, name, text):
        self.write(f"{self.latest}/{name}", text)

    def write(self, file, text):
        self.course.write(file, text)
        shuffle_times(Path(file), self.rng)

    def grade_old_download(self):
        folder = self.rng.choice(list(self.downloads))
        latest = self.downloads[self.latest]
        self.in_old_download = {student for student, old in self.downloads[folder].items() if old != latest[student]}
        self.grade(folder)

    def grade_sent_file(self):
        student = self.rng.choice(list(STUDENTS))
        if self.has_uploads:
            file = self.write_mail(student, "sent.py")
            self.command("regrade", "out", student, f"--file={file}", status=0 if student in self.active else 2)

    def grade_loose_file(self):
        student = self.rng.choice(list(self.active))
        if self.has_uploads:
            file = self.write_mail(student, f"{student}.py")
            refusal = self.command("grade", file, "--out=out", status=2)
            self.follow(re.search("`(labgrade regrade .* --file .*)`", refusal)[1])
            self.mails += [file] * (self.rng.random() < 0.5)

    def write_mail(self, student, name):
        points = self.rng.randint(0, ALL_POINTS)
        file = f"mail/{next(self.numbers)}/{name}"
        self.write(file, raft(points, file))
        if active := self.active.get(student):
            replaced = self.counting(student)
            self.corrections[active.number] = replace(
                replaced, time=self.first_time(replaced), points=points, comment=file
            )
        return file

    def choose_earlier_attempt(self):
        for folder, attempts in self.downloads.items():
            for student, old in attempts.items():
                active = self.active[student]
                if old.number < active.number and old.students == active.students and old.time <= DUE:
                    file = Path(folder, self.file_of(old))
                    if file.read_text() == old.text != active.text:
                        self.command("regrade", "out", student, f"--file={Path(*file.parts[:2])}")
                        self.corrections[active.number] = old
                        return

    def repair(self):
        """Edit a file in the last download. If the staff then grades the download, it gets a question."""
        student = self.rng.choice(list(self.active))
        attempt = self.active[student]
        if attempt.number not in self.corrections:
            repaired = replace(attempt, points=ALL_POINTS, comment=f"repaired {next(self.numbers)}")
            file = Path(self.latest, self.file_of(attempt))
            self.write(file, repaired.text)
            if self.shows_edits and self.rng.random() < 0.5:
                self.grade(self.latest)
                assert "although the student has handed in nothing new" in self.printed
            else:
                self.command("regrade", "out", student, f"--file={Path(*file.parts[:2])}")
            self.corrections[attempt.number] = repaired
            self.may_cause_questions |= attempt.students

    def undo(self):
        """Delete a student's corrections from decisions.toml, and her mailed files from the command line."""
        for name in self.course.grades():
            active = self.active[self.student_of(name)]
            if active.number in self.corrections and active.students.isdisjoint(self.may_cause_questions):
                file = Path("out/decisions.toml")
                entries = file.read_text().split("[[decision]]")
                file.write_text("[[decision]]".join(x for x in entries if not ("instead" in x and f'"{name}"' in x)))
                self.mails = [mail for mail in self.mails if Path(mail).stem not in active.students]
                self.command("return", "out")
                del self.corrections[active.number]
                return

    def write_policy(self):
        points = ", ".join(f"{test} = {points}" for test, points in TESTS.items())
        self.course.write("policy.toml", f"{POLICY.replace('0.5', str(self.penalty_in_file))}points = {{{points}}}\n")

    def edit_policy(self):
        self.penalty_in_file = self.rng.choice([0.25, 0.5, 0.75])
        self.write_policy()
        self.command("return", "out")
        if self.rng.random() < 0.5 and (found := re.search("To apply the change: `(.*--policy.*)`", self.printed)):
            self.follow(found[1])
            self.penalty = self.penalty_in_file

    def enter_grade(self):
        student = self.rng.choice(list(self.active))
        self.gradebook[student] = f"{self.rng.randrange(ALL_POINTS)}.{next(self.numbers)}1"  # no score of the lab
        self.hand_grades.add(student)
        self.write_list()
        self.command("return", "out", "--roster=class.csv")

    def give_up_grade(self):
        if self.hand_grades:
            student = min(self.hand_grades)
            self.hand_grades.remove(student)
            self.command("accept", "out", student)

    def write_lists(self):
        self.write_list()


def kept_text(content):
    versions = GradesFolder(Path("out"), read_settings(Path("out"))).all_versions
    digest = next(each.digest for each in versions if each.content.startswith(content))
    return next(Path("out/files", digest).rglob("*.py")).read_text()


def user_of(student):
    return 11 + list(STUDENTS).index(student)


class Canvas(Term):
    def file_of(self, attempt):
        (student,) = attempt.students
        first, last = STUDENTS[student].lower().split()
        late = "_LATE" if self.is_late(attempt.time, attempt.students) else ""
        return f"{last}{first}{late}_{user_of(student)}_{attempt.number}_raft.py"

    def write_list(self):
        rows = [f"{name},{user_of(x)},{x},A,{self.gradebook.get(x, '')}" for x, name in STUDENTS.items()]
        head = ["Student,ID,SIS Login ID,Section,Raft (47)", f"Points Possible,,,,{ALL_POINTS}"]
        self.write("class.csv", "\n".join([*head, *rows]))


class WithDates(Term):
    """The class list has the deadlines, and for Moodle's files also the times of the attempts."""

    def grant_extension(self, student):
        super().grant_extension(student)
        if not self.has_column_extension:
            self.command("extend", "out", student, f"{EXTENSION:%Y-%m-%d %H:%M %z}")

    def write_list(self):
        spelling = self.rng.choice(SPELLINGS)
        rows = ["Name,ID,Due,Extension,Submitted,Score"]
        for student, name in STUDENTS.items():
            extension = f"{EXTENSION:{spelling}}" if self.has_column_extension and student in self.extended else ""
            time = f"{self.active[student].time.astimezone(UTC):%Y-%m-%d %H:%M UTC}" if student in self.active else ""
            grade = self.gradebook.get(student, "")
            rows.append(f'{name},{student},"{DUE:{spelling}}","{extension}",{time},{grade}')
        self.write("class.csv", "\n".join(rows))


class Moodle(WithDates):
    shows_edits = False

    def file_of(self, attempt):
        (student,) = attempt.students
        return f"{STUDENTS[student]}_{user_of(student)}_assignsubmission_file/raft.py"


class Classroom(WithDates):
    """Each download pulls the students' repositories. A repair would be a commit, like the student's own."""

    has_uploads = False

    def file_of(self, attempt):
        (student,) = attempt.students
        return f"lab-{student}/raft.py"

    def next_folder(self):
        return "repositories"

    def repair(self):
        pass


class Gradescope(WithDates):
    def actions(self):
        return [*super().actions(), self.activate_earlier_attempt, self.add_partner]

    def activate_earlier_attempt(self, student):
        if student in self.active:
            group = self.active[student].students
            own = [x for x in self.attempts if x.students == group]
            if len(group) > 1:  # a correction does not follow an attempt into a group with another name
                own = [x for x in own if x.number not in self.corrections] or [self.active[student]]
            self.active |= dict.fromkeys(sorted(group), self.rng.choice(own))
            self.may_cause_questions |= group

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
        self.unpack("submission_metadata.yml", "\n".join(lines))


TERMS = int(os.environ.get("TERMS", 9))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(TERMS))
@pytest.mark.parametrize("platform", [Canvas, Moodle, Classroom, Gradescope])
def test_every_student_has_the_true_score(course, monkeypatch, platform, seed):
    monkeypatch.setattr(settings, "collect", lambda grading: dict.fromkeys(TESTS, "2A"))
    platform(course, random.Random(seed)).run()
