"""Unit tests of the rules by which the grader uploads a score or asks about a grade in the gradebook."""

import json
from pathlib import Path

import pytest

from labgrade.results.grades import Grade
from labgrade.results.student_history import StudentHistory, key_of
from labgrade.results.upload_history import UploadHistory
from labgrade.students.matches import Matches
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission

FILES = Submission(Path("raft.py"), "raft", digest="1")
NAMES = ("Ada", "Ben", "Cy", "Dan")


class Term:
    """Four students with the IDs 1 to 4, each with a submission of the same name."""

    def __init__(self, history=None):
        self.history = history or UploadHistory()
        self.names = list(NAMES)

    def upload(self, grades, scores, is_new_list=True):
        """Return the names in the upload. `grades` and `scores` are those of the first students."""
        cells = [*grades, "", "", "", ""]
        rows = [f"{name},{number + 1},{cells[number]}" for number, name in enumerate(self.names)]
        roster = Roster("\n".join(["Name,ID,Score", *rows]).encode(), "class.csv")
        roster.paths = ["class.csv"] if is_new_list else []
        matches = Matches()
        for name, student in zip(NAMES, roster.students[: len(scores)], strict=False):
            matches.students[name], matches.submissions[student.who] = [student], [name]
        cells = dict(zip(roster.students, map(str, scores), strict=False))
        files = {student: Submission(Path(name), name) for student, name in zip(cells, NAMES, strict=False)}
        return [
            student.name for student in self.history.plan_upload(roster, cells, ScoreColumn(roster, ""), matches, files)
        ]

    def play(self, story):
        """Follow Ada's story, and return the state of her difference, or "none".

        "7/5" is a class list with the grade 7 while the lab's score is 5. "(7/5)" is a command without a new list.
        """
        for step in story.split():
            if step in ("keep", "accept"):
                self.history.answer(self.history.differences, "kept" if step == "keep" else "replaced")
            else:
                grade, score = step.strip("()").split("/")
                has_row = self.upload([grade], [score], is_new_list="(" not in step) == ["Ada"]
        state = self.difference.state if self.history.differences else "none"
        assert has_row == (state in ("none", "replaced"))
        return state

    @property
    def difference(self):
        (difference,) = self.history.differences.values()
        return difference

    def accepted(self):
        return [(each.student, each.grade, each.score, each.state) for each in self.history.accepted["student 1"]]


@pytest.mark.parametrize(
    ("story", "state"),
    [
        # an upload fills an empty grade, and raises the lab's own score
        ("/5", "none"),
        ("5/5", "none"),
        ("/5 5/8", "replaced"),
        ("/5 /6 5/8", "replaced"),
        ("/5 5/4", "open"),
        ("/5 3/8", "open"),
        ("/5 5/6 6/6 5/8", "open"),  # somebody has restored the earlier score
        ("/5 3/5 5/8", "open"),
        ("/5 /6 /5 5/5 6/8", "open"),
        # an answer holds until one of the numbers changes
        ("7/5 keep 7/5", "kept"),
        ("7/5 keep 7/6", "open"),
        ("7/5 keep 7/6 7/5", "open"),
        ("7/5 keep 8/5", "open"),
        ("7/5 keep 8/5 7/5", "open"),
        ("7/5 keep 7/7", "none"),
        ("3/5 accept 3/5", "replaced"),
        ("3/5 accept 3/6", "open"),
        ("4/5 3/5 accept 4/5", "open"),
        ("/5 5/8 keep 5/9", "open"),
        ("/5 5/4 keep 5/8 accept (5/9)", "replaced"),
        ("/5 5/4 accept (5/9)", "replaced"),
        # a new class list that still has a higher grade ends the permission to lower it
        ("7/5 accept (7/5)", "replaced"),
        ("7/5 accept 7/5", "open"),
        ("7/5 accept /5 (7/5)", "replaced"),
        ("7/5 accept (7/6) 7/6", "open"),
        ("A/5 accept A/5", "replaced"),
        # a class list that goes back may be an old download
        ("/5 7/5 keep /5", "open"),
        ("/5 7/5 keep /5 7/5", "kept"),
        ("5/5 7/5 5/5", "open"),
        ("5/3 7/3 7/5 accept (7/5) 5/5", "none"),  # an upload has brought the earlier grade
        ("3/5 accept 3/5 5/5 3/5", "open"),
        # a cleared grade
        ("5/5 /5", "open"),
        ("5/5 /5 accept /5", "replaced"),
        ("5/5 /5 keep /5", "kept"),
        ("5/5 /5 keep /6", "open"),
        ("5/5 /5 keep 5/5", "open"),
        ("5/5 /5 accept 5/8", "replaced"),
    ],
)
def test_state_of_a_grade_follows_from_its_story(story, state):
    assert Term().play(story) == state


@pytest.mark.parametrize(
    ("story", "was_kept", "is_repeated", "last_grade"),
    [
        ("7/5", False, False, ""),
        ("7/5 keep 7/5", True, False, ""),
        ("7/5 keep 7/6", True, False, ""),
        ("7/5 keep 8/5", False, False, ""),
        ("7/5 keep 8/5 7/5", True, True, "8"),
        ("7/5 keep 8/5 accept 7/5", True, False, "8"),
        ("3/5 7/5 keep 3/5", True, False, "7"),
        ("7/5 keep 7/6 accept 7/6", False, True, ""),
        ("7/5 accept 7/5", False, True, ""),
        ("5/5 /5 keep 5/5", True, False, "no grade"),
    ],
)
def test_difference_tells_what_the_staff_has_decided_before(story, was_kept, is_repeated, last_grade):
    term = Term()
    term.play(story)
    difference = term.difference
    assert (difference.was_kept, difference.is_repeated, difference.last_grade) == (was_kept, is_repeated, last_grade)
    assert not difference.is_shared


@pytest.mark.parametrize(
    ("story", "accepted"),
    [
        ("3/5 accept 5/5 4/5 accept 4/5", [("3", "5"), ("4", "5")]),
        ("3/5 accept 3/6 accept 3/6", [("3", "6")]),
        ("3/5 accept 3/5 keep 3/5", []),
    ],
)
def test_accepted_scores_are_listed_with_the_grades_that_they_have_replaced(story, accepted):
    term = Term()
    term.play(story)
    assert term.accepted() == [("Ada", grade, score, "replaced") for grade, score in accepted]


@pytest.mark.parametrize(
    ("grades", "in_upload"),
    [
        (["", "", "", ""], ["Ada", "Ben", "Cy", "Dan"]),
        (["5", "", "", ""], ["Ada", "Ben", "Cy", "Dan"]),
        (["5", "6", "", ""], ["Ada", "Ben"]),
        (["5", "1", "", ""], ["Ada", "Cy", "Dan"]),
    ],
)
def test_empty_grade_was_cleared_if_half_of_its_upload_has_arrived(grades, in_upload):
    term = Term()
    term.upload([], [5, 6, 7, 8])
    assert term.upload(grades, [5, 6, 7, 8]) == in_upload


def test_cleared_grade_stays_cleared_in_an_older_class_list_and_a_grade_ends_that():
    term = Term()
    term.upload([], [5, 6])
    term.upload(["", "6"], [5, 6])
    assert term.upload(["", ""], [5]) == []
    term.upload(["5", "6"], [5, 6])
    assert not any(student.is_cleared for student in term.history.students.values())


def test_grades_that_an_earlier_upload_may_have_brought_prove_nothing_about_a_later_one():
    term = Term()
    term.upload([], [5, 6])
    term.upload([], [5, 6, 7])
    assert term.upload(["5", "6"], [5, 6, 7]) == ["Ada", "Ben", "Cy"]


def test_uploads_are_noted_once_with_their_new_scores():
    term = Term()
    for grades, scores in (([], [5, 6]), ([], [5, 6]), (["5", "6"], [5, 6]), (["5", "6"], [5, 7])):
        term.upload(grades, scores)
    assert term.history.uploads == [{"student 1": 5, "student 2": 6}, {"student 2": 7}]


def test_empty_grade_is_not_cleared_if_moodle_may_have_skipped_its_score():
    history, matches = UploadHistory(), Matches()
    for grade in ("", "5"):
        rows = f"Participant 1,Ada,Submitted,{grade},10\nParticipant 2,Ben,Submitted,,10"
        roster = Roster(f"Identifier,Full name,Status,Grade,Maximum grade\n{rows}".encode(), "class.csv")
        cells = dict(zip(roster.students, ["5", "0"], strict=True))
        assert (
            history.plan_upload(roster, cells, ScoreColumn(roster, ""), matches, dict.fromkeys(cells, FILES)) == cells
        )


def test_scores_in_a_file_without_a_class_list_count_as_offered():
    term = Term()
    for score in (1, 2, 1):
        term.history.offer_by_submission([Grade("Ada", "", score, 5, max_in_class_list=10), Grade("Ben", "", 3, 5)])
    assert term.history.submissions == {"Ada": [4, 2], "Ben": [3]}
    assert term.upload([], [2, 3, 7]) == ["Ada", "Ben", "Cy"]
    # The grades may come from that file, which had no row for Cy.
    assert term.upload(["2", "3"], [9, 3, 7]) == ["Ada", "Ben", "Cy"]


def student(*ids, email="", name="Ada"):
    return Student(0, name, ids, email, "", None)


def test_student_is_known_by_name_only_without_an_id_or_an_address():
    keys = map(key_of, [student("1", "abos", email="a@b"), student(email="a@b"), student()])
    assert list(keys) == ["student 1 abos a@b", "student a@b", "student Ada"]


@pytest.mark.parametrize(
    ("before", "rows", "after"),
    [
        (["1 old"], ["Ada,1,new"], ["1 new"]),
        (["1"], ["Ada,1,new"], ["1 new"]),
        (["12 old"], ["Ada,1,new"], ["12 old"]),
        (["1 old", "1 older"], ["Ada,1,new"], ["1 old", "1 older"]),
        (["1 old", "1 new"], ["Ada,1,new"], ["1 old", "1 new"]),
        (["1 old"], ["Ada,1,new", "Ben,1,old"], ["1 old"]),
        (["1 old"], ["Ada,1,new", "Ben,1,newer"], ["1 new"]),
        (["1 old", "2 old"], ["Ada,1,new", "Ben,2,new"], ["1 new", "2 new"]),
        (["Ada"], ["Eve,,"], ["Ada"]),
    ],
)
def test_history_follows_a_first_id_that_only_one_former_student_had(before, rows, after):
    keys = [f"student {key}" for key in before]
    history = UploadHistory({key: StudentHistory() for key in keys}, uploads=[dict.fromkeys(keys, 5), {}])
    history.follow_renamed(Roster("\n".join(["Name,ID,Username", *rows]).encode(), "class.csv"))
    assert list(history.students) == list(history.uploads[0]) == [f"student {key}" for key in after]


def test_accepted_score_is_listed_under_a_students_new_name():
    term = Term()
    term.play("3/5 accept")
    term.names[0] = "Eve"
    term.upload(["5"], [5])
    assert term.accepted() == [("Eve", "3", "5", "replaced")]


def test_differences_can_be_selected():
    term = Term()
    term.upload(["1", "2"], [5, 6])
    term.history.answer(term.history.differences_of("Ada", []), "kept")
    term.upload(["1", "2"], [5, 6])
    assert list(term.history.open_differences()) == ["student 2"]
    assert list(term.history.differences_of("Ben", [student("2")])) == ["student 2"]
    assert list(term.history.differences_of("Ben", [student("1")])) == []


# --- histories of earlier versions ---


def test_version_1_5_begins_with_the_scores_of_its_last_upload(tmp_path):
    opened = UploadHistory.open(tmp_path, {"Ben": 6}, {student("1"): "5,5", student("3"): "EX"})
    assert UploadHistory.open(tmp_path, {}, {}) == opened
    assert Term(opened).upload(["5.5", "6", "7"], [9, 9, 9]) == ["Ada", "Ben"]


def read_version_1_6(folder, **contents):
    (folder / "uploads.json").write_text(json.dumps(contents))
    return Term(UploadHistory.read(folder))


def test_version_1_6_keeps_its_offered_and_accepted_scores(tmp_path):
    offered = {"student 1": [2, 5], "student 2": [6], "submission Cy": [7]}
    term = read_version_1_6(tmp_path, offered=offered, replaceable={"student 1": "3.00", "student 9": "1"})
    assert term.upload(["3", "6", "7", "8"], [5, 9, 9, 9]) == ["Ada", "Ben", "Cy"]
    assert term.history.accepted.keys() == {"student 1"}
    assert term.accepted() == [("Ada", "3", "5", "replaced")]


@pytest.mark.parametrize(
    ("grade", "is_open", "state"), [("7", False, "kept"), ("7", True, "open"), ("0", False, "open")]
)
def test_version_1_6_keeps_only_the_grades_that_the_staff_has_decided(tmp_path, grade, is_open, state):
    kept = {"student": "Ada", "submission": "Ada", "cell": "5", "is_shared": False}
    kept |= {"grade": f"{grade}.00", "is_in_question": is_open}
    assert read_version_1_6(tmp_path, kept={"student 1": kept}).difference.state == state
    term = read_version_1_6(tmp_path, kept={"student 1": kept}, offered={"student 1": [4]})
    assert (term.difference.grade, term.difference.was_kept) == (grade, True)
    assert term.play("4/5") == "open"  # an older class list
    assert term.play(f"{grade}/5") == state


def test_version_1_7_lists_its_accepted_scores(tmp_path):
    term = Term()
    term.upload([], [5, 6])
    term.upload(["3", "6"], [5, 9])
    term.history.answer(term.history.open_differences(), "replaced")
    term.upload(["3", "6"], [5, 9])
    accepted, term.history.accepted = term.history.accepted, {}
    term.history.store(tmp_path)
    assert UploadHistory.read(tmp_path).accepted == accepted
