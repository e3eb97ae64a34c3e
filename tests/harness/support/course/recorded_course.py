"""A course that records its downloads and commands, so that another version of the grader can repeat them."""

import contextlib
import csv
import functools
import glob
import io
import json
import os
import random
import re
import shlex
import sys
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import jinja2
import pytest

from labgrade import autograder
from labgrade.__main__ import main
from labgrade.commands import options
from labgrade.store import places
from support.course.instant_judge import judge_at_once
from support.course.staff_habits import Imports, shuffle_times
from support.course.term_model import TESTS

STUDENTS = {"Ada Bos": 11, "Ben Eng": 12, "Cy Fox": 13, "Dan Roe": 14}  # with their numbers
CANVAS_COLUMN = "Raft (47)"
FURTHER_PART = "2B"

Step = tuple[str, tuple[Any, ...]]
"""The name of a method of `RecordedCourse`, and its arguments."""


class Upload(NamedTuple):
    """The scores that go to the platform at one moment. The keys are the students' names."""

    gradebook: Mapping[str, float | None]  # the grades before the upload, of the students with a submitted attempt
    scores: Mapping[str, float]
    asked: frozenset[str]  # the students about whose grades the grader has asked since the last upload
    is_from_autograder: bool = False
    earlier_scores: Mapping[str, float] = {}  # each student's last one in the uploads before


class Output(NamedTuple):
    command: str
    status: int
    text: str

    @property
    def questions(self) -> str:
        return self.text.partition("questions:\n")[2].partition("\n\n")[0]

    @property
    def list_of_questions(self) -> list[str]:
        return re.split(r"^  (?=\S)", self.questions, flags=re.MULTILINE)[1:]

    def asks_about_grade_of(self, student: str) -> bool:
        return re.search(f"{student}.*: (the gradebook has|the lab's score is)", self.questions) is not None


def score_in(row: Mapping[str, str]) -> float:
    return float(row.get("Grade") or row[CANVAS_COLUMN])


def speed_up_grader(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the grader and the autograder start no process, and leave their pages empty."""

    def collect(grading: Any) -> dict[str, str]:
        further_tests = {f"TestMore{FURTHER_PART}": FURTHER_PART} if FURTHER_PART in grading.parts else {}
        return dict.fromkeys(TESTS, "2A") | further_tests

    judge_at_once(monkeypatch)
    for name, module in sys.modules.items():  # the modules that import it differ between versions
        if name.startswith("labgrade.") and hasattr(module, "collect"):
            monkeypatch.setattr(module, "collect", collect)
    monkeypatch.setattr(jinja2.Template, "render", lambda *arguments, **values: "")
    monkeypatch.setattr(options, "make_parser", functools.cache(options.make_parser))


class RecordedCourse:
    """The current folder, with the grades in `out`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, times: random.Random | None = None) -> None:
        """With `times`, each written file gets a random modification time in place of its true one."""
        monkeypatch.setattr(places, "now", lambda: self._now)
        self.imports = Imports()
        self._times = times
        self._now = 0.0
        self._printed = ""  # by the last command that has succeeded
        self.steps: list[Step] = []
        self.results: list[Output | Upload] = []  # of the commands and the uploads, in their order
        self.transcript: list[str] = []
        self._asked: set[str] = set()
        self._uploaded: dict[str, float] = {}

    def repeat(self, steps: Iterable[Step]) -> None:
        for method, arguments in steps:
            getattr(self, method)(*arguments)

    def set_clock(self, time: float) -> None:
        self.steps.append(("set_clock", (time,)))
        self._now = time

    def write(self, file: str, text: str, time: float | None = None) -> None:
        """Write a file. `time` is its time of modification."""
        self.steps.append(("write", (file, text, time)))
        Path(file).parent.mkdir(parents=True, exist_ok=True)
        Path(file).write_text(text)
        if self._times:
            shuffle_times(Path(file), self._times)
        elif time:
            os.utime(file, (time, time))

    def run(self, command: str) -> Output:
        """Run a command of the grader, as a shell would."""
        self.steps.append(("run", (command,)))
        words = shlex.split(command.removeprefix("labgrade "))
        arguments = [path for word in words for path in (sorted(glob.glob(word)) if "*" in word else [word])]
        output = self._call(command, lambda: main(arguments))
        self.results.append(output)
        if not output.status:
            self._printed = output.text
        self._asked.update(filter(output.asks_about_grade_of, STUDENTS))
        return output

    def run_autograder(self, root: str, students: list[str]) -> float:
        """Return the score of the submission in the folder `root`, which stands for /autograder."""
        self.steps.append(("run_autograder", (root, students)))
        self._call(f"autograder {root}", lambda: autograder.main(Path(root).absolute()))
        score = json.loads(Path(root, "results/results.json").read_text())["score"]
        self._note(
            Upload(dict.fromkeys(students), dict.fromkeys(students, score), frozenset(), is_from_autograder=True)
        )
        return score

    def upload(self, gradebook: Mapping[str, float | None]) -> Upload:
        """Import the uploads that the last command has named."""
        self.steps.append(("upload", (gradebook,)))
        scores = {student: score_in(row) for student, row in self.rows()}
        upload = Upload(gradebook, scores, frozenset(self._asked), earlier_scores=dict(self._uploaded))
        self._uploaded |= scores
        self.imports.finish()
        self._asked.clear()
        self._note(upload)
        return upload

    def files_to_import(self, name: str) -> list[Path]:
        return self.imports.files_to_import(self._printed, name)

    def rows(self) -> list[tuple[str, dict[str, str]]]:
        """Return the rows that the staff would import now, in their order, each with its student."""
        rows = []
        for file in self.files_to_import("scores.csv"):
            for row in csv.DictReader(file.read_text().splitlines()):
                rows += [(student, row) for student in STUDENTS.keys() & row.values()]
        return rows

    def _note(self, upload: Upload) -> None:
        self.results.append(upload)
        self.transcript.append(f"upload {upload.scores} into {upload.gradebook}\n")

    def _call(self, command: str, program: Callable[[], int]) -> Output:
        printed = io.StringIO()
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
            try:
                status = program()
            except SystemExit:  # an earlier version may lack an option
                status = 2
        text = printed.getvalue()
        self.transcript.append(f"$ {command}\n{text}")
        return Output(command, status, text)
