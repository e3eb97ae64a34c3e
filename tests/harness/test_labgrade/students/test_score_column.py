"""Tests of how the grader finds a class list's score column, reads its grades, and scales a score for it."""

import pytest

from labgrade.base.errors import GradingError
from labgrade.students.meanings import Meanings
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn, scaled

pytestmark = pytest.mark.quick

MOODLE = "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed\nParticipant 1,Ada,Submitted,"
CANVAS = "Student,ID,Raft (1),Essay (2)\nPoints Possible,,10,20\nAda,1,,"


def column_of(table, assignment="", explained=()):
    roster = Roster(table.encode(), "class.csv", Meanings(columns=dict.fromkeys(explained, "grade")))
    return ScoreColumn(roster, assignment), *roster.students


@pytest.mark.parametrize(
    ("table", "assignment", "explained", "index", "title"),
    [
        ("Name,Score\nAda,", "Lab", [], 1, "Score"),
        ("Name,Score,Lab\nAda,,", "Lab", [], 2, "Lab"),
        ("Name,Score,Lab\nAda,,", "", ["lab"], 2, "Lab"),
        ("Name,Old,Lab\nAda,,", "Lab", ["old"], 1, "Old"),
        ("Name,Old,Lab\nAda,,", "Lab", ["old", "lab"], 2, "Lab"),
        ("Name,ID\nAda,1,x", "", [], 3, "Score"),
        ("Name,ID,\nAda,1,", "", [], 3, "Score"),
        ("Name\nAda", "Lab", [], 1, "Lab"),
        (CANVAS, "Essay", [], 3, "Essay (2)"),
    ],
)
def test_column_is_the_explained_or_named_or_only_one_or_else_a_new_one(table, assignment, explained, index, title):
    column, _ = column_of(table, assignment, explained)
    assert (column.index, column.title) == (index, title)


@pytest.mark.parametrize(
    ("table", "assignment", "choices"),
    [
        (CANVAS, "", "'Raft (1)', 'Essay (2)'"),
        (CANVAS, "Quiz", "'Raft (1)', 'Essay (2)'"),
        ("Student,ID\nPoints Possible,\nAda,1", "", "'Student', 'ID'"),
    ],
)
def test_staff_must_name_a_column_that_is_not_clear(table, assignment, choices):
    with pytest.raises(GradingError) as error:
        column_of(table, assignment)
    assert str(error.value).endswith(f"the column for the scores: {choices}")


@pytest.mark.parametrize(
    ("table", "grade"),
    [
        ("Name,Score\nAda,-", ""),
        ("Name,Score\nAda,A-", "A-"),
        ('Name,Score\nAda,"27,00"', "27"),
        ('Name,Score\nAda,"1,000"', "1000"),
        ('Name,Score\nAda,"0,500"', "0.5"),
        ("Name,Score\nAda,1.000", "1"),
        ("Name;Score\nAda;1.000", "1000"),
        (MOODLE + '"100,000"', "100"),
    ],
)
def test_grade_is_read_as_a_plain_number(table, grade):
    column, ada = column_of(table)
    assert column.grade(ada) == grade


@pytest.mark.parametrize(
    ("table", "equal", "different"),
    [
        ("Name,Score\nAda,7", [7], [6.99, 7.01]),
        (MOODLE + "7", [6.5, 7.5], [6.49, 7.51]),
        (MOODLE + "7.0", [6.95, 7.05], [6.94, 7.06]),
        (MOODLE + "A", [], [0]),
    ],
)
def test_grade_equals_a_score_that_moodle_rounds_to_it(table, equal, different):
    column, ada = column_of(table)
    assert [score for score in equal + different if column.is_equal(column.grade(ada), score)] == equal


@pytest.mark.parametrize(
    ("table", "is_locked"), [("Name,Score\nAda,", False), (MOODLE + ",10,Yes", False), (MOODLE + ",10,No", True)]
)
def test_moodle_may_have_locked_a_grade(table, is_locked):
    column, ada = column_of(table)
    assert column.is_locked(ada) == is_locked


@pytest.mark.parametrize(
    ("table", "maximum", "cell"),
    [
        ("Name,ID\nAda,1", 0, "1.25"),
        ("Name;ID\nAda;1", 0, "1,25"),
        ("Name,Max points\nAda,20", 20, "2.5"),
        ('Name,Max points\nAda,"20,0"', 20, "2,5"),
        ("Name;Max points\nAda;20.0", 20, "2.5"),
        ('Name,Max points\nAda,"1,002"', 1002, "125.25"),
        ("Name,Max points\nAda,\nBen,20", 20, "2.5"),
        ("Name,Max points\nAda,20\nBen,40", 20, "2.5"),
    ],
)
def test_score_is_written_on_the_students_scale_with_the_lists_decimal_mark(table, maximum, cell):
    column, ada, *_ = column_of(table)
    assert (column.maximum(ada), column.cell(ada, 1.25, max_score=10)) == (maximum, cell)


@pytest.mark.parametrize(
    ("cells", "error"),
    [
        *((cell, "is not a valid maximum score") for cell in ("0", "inf", "nan", "ten")),
        ("\nBen,10\nCy,20", "row 2 has no maximum"),
    ],
)
def test_score_needs_a_certain_maximum(cells, error):
    column, ada, *_ = column_of(f"Name,Max points\nAda,{cells}")
    assert column.maximum(ada) == 0
    with pytest.raises(ValueError, match=error):
        column.cell(ada, 1, 10)


@pytest.mark.parametrize(
    ("cell", "is_excused"), [("EX", True), ("Excused", True), ("n/a", True), ("", False), ("0", False)]
)
def test_some_words_excuse_a_student(cell, is_excused):
    column, ada = column_of(f"Name,Score\nAda,{cell}")
    assert column.is_excused(ada) is is_excused


def test_scaled_score_has_two_decimals_also_for_a_lab_without_points():
    assert (scaled(1, 3, 10), scaled(0, 0, 10)) == (3.33, 0)
