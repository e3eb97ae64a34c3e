"""A small course with a deadline and a penalty for each day. Its helpers follow one student, Ada Bos."""

import re
from datetime import datetime

import pytest

from support.course.small_course import PASSES, POLICY, SmallCourse

DUE = "2026-12-04 23:59 -05:00"
DUE_IN_WORDS = "Friday, 4 December 2026, 23:59 UTC-05:00"
GRADEBOOK = "Student,ID,SIS User ID,Section,Raft (47)\nPoints Possible,,,,10\nAda Bos,11,9000,A,"
WORKSHEET = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
MOODLE_FILE = "Ada Bos_11_assignsubmission_file/raft.py"


def set_policy(course: SmallCourse, due: str = DUE, zone: str = "") -> None:
    keys = "".join(f'{key} = "{value}"\n' for key, value in {"due": due, "worksheet_zone": zone}.items() if value)
    course.write("policy.toml", POLICY.replace("0.5", "[0.1, 0.3, 0.5]") + keys)


def set_clock(course: SmallCourse, time: str) -> None:
    """Set the time of the next command, on the clock of the deadline."""
    course.now = int(datetime.fromisoformat(f"{time}-05:00").timestamp())


@pytest.fixture
def daily(course: SmallCourse) -> SmallCourse:
    """The staff grades some weeks after the deadline."""
    set_clock(course, "2026-12-28 12:00")
    set_policy(course)
    return course


def grade_with(course: SmallCourse, *rows: str, files: str = "in/*") -> str:
    """Grade with a class list of these rows, or without one if they are empty."""
    if not any(rows):
        return course.grade(files=files)
    course.write("class.csv", "\n".join(rows))
    return course.grade("--roster=class.csv", files=files)


def export_from_gradescope(course: SmallCourse, time: str, *students: str) -> None:
    course.write("in/submission_7/raft.py", PASSES)
    submitters = "".join(f"  - :name: {name}\n" for name in students or ["Ada Bos"])
    course.write("in/submission_metadata.yml", f"submission_7:\n  :submitters:\n{submitters}  :created_at: {time}\n")


def outcome(course: SmallCourse) -> float | str:
    """The score of the only submission, or else its question."""
    (g,) = course.grades().values()
    return g["withheld"] or g["score"]


def assert_outcome(course: SmallCourse, expected: float | str) -> None:
    """`expected` is a score, or a part of a question."""
    if isinstance(expected, str):
        assert expected in str(outcome(course))
    else:
        assert outcome(course) == expected


def hours_late(course: SmallCourse) -> float | None:
    (g,) = course.grades().values()
    return g["hours_late"]


def answer(course: SmallCourse, purpose: str, **placeholders: str) -> str:
    """Paste the command that the last output gives for a purpose."""
    found = re.search(f"{re.escape(purpose)}[^`\n]*`(.*?)`", course.transcript[-1])
    assert found, course.transcript[-1]
    return course.follow(re.sub(r"\b[A-Z]{4,}\b", lambda word: placeholders[word[0]], found[1]))


def corrected_upload(course: SmallCourse, key: int = 0, score: int = -1) -> dict[str, str]:
    """The scores to import, after the staff has taken back each upload that the last output calls outdated."""
    for command in re.findall("has outdated scores .* take it back: `(.*)`", course.transcript[-1]):
        course.follow(command)
    return course.upload(key, score)
