"""Tests of deadlines, and of the cells that should have dates."""

from __future__ import annotations

import json
from datetime import datetime
from pathlib import Path

import pytest

from labgrade.platforms.gradescope import Receipt
from labgrade.students.autograder_timing import timing_on_gradescope
from labgrade.students.lateness import with_lateness
from labgrade.students.roster import Roster
from labgrade.submissions.submission import Submission
from support.course.small_course import PASSES, SmallCourse
from support.course.small_course import course as course


@pytest.mark.parametrize(
    ("time", "delay", "late"),
    [("2026-12-01T23:59:20-05:00", "00:00:20", False), ("2026-12-02T00:00:00-05:00", "00:01:00", True)],
)
def test_deadline_includes_its_minute_everywhere(tmp_path: Path, time: str, delay: str, late: bool) -> None:
    due = "2026-12-01T23:59:00-05:00"
    metadata = tmp_path / "metadata.json"
    metadata.write_text(json.dumps({"created_at": time, "assignment": {"due_date": due}}))
    assert timing_on_gradescope(metadata).delay.is_late == late
    exported = Submission(Path("submission_1"), "ada", receipt=Receipt("1", (), datetime.fromisoformat(time)))
    for table in (f"Name,Due\nAda,{due}", f"Name,Lateness (H:M:S)\nAda,{delay}"):
        assert with_lateness(exported, Roster(table.encode(), "class.csv").students).late == late


@pytest.mark.parametrize(
    ("adas_day", "bens_day", "late"), [("01", "01", False), ("01", "02", True), ("02", "01", True), ("02", "02", True)]
)
def test_submission_of_a_group_is_late_if_one_of_its_rows_is(adas_day: str, bens_day: str, late: bool) -> None:
    table = f"Name,Due,Submitted\nAda,2026-12-01,2026-12-{adas_day} 10:00\nBen,2026-12-01,2026-12-{bens_day} 10:00"
    members = Roster(table.encode(), "class.csv").students
    assert with_lateness(Submission(Path("team.py"), "team"), members).late == late


def grade_with_dates(course: SmallCourse, file: str, dates: str) -> str:
    course.write("class.csv", f"Name,Due,Extension,Submitted\nAda Bos,{dates}\nBen Eng,2026-12-01,,2026-12-01\n")
    course.write(f"in/{file}", PASSES)
    course.write("in/ben_eng.py", PASSES)
    return course.grade("--roster", "class.csv")


@pytest.mark.parametrize(
    ("file", "dates", "cell"),
    [
        ("ada_bos.py", "2026-12-01,Friday,2026-12-02", "'Friday' under Extension"),
        ("ada_bos.py", "2026-12-01,✓,2026-12-02", "'✓' under Extension"),
        ("ada_bos.py", "Friday,,2026-12-02", "'Friday' under Due"),
        ("ada_bos.py", "2026-12-01,,Monday", "'Monday' under Submitted"),
        ("ada_bos.py", "2026-12-01,,####", "'####' under Submitted"),
        ("bosada_LATE_70_9000_raft.py", ",3 days,", "'3 days' under Extension"),
    ],
)
def test_unread_date_holds_back_the_score_that_depends_on_it(
    course: SmallCourse, file: str, dates: str, cell: str
) -> None:
    assert f"has no score yet: the class list has {cell}" in grade_with_dates(course, file, dates)
    course.run("return", "out")  # with the kept list and the stored timing
    assert course.upload() == {"Ben Eng": "10"}
    course.run("return", "out", "--on-time", "Ada Bos")
    assert course.upload() == {"Ada Bos": "10", "Ben Eng": "10"}


@pytest.mark.parametrize(
    ("file", "dates", "score", "is_named"),
    [
        ("ada_bos.py", "2026-12-01,Friday,2026-12-01 10:00", "10", True),
        ("ada_bos.py", ",,yes", "10", True),
        ("bosada_70_9000_raft.py", "2026-12-01,Friday,yes", "10", True),
        ("ada_bos.py", "2026-12-01,N/A,2026-12-02", "5", False),
        ("ada_bos.py", "2026-12-01,--,2026-12-02", "5", False),
    ],
)
def test_cell_that_changes_no_score_causes_no_question(
    course: SmallCourse, file: str, dates: str, score: str, is_named: bool
) -> None:
    printed = grade_with_dates(course, file, dates)
    assert "questions:" not in printed
    assert ("class.csv: cannot read" in printed) == is_named
    assert course.upload()["Ada Bos"] == score
