"""The comparison of two versions of the grader."""

import shutil
import subprocess
import sys

import pytest

from conftest import REPOSITORY
from support.course.recorded_course import Upload
from tools.compare_graders.outcomes import LOWER, UNASKED, regressions


def upload(grade, score, is_asked=False):
    return Upload({"Ada": grade}, {} if score is None else {"Ada": score}, frozenset(["Ada"] if is_asked else []))


@pytest.mark.parametrize(
    ("old", "new", "kinds"),
    [
        (upload(None, 5), upload(None, 5), []),
        (upload(None, 5), upload(None, 6), []),
        (upload(None, 5), upload(None, 4), [LOWER]),
        (upload(None, 5), upload(None, None, is_asked=True), [LOWER]),
        (upload(5, 5), upload(5, None), []),
        (upload(5, 3), upload(5, None, is_asked=True), []),
        (upload(5, None, is_asked=True), upload(5, 3), [UNASKED]),
        (upload(5, 3, is_asked=True), upload(5, 3), [UNASKED]),
        (upload(5, None, is_asked=True), upload(5, 3, is_asked=True), []),
        (upload(5, None, is_asked=True), upload(5, 6), []),
        (upload(None, None, is_asked=True), upload(None, 3), []),
    ],
)
def test_only_a_difference_that_harms_a_student_fails(old, new, kinds):
    assert [kind for kind, _ in regressions([old], [new])] == kinds


@pytest.mark.slow
@pytest.mark.parametrize(("penalty", "status"), [("shares[started_days - 1]", 0), ("0.0", 1)])
def test_each_version_grades_with_its_own_code(tmp_path, penalty, status):
    """The older version is a copy of this one, perhaps without the late penalty."""
    shutil.copytree(REPOSITORY, tmp_path / "old", ignore=shutil.ignore_patterns(".*", "test_lab*", "staff"))
    file = tmp_path / "old/labgrade/base/delay.py"
    file.write_text(file.read_text().replace("shares[started_days - 1]", penalty))
    options = [f"--old={tmp_path / 'old'}", "--terms=1", "--events"]
    command = [sys.executable, "-m", "tests.harness.tools.compare_graders", *options]
    done = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (status, "")
    assert f"{LOWER}: {status} of 1 terms" in done.stdout
