"""The class list that the staff has passed last counts, unless it is known, or its own times show that it is old."""

import os
from datetime import UTC, datetime

import pytest

from labgrade.base.errors import GradingError
from labgrade.store.class_lists import ClassLists
from labgrade.store.decisions import Column, Decisions

pytestmark = pytest.mark.quick

MOODLE = "Identifier,Full name,Status,Grade\nParticipant {},{},Submitted for grading,"
CANVAS = "Student,ID,SIS User ID,Section\nPoints Possible,,,\n{}"
GRADESCOPE = "Name,Submission ID,Lateness (H:M:S)\n{}"


@pytest.fixture
def lists(tmp_path):
    return ClassLists(tmp_path / "kept", [], Decisions(tmp_path / "decisions.toml"))


@pytest.fixture
def add(lists, tmp_path):
    def add(name, text, day, **options):
        file = tmp_path / name
        file.write_text(text)
        os.utime(file, (2e9 - 86_400 * day,) * 2)
        return lists.add_file(file, datetime(2026, 12, day, tzinfo=UTC), **options)

    return add


def names(lists):
    """The first student of each list, the newest list first."""
    return [each.roster.students[0].name for each in lists.read().lists]


def test_commands_order_the_lists(lists, add):
    for day in 1, 2, 3:
        add(f"{day}.csv", f"Name\nAda {day}", day)
    assert names(lists) == ["Ada 3", "Ada 2", "Ada 1"]


@pytest.mark.parametrize("file", ["a.csv", "b.csv", "copy.csv"])
def test_list_that_is_passed_again_is_known_and_replaces_no_newer_one(lists, add, file):
    first = add("a.csv", "Name\nAda", 1)
    add("b.csv", "Name\nBen", 2)
    assert add(file, "Name\nAda", 3) == first
    assert names(lists) == ["Ben", "Ada"]


@pytest.mark.parametrize(
    ("submitted", "graded", "is_older"),
    [
        ("4 December 2026 10:00", "-", True),
        ("4 December 2026 10:00", "6 December 2026 09:00", True),
        ("1 December 2026 10:00", "-", True),
        ("4 December 2026 10:00", "6 December 2026 11:00", False),
        ("7 December 2026 10:00", "-", False),
        ("4 December 2026 04:00", "6 December 2026 04:00", False),
        ("-", "-", False),
    ],
    ids=["ungraded", "earlier grade", "earlier attempt", "later grade", "reopened", "other zone", "withdrawn"],
)
def test_times_in_a_worksheet_come_before_the_order_of_the_commands(lists, add, submitted, graded, is_older):
    head = "Identifier,Full name,Status,Grade,Last modified (submission),Last modified (grade)\nParticipant 7,"
    add("a.csv", f"{head}First,Submitted,5,4 December 2026 10:00,6 December 2026 10:00", 8)
    add("b.csv", f"{head}Second,Submitted,,{submitted},{graded}", 9)
    assert names(lists) == (["First", "Second"] if is_older else ["Second", "First"])


def test_folder_keeps_the_contents(lists, add, tmp_path):
    add("a.csv", "Name\nAda", 1).path.unlink()
    assert not (tmp_path / "kept").exists()
    lists.save_contents()
    assert names(ClassLists(tmp_path / "kept", lists.kept, Decisions(tmp_path / "none.toml"))) == ["Ada"]


def test_unreadable_list_is_not_kept(lists, add, tmp_path):
    with pytest.raises(GradingError, match="a.csv has a header but no students"):
        add("a.csv", "Name\n", 1)
    with pytest.raises(GradingError, match="none.csv"):
        lists.add_file(tmp_path / "none.csv", datetime.now(UTC))
    assert (lists.kept, lists.read().roster) == ([], None)


def test_old_list_that_a_later_explanation_leaves_without_students_is_skipped(lists, add, tmp_path):
    add("a.csv", "ID\n7", 1)
    add("b.csv", "Name,ID\nAda,7", 2)
    lists.save_contents()
    decisions = Decisions(tmp_path / "decisions.toml")
    decisions.add(Column("ID", "ignore"))
    assert len(ClassLists(tmp_path / "kept", lists.kept, decisions).read().lists) == 1


def test_newest_list_of_groups_applies_to_a_later_class_list(lists, add):
    add("new.csv", "Name,Group\nAda,Red", 2, is_groups=True)
    add("old.csv", "Name,Group\nAda,Blue", 1, is_groups=True)
    add("class.csv", "Name\nAda\nBen", 3)
    roster = lists.read().roster
    assert ([student.group for student in roster.students], roster.is_group_work) == (["Red", ""], True)


def test_table_from_gradescope_gives_its_delays_but_replaces_no_gradebook(lists, add):
    add("first.csv", GRADESCOPE.format("Ada,1,02:00:00\nBen,2,02:00:00"), 2)
    assert lists.read().roster.file == "first.csv"
    add("gradebook.csv", CANVAS.format("Ada,11,s1,A"), 1)
    add("second.csv", GRADESCOPE.format("Ada,1,00:00:00"), 3)
    history = lists.read()
    assert history.roster.file == "gradebook.csv"
    assert {number: row.delay.is_late for number, (row,) in history.gradescopes_rows.items()} == {"1": False, "2": True}


@pytest.mark.parametrize(
    ("old", "new", "is_same"),
    [
        (CANVAS.format("Ada Ott,11,s9,A"), CANVAS.format("Ada Bos,11,s1,A"), True),
        (CANVAS.format("Ada Bos,12,11,A"), CANVAS.format("Ada Bos,11,s1,A"), False),
        (MOODLE.format(70, "Ada Ott"), MOODLE.format(70, "Ada Bos"), True),
        (MOODLE.format(71, "Ada Bos"), MOODLE.format(70, "Ada Bos"), False),  # another assignment
        ("Name,ID\nAda Ott,s1", CANVAS.format("Ada Bos,11,s1,A"), True),
        ("Name,ID\nBen Eng,11", CANVAS.format("Ada Bos,11,s1,A"), False),  # Ben's student number is Ada's in Canvas
        ("Name,ID\nAda Bos,2", "Name,ID\nAda Bos,1", False),
        ("Name,ID\nBen Eng,2", "Name,ID\nAda Bos,1", False),
        ("Name,Email\nAda Ott,ada@x.example", "Name,ID,Email\nAda Bos,1,ada@x.example", True),
        ("Name\nAda Bos", "Name,ID\nAda Bos,1", True),
        ("Name,Email\nAda Bos,ada@x.example", "Name,ID\nAda Bos,1", True),
        ("Name,ID\nAda Bos,1", "Name\nAda Bos", True),
        ("Name\nAda Bos", CANVAS.format('"Bos, Ada",11,s1,A'), True),
        ("Name,ID\nAda Bos,1", MOODLE.format(70, "Ada Bos"), True),
        ("Name\nAda Bos", "Name,ID\nAda Bos,1\nAda Bos,2", False),
    ],
)
def test_student_is_found_in_an_earlier_list(lists, add, old, new, is_same):
    add("old.csv", old, 1)
    add("new.csv", new, 2)
    history = lists.read()
    files = [row.roster.file for row in history.rows_of(history.roster.students[0])]
    assert files == (["new.csv", "old.csv"] if is_same else ["new.csv"])
