"""The lateness of a submission in Gradescope's autograder."""

import json
from datetime import datetime
from pathlib import Path

import pytest

from labgrade.base.delay import ON_TIME
from labgrade.students.autograder_timing import note_on_deadlines, timing_on_gradescope
from support.course.late_course import daily as daily
from support.course.late_course import export_from_gradescope, grade_with, hours_late
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

DUE = "2026-12-05T04:59Z"


def metadata(folder, time, due=DUE, extensions=()):
    users = [{"assignment": {"due_date": date or None}} for date in extensions]
    file = folder / "metadata.json"
    file.write_text(json.dumps({"created_at": time, "assignment": {"due_date": due}, "users": users}))
    return file


@pytest.mark.parametrize(
    ("platforms_date", "time", "is_late", "has_note"),
    [
        ("2026-12-20T00:00Z", "2026-12-06T00:00Z", False, True),
        ("2026-12-01T00:00Z", "2026-12-04T00:00Z", False, True),
        ("2026-12-05T04:59:59Z", "2026-12-05T05:00Z", True, False),
        (DUE, "2026-12-05T04:59:20Z", False, False),
    ],
    ids=["postponed in Gradescope", "postponed in the policy", "the same minute", "in the last minute"],
)
def test_later_of_two_deadlines_counts(tmp_path, platforms_date, time, is_late, has_note):
    file, due = metadata(tmp_path, time, platforms_date), datetime.fromisoformat(DUE)
    assert timing_on_gradescope(file, due).delay.is_late is is_late
    assert bool(note_on_deadlines(file, due)) == has_note


@pytest.mark.parametrize(
    ("extensions", "hours"),
    [(["", ""], 24), (["2026-12-05T12:59Z", ""], 16), (["2026-12-05T12:59Z", "2026-12-07T01:00Z"], 0)],
)
def test_autograder_and_grade_use_the_latest_deadline_of_a_group(daily, extensions, hours):
    time = "2026-12-06T04:59Z"
    export_from_gradescope(daily, time, "Ada Bos", "Ben Eng")
    grade_with(daily, "Name,Extension\nAda Bos,{}\nBen Eng,{}".format(*extensions))
    assert timing_on_gradescope(metadata(Path(), time, DUE, extensions)).delay.hours == hours_late(daily) == hours


def test_submission_without_dates_is_on_time(tmp_path):
    assert timing_on_gradescope(tmp_path / "missing.json").delay == ON_TIME
