"""The policy's keys `due` and `late_penalty`."""

import json
import os
import zipfile
from pathlib import Path

import pytest

from labgrade.autograder import make_zip
from labgrade.base import policy
from labgrade.base.delay import Delay, describe_hours
from labgrade.base.errors import GradingError
from support.course.late_course import DUE, DUE_IN_WORDS, export_from_gradescope, outcome
from support.course.small_course import POLICY
from support.course.small_course import course as course

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (f'"{DUE}"', DUE_IN_WORDS),
        ("2026-12-04T23:59:59-05:00", DUE_IN_WORDS),
        ('"2026-12-04 23:59 UTC-0500"', DUE_IN_WORDS),
        ('"2026/12/4, 11:59 PM GMT-5"', DUE_IN_WORDS),
        ('"2026-12-04 23:59 America/New_York"', f"{DUE_IN_WORDS} (America/New_York)"),
        ("2026-12-04", "Friday, 4 December 2026, 23:59"),
    ],
)
def test_students_are_told_the_deadline(course, value, words):
    course.write("policy.toml", f"{POLICY}due = {value}")
    assert f"The deadline is {words}." in policy.in_words(policy.read(Path("policy.toml")), {"Test2A": "2A"})


@pytest.mark.parametrize(
    "value",
    [
        "23:59:00",
        '"2026-12-04 23:59 EST"',
        '"2026-02-30 12:00Z"',
        '"2026-12-04 23:59 -15:00"',
        '"2026-03-08 02:30 America/New_York"',
        '"2026-11-01 01:30 America/New_York"',
    ],
)
def test_deadline_must_be_a_possible_date(course, value):
    course.write("policy.toml", f"{POLICY}due = {value}")
    with pytest.raises(GradingError, match="offset from UTC"):
        policy.read(Path("policy.toml"))


@pytest.mark.parametrize("day", ["12/4/2026", "12-04-2026", "4.12.2026"])
def test_deadline_with_two_readings_is_refused_with_both(course, day):
    course.write("policy.toml", f'{POLICY}due = "{day} 23:59 Europe/Oslo"')
    with pytest.raises(GradingError) as error:
        policy.read(Path("policy.toml"))
    assert 'for 12 April 2026: due = "2026-04-12 23:59 Europe/Oslo"' in str(error.value)
    assert 'for 4 December 2026: due = "2026-12-04 23:59 Europe/Oslo"' in str(error.value)


def test_autograder_gets_an_offset_and_refuses_a_deadline_without_a_zone(tmp_path):
    make_zip(tmp_path / "lab.zip", policy.Grading(due="2026-10-30 23:59 America/New_York"))
    with zipfile.ZipFile(tmp_path / "lab.zip") as archive:
        assert json.loads(archive.read("course/policy.json"))["due"] == "2026-10-30 23:59-04:00"
    with pytest.raises(GradingError, match="the autograder needs the time zone"):
        make_zip(tmp_path / "other.zip", policy.Grading(due="2026-10-30 23:59"))


@pytest.mark.parametrize(
    ("minutes", "words"), [(1, "1 minute"), (120, "2 hours"), (2999, "2 days, 1 hour and 59 minutes")]
)
def test_delay_is_written_in_ordinary_words(minutes, words):
    assert describe_hours(Delay.exactly(minutes).hours) == f"{words} late"


@pytest.mark.parametrize("value", ["[]", "[0.9, 0.5]", "[10, 20]", "[-0.1]", '["10%"]', "1.5"])
def test_wrong_penalty_is_refused_before_anything_runs(course, value):
    course.write("policy.toml", POLICY.replace("0.5", value))
    assert "[0.1, 0.3, 0.5]" in course.run("grade", "ada.py", "--out=out", "--policy=policy.toml", status=2)


def test_handout_states_the_penalty_of_each_day():
    text = policy.in_words(policy.Grading(late_penalty=[0.1, 0.3, 0.5]), {"TestReElection2A": "2A"})
    assert "10% up to 24 hours, 30% up to 48 hours, and 50% after that." in text


def test_policy_from_a_pipe_replaces_the_deadline(course):
    export_from_gradescope(course, "2026-12-06 05:19:00 Z")
    course.write("policy.toml", f'{POLICY}due = "{DUE}"')
    course.grade()
    reader, writer = os.pipe()
    with open(reader, "rb"):
        with open(writer, "w") as pipe:
            pipe.write(f'{POLICY}due = "2026-12-08 23:59 -05:00"')
        course.follow(f"grade in/* --out out --policy /dev/fd/{reader}")
    assert outcome(course) == 10
