"""The class list with the newest file counts, whatever the order of the commands."""

import itertools
import os
import time

import pytest

from labgrade.base.errors import GradingError
from labgrade.store.class_lists import ClassLists
from labgrade.students.meanings import NO_MEANINGS, Meanings

pytestmark = pytest.mark.quick

MOODLE = "Identifier,Full name,Status,Grade\nParticipant {},{},Submitted for grading,"
CANVAS = "Student,ID,SIS User ID,Section\nPoints Possible,,,\n{}"
GRADESCOPE = "Name,Submission ID,Lateness (H:M:S)\n{}"


@pytest.fixture
def lists(tmp_path):
    return ClassLists(tmp_path / "kept", [])


@pytest.fixture
def add(lists, tmp_path):
    def add(name, text, day, **options):
        file = tmp_path / name
        file.write_text(text)
        os.utime(file, (1e9 + 86_400 * day,) * 2)
        return lists.add_file(file, NO_MEANINGS, **options)

    return add


def names(lists):
    """The first student of each list, the newest list first."""
    return [each.roster.students[0].name for each in lists.read(NO_MEANINGS).lists]


@pytest.mark.parametrize("days", list(itertools.permutations([1, 2, 3])))
def test_dates_of_the_files_order_the_lists(lists, add, days):
    for day in days:
        add(f"{day}.csv", f"Name\nAda {day}", day)
    assert names(lists) == ["Ada 3", "Ada 2", "Ada 1"]


def test_list_that_is_passed_again_is_known_and_replaces_no_newer_one(lists, add):
    first = add("a.csv", "Name\nAda", 1)
    add("b.csv", "Name\nBen", 2)
    assert add("a.csv", "Name\nAda", 1) == first
    assert names(lists) == ["Ben", "Ada"]


@pytest.mark.parametrize("day", [0, 1, 2])
def test_present_contents_of_a_file_count_whatever_its_time(lists, add, day):
    add("a.csv", "Name\nAda", 1)
    for name in ("Ben", "Ben", "Ada"):
        add("a.csv", f"Name\n{name}", day)
    assert names(lists) == ["Ada", "Ben", "Ada"]


def test_time_in_the_future_counts_as_now(add):
    assert add("a.csv", "Name\nAda", 50_000).date.timestamp() <= time.time() + 0.001


def test_folder_keeps_the_contents(lists, add, tmp_path):
    add("a.csv", "Name\nAda", 1).path.unlink()
    assert not (tmp_path / "kept").exists()
    lists.save_contents()
    assert names(ClassLists(tmp_path / "kept", lists.kept)) == ["Ada"]


def test_unreadable_list_is_not_kept(lists, add, tmp_path):
    with pytest.raises(GradingError, match="a.csv has a header but no students"):
        add("a.csv", "Name\n", 1)
    with pytest.raises(GradingError, match="none.csv"):
        lists.add_file(tmp_path / "none.csv", NO_MEANINGS)
    assert (lists.kept, lists.read(NO_MEANINGS).roster) == ([], None)


def test_old_list_that_a_later_explanation_leaves_without_students_is_skipped(lists, add):
    add("a.csv", "ID\n7", 1)
    add("b.csv", "Name,ID\nAda,7", 2)
    assert len(lists.read(Meanings.parse(["ID=ignore"], [])).lists) == 1


def test_newest_list_of_groups_applies_to_a_later_class_list(lists, add):
    add("new.csv", "Name,Group\nAda,Red", 2, is_groups=True)
    add("old.csv", "Name,Group\nAda,Blue", 1, is_groups=True)
    add("class.csv", "Name\nAda\nBen", 3)
    roster = lists.read(NO_MEANINGS).roster
    assert ([student.group for student in roster.students], roster.is_group_work) == (["Red", ""], True)


def test_table_from_gradescope_gives_its_delays_but_replaces_no_gradebook(lists, add):
    add("first.csv", GRADESCOPE.format("Ada,1,02:00:00\nBen,2,02:00:00"), 2)
    assert lists.read(NO_MEANINGS).roster.file == "first.csv"
    add("gradebook.csv", CANVAS.format("Ada,11,s1,A"), 1)
    add("second.csv", GRADESCOPE.format("Ada,1,00:00:00"), 3)
    history = lists.read(NO_MEANINGS)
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
    history = lists.read(NO_MEANINGS)
    files = [row.roster.file for row in history.rows_of(history.roster.students[0])]
    assert files == (["new.csv", "old.csv"] if is_same else ["new.csv"])
