"""The comparison of two versions of the grader."""

import shutil
import subprocess
import sys

import pytest

from conftest import REPOSITORY
from support.course.recorded_course import Output, Upload
from tools.compare_graders.intended import Intended, judge
from tools.compare_graders.outcomes import Kind, Outcome, differences

pytestmark = pytest.mark.release

ASKS = Output("return out", 0, "questions:\n  Ada Bos has no row in the upload: the gradebook has 5\n\nupload")
SILENT = Output("return out", 0, "upload")
REFUSES = Output("return out", 2, "labgrade: no")


def upload(**scores):
    names = {"ada": "Ada Bos", "ben": "Ben Eng"}
    return Upload({}, {names[name]: score for name, score in scores.items()}, frozenset())


@pytest.mark.parametrize(
    ("old", "new", "kinds"),
    [
        (upload(ada=5), upload(ada=5), []),
        (upload(ada=5), upload(ada=6), [Kind.HIGHER]),
        (upload(ada=5), upload(ada=0), [Kind.LOWER]),
        (upload(ada=0), upload(ben=0), [Kind.ROW_GONE, Kind.ROW_NEW]),
        (ASKS, ASKS._replace(text=ASKS.text.replace("no row in the upload", "no row")), []),
        (ASKS, SILENT, [Kind.QUESTION_GONE]),
        (SILENT, ASKS, [Kind.QUESTION_NEW]),
        (ASKS, REFUSES, [Kind.REFUSED]),
        (REFUSES, SILENT, [Kind.ACCEPTED]),
        (REFUSES, REFUSES, []),
    ],
)
def test_each_difference_is_reported(old, new, kinds):
    assert [difference.kind for difference in differences(old, new)] == kinds


@pytest.mark.parametrize(
    ("setting", "ends_comparison", "failures"),
    [
        ("Moodle", False, ["Ada Bos", "Ben Eng"]),
        ("Moodle", True, ["Ben Eng"]),
        ("Gradescope", True, ["Ada Bos", "Ada Bos", "Ben Eng"]),
    ],
)
def test_intended_difference_excuses_only_what_its_entry_says(setting, ends_comparison, failures):
    entry = Intended((1, 12), Kind.QUESTION_NEW, "a conflicting grade", "a reason", "Moodle", ends_comparison)
    old = Outcome([], [SILENT, upload(ada=5, ben=5)], [])
    new = Outcome([], [ASKS, upload(ada=4, ben=4)], [], setting)
    assert [difference.student for difference, allowed_by in judge(old, new, [entry]) if not allowed_by] == failures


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
    assert f"{Kind.LOWER.value}: {status} of 1 terms" in done.stdout
