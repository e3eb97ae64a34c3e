"""Tests of the limits on a course's files: the class list, the groups and the policy."""

import os
from pathlib import Path

import pytest

from labgrade.students.roster import Roster
from support.course.small_course import PASSES, SmallCourse
from support.course.small_course import course as course

MAX_ROWS, MAX_COLUMNS = 1000, 50


@pytest.fixture(autouse=True)
def _lower_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("labgrade.students.roster.MAX_ROWS", MAX_ROWS)
    monkeypatch.setattr("labgrade.students.roster.MAX_COLUMNS", MAX_COLUMNS)


def refusal(course: SmallCourse, option: str) -> str:
    """Grade with the file `big` for an option, and return the message. Nothing may have been written."""
    course.write("in/ada.py", PASSES)
    course.write("class.csv", "Name\nAda\n")
    printed = course.run("grade", "in/ada.py", "--out", "out", "--roster", "class.csv", option, "big", status=2)
    assert not Path("out").exists()
    return printed


@pytest.mark.parametrize(("option", "megabytes"), [("--roster", 20), ("--groups", 20), ("--policy", 1)])
def test_huge_file_is_refused(course: SmallCourse, option: str, megabytes: int) -> None:
    Path("big").touch()
    os.truncate("big", 2**28)  # it takes no space on the disk
    assert f" (the limit is {megabytes} MB): is it the right file?" in refusal(course, option)


@pytest.mark.parametrize(
    ("text", "limit"),
    [("Name\n" + "Ada\n" * MAX_ROWS, "1,000 rows"), ("Name" + ",x" * MAX_COLUMNS + "\nAda\n", "50 columns")],
    ids=["rows", "columns"],
)
def test_table_with_too_many_cells_is_refused(course: SmallCourse, text: str, limit: str) -> None:
    course.write("big", text)
    assert f"big has more than {limit}, too many for a course" in refusal(course, "--roster")


def test_lines_and_separators_inside_a_cell_do_not_count() -> None:
    online_text = ";" * MAX_COLUMNS + "x\n" * MAX_ROWS
    roster = Roster(f'Name,ID,Online text\nAda,1,"{online_text}"\nBen,2,\n'.encode(), "class.csv")
    assert [student.name for student in roster.students] == ["Ada", "Ben"]
