"""An extension is a decision, for one student or from a file."""

from pathlib import Path

import pytest

from support.course.late_course import answer, grade_with, set_policy
from support.course.small_course import PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

ROWS = [
    "Name,ID,Email,Submitted",
    "Ada Bos,0011,ada@x.example,2026-12-06 12:00",
    "Ben Eng,0012,ben@x.example,2026-12-06 12:00",
    "Cy Fox,0013,cy@x.example,2026-12-01 12:00",
    "Dan Roe,0014,dan@x.example,",
]
UNTIL = "2026-12-07 23:59"


@pytest.fixture
def late(course):
    """Ada and Ben lose 3 of 10 points. Dan has handed in nothing."""
    set_policy(course)
    for name in "ada_bos", "ben_eng", "cy_fox":
        course.write(f"in/{name}.py", f"{PASSES}# {name}")
    grade_with(course, *ROWS)
    assert scores(course) == [7, 7, 10]
    return course


def scores(course):
    return list(course.scores().values())


@pytest.mark.parametrize("arguments", [f"'Ada Bos' '{UNTIL}'", f"0011 {UNTIL}", "ada_bos 7 Dec 2026"])
def test_extension_outlasts_later_lists_and_files(late, arguments):
    assert "Ada Bos has an extension until Monday, 7 December 2026, 23:59" in late.follow(f"extend out {arguments}")
    late.write("in/ada_bos.py", f"{PASSES}# new")
    grade_with(late, *(row.replace("ada@x", "bos@x").replace("06 12:00", "07 09:00") for row in ROWS[:2]), *ROWS[2:])
    assert scores(late) == [10, 7, 10]


def test_later_extension_overrides_an_earlier_one(late):
    late.run("extend", "out", "Ada Bos", UNTIL)
    late.run("extend", "out", "ada@x.example", "2026-12-06 09:00")
    assert scores(late) == [9, 7, 10]
    assert "overrides it" in late.decisions()[0][1]


def test_extension_may_come_before_the_submission(late):
    late.run("extend", "out", "Dan Roe", UNTIL)
    late.write("in/dan_roe.py", PASSES)
    grade_with(late, *ROWS[:-1], f"{ROWS[-1]}2026-12-07 10:00")
    assert scores(late) == [7, 7, 10, 10]


@pytest.mark.parametrize(
    "table",
    [
        f"Name,Extension\nBen Eng,{UNTIL}\nAda Bos,",
        f"Name,Email,Extension\nBen Eng,ben.eng@cs.example,{UNTIL}",
        "\ufeffID;Due\r\n0012;07.12.2026\r\n",
    ],
)
def test_file_grants_each_extension_once(late, table):
    late.write("extensions.csv", table)
    for _ in range(2):
        late.run("extend", "out", "--file=extensions.csv")
    assert (scores(late), late.decisions()) == ([7, 10, 10], [("Ben Eng", f"an extension until {UNTIL}")])


@pytest.mark.parametrize(
    ("row", "error"),
    [
        (f"Benjamin Eng,,{UNTIL}", "Benjamin Eng (row 3) matches no single student"),
        (f"Ben Eng,0013,{UNTIL}", "Ben Eng (row 3) matches no single student"),
        ("Ben Eng,,Monday", "cannot read 'Monday'"),
        ("Ada Bos,,2026-12-09", "has another date"),
    ],
)
def test_unclear_row_is_an_error_and_nothing_changes(late, row, error):
    late.write("extensions.csv", f"Name,ID,Extension\nAda Bos,,{UNTIL}\n{row}")
    assert error in late.run("extend", "out", "--file=extensions.csv", status=2)
    assert not Path("out/decisions.toml").exists()


@pytest.mark.parametrize(
    ("arguments", "error"),
    [(f"Eve {UNTIL}", "matches nobody"), ("0011 7/12/2026", "Write the year first"), ("0011", "a student and a date")],
)
def test_unclear_command_is_an_error(late, arguments, error):
    assert error in late.follow(f"extend out {arguments}", status=2)


def test_short_list_is_a_class_list_and_the_output_leads_to_extend(late):
    late.write("extensions.csv", f"Name,Extension\nBen Eng,{UNTIL}")
    assert "pass it to `extend --file`" in late.run("return", "out", "--roster=extensions.csv")
    answer(late, "If it has only extensions")
    late.run("extend", "out", "--file=extensions.csv")
    assert scores(late) == [7, 10, 10]
