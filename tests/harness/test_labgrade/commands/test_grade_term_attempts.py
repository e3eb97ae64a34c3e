"""Generated terms on each platform, with several attempts, colleagues, corrections, groups and a reused --out.

For a longer search, set TERMS to the number of terms. The tool `compare_graders` runs them with two versions.
"""

import os
import random
import re
import shutil

import pytest

from support.course.attempts_term import Term
from support.course.recorded_course import RecordedCourse, speed_up_grader
from support.course.staff_habits import shuffle_times

OUTPUTS = [
    "scores.csv",
    "grades.csv",
    "grades.json",
    "*/feedback.txt",
    "feedback/*",
    "uploads/*/*.[cj]*",
]


@pytest.mark.parametrize("seed", range(int(os.environ.get("TERMS", 12))))
def test_each_attempt_gets_its_own_grade_whatever_the_times_of_the_files(tmp_path, monkeypatch, seed):
    speed_up_grader(monkeypatch)
    rng = random.Random(seed)
    first, second, copy = tmp_path / "first", tmp_path / "second", tmp_path / "copy"
    played = RecordedCourse(monkeypatch, rng)
    first.mkdir()
    monkeypatch.chdir(first)
    try:
        assert Term(played, seed).play() == []
    finally:
        print(*played.transcript, sep="\n")

    repeated = RecordedCourse(monkeypatch, rng)
    second.mkdir()
    monkeypatch.chdir(second)
    steps_before_copy = rng.randrange(len(played.steps))
    repeated.repeat(played.steps[:steps_before_copy])
    shutil.copytree(second, copy)
    shuffle_times(copy, rng)
    monkeypatch.chdir(copy)
    shutil.rmtree(second)
    repeated.repeat(played.steps[steps_before_copy:])
    assert comparable("".join(repeated.transcript), tmp_path) == comparable("".join(played.transcript), tmp_path)
    assert outputs_in(copy / "out", tmp_path) == outputs_in(first / "out", tmp_path)


def comparable(text, parent):
    """Return the lines of a text, without the progress of trials, and without the paths of the courses in `parent`."""
    text = re.sub(rf"{re.escape(str(parent))}/\w+/", "", text)
    return [line for line in text.splitlines() if not re.match(r"\d+ of \d+ trials", line)]


def outputs_in(out, parent):
    files = [file for pattern in OUTPUTS for file in out.glob(pattern)]
    return {file.relative_to(out): comparable(file.read_text(), parent) for file in files}
