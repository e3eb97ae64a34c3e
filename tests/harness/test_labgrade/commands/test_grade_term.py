"""A generated term: after each command, every score is the student's true one or is withheld.

Each command may be killed or meet a full disk at any write, lose the reader of its output, or run beside a colleague's
command. A stopped command may or may not have stored its decision, so the model has a set of standings for each student.
The staff imports nothing during the term, so it takes back each upload that the grader calls outdated.

For a longer search, set TERMS to the number of terms.
"""

import contextlib
import csv
import io
import itertools
import json
import os
import shlex
import shutil
import tempfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from labgrade.__main__ import main
from labgrade.submissions.safe_copy import SizeLimits, SubmissionCopy
from support.course.failing_writes import ClosedPipe, Killed, fill_disk, from_write, kill
from support.course.instant_judge import judge_at_once
from support.course.staff_habits import Imports, shuffle_times
from support.course.submissions import folder
from support.course.term_model import (
    ALL_POINTS,
    EXTENSION,
    FORMS,
    LAYOUTS,
    MAX_BYTES,
    PENALTY,
    TESTS,
    UNREADABLE,
    Attempt,
    Standing,
    pack,
    raft,
)

STUDENTS = {"ada": ("Ada", "Bos", 11), "ott": ("Martin", "Ott", 12), "eva": ("Eva", "Martin", 13)}
POINTS = ", ".join(f"{test} = {points}" for test, points in TESTS.items())
POLICY = f"""[tool.labgrade]
mode = "sim"
trials = 1
late_penalty = {PENALTY}
points = {{{POINTS}}}
tests = ["test_mine.py"]
"""

# Hypothesis prefers small and repeated values. A seeded generator spreads the faults over all writes of a command.
generators = st.randoms(use_true_random=True)


class Term(RuleBasedStateMachine):
    def __init__(self, parent):
        super().__init__()
        os.chdir(tempfile.mkdtemp(dir=parent))
        folder(Path(), {"policy.toml": POLICY, "test_mine.py": ""})
        self.numbers = itertools.count(5000, 30)
        self.attempts = {}  # on the platform, by student
        self.exports = {}  # the files of these attempts in a download
        self.used_names = Counter()
        self.downloads = {}  # the attempts in each folder
        self.standings = {student: {Standing()} for student in STUDENTS}
        self.cells = dict.fromkeys(STUDENTS, "")  # in the column Extension of the last class list
        self.writes = {}  # of each kind of command, when it last ran to its end

    @initialize(platform=st.sampled_from(["canvas", "moodle", "moodle folders", "by hand"]), rng=generators)
    def begin(self, platform, rng):
        self.platform = platform
        for student in STUDENTS:
            self.hand_in(student, rng)
        self.download("download0")
        while not self.grade(rng, "--policy=policy.toml"):
            pass

    # -- the students and the platform

    def hand_in(self, student, rng):
        points, layout, form = rng.randint(1, ALL_POINTS), rng.choice([*LAYOUTS]), rng.choice(FORMS)
        attempt = Attempt(next(self.numbers), points, layout, form, is_first=student not in self.attempts)
        self.attempts[student] = attempt
        uploads = pack(attempt.form, attempt.files)
        self.exports[student] = {self.exported(student, name): content for name, content in uploads.items()}

    def exported(self, student, name):
        first, last, number = STUDENTS[student]
        if self.platform == "by hand":
            return f"{first}_{last}/{name}"
        if self.platform != "canvas":
            separator = "_" if self.platform == "moodle" else "/"
            return f"{first} {last}_{number}_assignsubmission_file{separator}{name}"
        self.used_names[student, name] += 1
        if repetitions := self.used_names[student, name] - 1:
            name = name.replace(".", f"-{repetitions}.", 1)
        return f"{last}{first}_{number}_{next(self.numbers)}_{name}".lower()

    def download(self, name):
        self.latest = name
        attempts = self.downloads.setdefault(name, {})
        for student, attempt in self.attempts.items():
            folder(Path(name), self.exports[student])
            if student not in attempts or attempts[student].number != attempt.number:
                attempts[student] = replace(attempt, is_mixed=student in attempts)

    def write_list(self):
        """Everybody has missed the due date."""
        rows = ["Name;Vorname;Email;Due;Extension;Submitted"]
        for student, (first, last, _) in STUDENTS.items():
            rows.append(f"{last};{first};{student}@example.org;2026-12-01;{self.cells[student]};2026-12-02 10:00")
        Path("class.csv").write_text("\n".join(rows))

    # -- the staff

    @rule(rng=generators)
    def grade_a_further_download(self, rng):
        for student in rng.sample([*STUDENTS], rng.randint(0, 2)):
            self.hand_in(student, rng)
        self.download(self.latest if rng.random() < 0.3 else f"download{len(self.downloads)}")
        self.grade(rng)

    @rule(rng=generators)
    def grade_again(self, rng):
        self.grade(rng, f"--trials={rng.randint(1, 2)}")

    def grade(self, rng, *options):
        self.write_list()
        shuffle_times(Path(self.latest), rng)
        files = sorted(Path(self.latest).iterdir())
        is_done = self.run(rng, "grade", *files, "--out=out", "--roster=class.csv", "-n1", *options)
        for student, attempt in self.downloads[self.latest].items():
            cell = self.cells[student]
            self.update(student, is_done, lambda s, x=attempt, cell=cell: s.after_list(cell).after_reading(x))
        self.check(is_done)
        if is_done:
            self.check_uploads(must_be_complete=True)
        return is_done

    @rule(rng=generators)
    def pass_a_class_list(self, rng):
        for student, standings in self.standings.items():
            is_extended = any(s.extension == EXTENSION for s in standings)
            self.cells[student] = rng.choice(["", "", EXTENSION, "" if is_extended else UNREADABLE])
        self.write_list()
        is_done = self.run(rng, "return", "out", "--roster=class.csv")
        for student, cell in self.cells.items():
            self.update(student, is_done, lambda s, cell=cell: {s.after_list(cell)})
        self.check(is_done)

    @rule(rng=generators)
    def extend(self, rng):
        student = rng.choice([*STUDENTS])
        if all(standing.extension != UNREADABLE for standing in self.standings[student]):
            is_done = self.run(rng, "extend", "out", f"{student}@example.org", EXTENSION)
            self.update(student, is_done, lambda s: {s.after_list(EXTENSION)})
            self.check(is_done)

    @rule(rng=generators)
    def decide_lateness(self, rng):
        student = rng.choice(self.present())
        is_late = rng.random() < 0.5
        is_done = self.run(rng, "return", "out", "--late" if is_late else "--on-time", f"{student}@example.org")
        self.update(student, is_done, lambda s: {replace(s, is_late=is_late)})
        self.check(is_done)

    @precondition(lambda self: len(self.present()) > 1)
    @rule(rng=generators)
    def remove(self, rng):
        student = rng.choice(self.present())
        is_done = self.run(rng, "remove", "out", f"{student}@example.org")
        self.update(student, is_done, lambda s: {replace(s, is_removed=True)})
        self.check(is_done)

    @rule(rng=generators)
    def regrade_unchanged(self, rng):
        self.regrade(rng, rng.choice([*STUDENTS]))

    @rule(rng=generators)
    def grade_a_sent_file(self, rng):
        points = rng.randint(0, ALL_POINTS)
        file = f"mail/{next(self.numbers)}/sent.py"
        folder(Path(), {file: raft(points, file)})
        self.regrade(rng, rng.choice([*STUDENTS]), f"--file={file}", sent_points=points)

    @rule(rng=generators)
    def answer_the_questions(self, rng):
        self.output_of("accept", "out", "--listed")  # the scores that are below those in an upload
        for student in self.present():
            standing, *others = self.standings[student]
            attempt = standing.attempt
            if others or attempt.is_mixed or replace(standing, extension="").needs_no_answer():
                continue
            if attempt.work == "raft.py" and self.is_asked(student):
                is_done = self.run(rng, "accept", "out", f"{student}@example.org")
                self.update(student, is_done, lambda s: {replace(s, is_answered=True)})
                self.check(is_done)
            elif attempt.work.endswith(".py"):
                self.regrade(rng, student, f"--file={attempt.work}", is_answered=True)

    def is_asked(self, student):
        lines = self.output_of("return", "out").lower().splitlines()
        first, last, _ = STUDENTS[student]
        names = f"{first}_{last}".lower(), f"{last}{first}".lower()
        return any(f" accept out {name}" in line for line in lines for name in names)

    def regrade(self, rng, student, *options, **decisions):
        is_done = self.run(rng, "regrade", "out", f"{student}@example.org", "-n1", *options)
        self.update(student, is_done, lambda s: {replace(s, is_removed=False, **decisions)})
        self.check(is_done)

    @rule(rng=generators)
    def look_at_the_results(self, rng):
        self.output_of(
            "explain", "out", f"{rng.choice([*STUDENTS])}@example.org", rng.choice([*TESTS]), statuses=(0, 2)
        )
        self.check(self.run(rng, "return", "out"))
        self.check_uploads()

    @rule(is_copied=st.booleans(), rng=generators)
    def move_the_course(self, is_copied, rng):
        old = Path.cwd()
        new = f"{old}x"
        if is_copied:
            shutil.copytree(old, new)
            shuffle_times(Path(new), rng)
            shutil.rmtree(old)
        else:
            old.rename(new)
        os.chdir(new)

    # -- running a command, and comparing with the model

    def run(self, rng, *command):
        """Run a command, perhaps with a mishap. Return whether it has stored all that it had to."""
        mishap = rng.choice([None, None, None, kill, kill, fill_disk, "closed pipe", "colleague"])
        if mishap == "closed pipe":
            with contextlib.redirect_stdout(ClosedPipe()), pytest.raises(BrokenPipeError):
                main(list(map(str, command)))
            return command[0] not in ("grade", "regrade")  # these print before their trials
        if mishap == "colleague":
            mishap = self.colleague(rng) if command[0] == "grade" and self.writes else None
        number = rng.randrange(self.writes.get(command[0], 100))
        with contextlib.suppress(Killed), from_write(number, mishap or (lambda operation: None)) as writes:
            output = self.output_of(*command, statuses=(0, 2) if mishap is fill_disk else (0,))
            if mishap is not fill_disk or "labgrade: " not in output:
                self.writes[command[0]] = len(writes)
                return True
            assert "No space left" in output
        return False

    def colleague(self, rng):
        """A second command, which is refused, or whose decision stays."""
        students = [rng.choice(self.present())]

        def decide(operation):
            if students:
                student = students.pop()
                output = self.output_of("return", "out", "--on-time", f"{student}@example.org", statuses=(0, 2))
                if "another command is running" not in output:
                    self.update(student, True, lambda s: {replace(s, is_late=False)})

        return decide

    def output_of(self, *command, statuses=(0,)):
        output = io.StringIO()
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            status = main(list(map(str, command)))
        print("$", *command, f"\n{output.getvalue()}")
        assert status in statuses
        return output.getvalue()

    def present(self):
        return [student for student, standings in self.standings.items() if not any(s.is_removed for s in standings)]

    def update(self, student, is_done, effect):
        before = self.standings[student]
        after = set().union(*map(effect, before))
        self.standings[student] = after if is_done else before | after

    def check(self, is_done):
        """Check the scores in the results, and in the file that looks ready to upload."""
        ready = Path("out/scores.csv")
        if not is_done:
            if not ready.exists():
                return
            self.output_of("status", "out")
        if ready.exists():
            self.check_scores(scores_in(ready))
        if is_done:
            self.check_scores(scores_in_results())

    def check_uploads(self, must_be_complete=False):
        """Follow the printed steps, and check the grades that an import of all named uploads would give."""
        imports = Imports()
        printed = self.output_of("return", "out")
        while commands := imports.commands_to_take_back(printed):
            for command in commands:
                self.output_of(*shlex.split(command)[1:])
            printed = self.output_of("return", "out")
        scores = {}
        for file in imports.files_to_import(printed):
            scores |= scores_in(file)
        self.check_scores(scores, must_be_complete)

    def check_scores(self, scores, must_be_complete=False):
        for student, standings in self.standings.items():
            true_scores = {standing.score for standing in standings}
            if student in scores:
                assert scores[student] in true_scores, (student, standings)
            elif must_be_complete and None not in true_scores:
                assert not all(standing.needs_no_answer() for standing in standings), (student, standings)


def scores_in(upload):
    _, *rows = csv.reader(upload.read_text().splitlines(), delimiter=";")
    return {row[2].partition("@")[0]: float(row[-1].replace(",", ".")) for row in rows}


def scores_in_results():
    students = {f"{first} {last}": student for student, (first, last, _) in STUDENTS.items()}
    grades = json.loads(Path("out/grades.json").read_text())["submissions"]
    return {students[g["names"]]: g["score"] for g in grades if g["score"] is not None}


def collect(grading):
    assert all(map(os.path.exists, grading.tests))
    return dict.fromkeys(TESTS, "2A")


def test_every_score_is_true_or_withheld(tmp_path, monkeypatch):
    judge_at_once(monkeypatch)
    monkeypatch.setattr("labgrade.commands.settings.collect", collect)
    monkeypatch.setattr(SubmissionCopy, "limits", SizeLimits(size=MAX_BYTES))
    monkeypatch.setattr(tempfile, "tempdir", str(folder(tmp_path / "tmp", {})))
    monkeypatch.chdir(tmp_path)
    search = settings(
        max_examples=int(os.environ.get("TERMS", 25)),
        stateful_step_count=20,
        derandomize=True,
        deadline=None,
        phases=[Phase.generate],  # the printed commands tell the story, and shrinking takes minutes
        suppress_health_check=list(HealthCheck),
        report_multiple_bugs=False,
    )
    run_state_machine_as_test(lambda: Term(tmp_path), settings=search)
