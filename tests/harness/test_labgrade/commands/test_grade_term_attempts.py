"""Generated terms with several attempts, edits after grading, corrections, groups and a reused --out.

For a longer search, set TERMS to the number of terms. The tool `compare_graders` runs them with two versions.
"""

import os

import pytest

from support.course.attempts_term import Term
from support.course.recorded_course import RecordedCourse, speed_up_grader


@pytest.mark.parametrize("seed", range(int(os.environ.get("TERMS", 12))))
def test_each_attempt_gets_its_own_grade(tmp_path, monkeypatch, seed):
    speed_up_grader(monkeypatch)
    monkeypatch.chdir(tmp_path)
    course = RecordedCourse()
    mistakes = Term(course, seed).play()
    print(*course.transcript, sep="\n")
    assert mistakes == []
