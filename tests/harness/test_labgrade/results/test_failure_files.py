"""The logs and pictures that students get."""

from pathlib import Path

import pytest

from labgrade.results.failure_files import take_failure_files
from labgrade.results.grades import Failure, Grade, TestGrade

pytestmark = pytest.mark.quick


def test_log_for_students_omits_folders_of_the_grader(tmp_path: Path) -> None:
    report = tmp_path / "ann/runs/0001/box/report"
    (report / "logs").mkdir(parents=True)
    (report / "logs/x.log").write_text(f"--- picture ---\n{report}/pictures/x.html")
    failure = Failure("no leader", [1], "pytest", log="runs/0001/box/report/logs/x.log")
    tests = [TestGrade("TestX2A", 0, 1, 0.0, 10.0, [failure])]
    files = take_failure_files(tmp_path / "ann", Grade("ann", "ann.py", 0.0, 10.0, tests=tests))
    assert files[failure.log] == b"--- picture ---\npictures/x.html"
