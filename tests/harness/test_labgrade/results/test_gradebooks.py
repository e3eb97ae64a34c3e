"""Tests of the CSV files that the grader writes for upload, and of its notes and questions about them."""

from dataclasses import replace
from pathlib import Path

import pytest

from labgrade.base.policy import Grading
from labgrade.platforms.common import HandedInFile
from labgrade.results.grades import Grade
from labgrade.results.upload_history import UploadHistory
from labgrade.results.uploads import ClassResults, _Upload, _write_scores
from labgrade.students.matching import match
from labgrade.students.roster import Roster
from labgrade.submissions.export_names import parse_name
from labgrade.submissions.submission import unexamined

ADA, BEN = "bosada_11_5001_raft.py", "engben_12_5002_raft.py"
MOODLE_ADA = "Ada Bos_11_assignsubmission_file"
OWN_LIST = "Name,Score\nAda Bos,\nBen Eng,"
GRADEBOOK = 'Student,ID,Raft (1)\nPoints Possible,,{}\n"Bos, Ada",11,\n"Eng, Ben",12,'
WORKSHEET = (
    "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed,Last modified (grade)\n"
    'Participant 11,Ada Bos,Submitted for grading,,10,{},"{}"'
)


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(*files, class_list="", is_named=True, assigned="", assignment="", **fields):
    """Write the uploads for some files, each with 5 of 10 points and these fields. Return the notes and questions."""
    submissions, grades = {}, {}
    for name, file in zip("abc", files, strict=False):
        s = unexamined(name, [HandedInFile(Path(name, file), parse_name(file))])
        submissions[name] = s.deciding(assigned=assigned)
        grades[name] = replace(Grade(name, "", 5, 10, s.student, s.id, s.platform.name), **fields)
    roster = Roster(class_list.encode(), "class.csv") if class_list else None
    if roster and is_named:
        roster.paths = [Path("class.csv")]
    matches, history = match(submissions.values(), roster), UploadHistory.read(Path())
    upload = _Upload()
    _write_scores(
        Path(),
        ClassResults(Grading(assignment=assignment), submissions, grades, roster, matches, history=history),
        upload,
    )
    return upload


def rows(file):
    return Path(file).read_text().splitlines()[1:] if Path(file).exists() else None


def test_each_platform_gets_its_own_scores_and_an_outdated_file_is_deleted():
    upload = write(ADA, MOODLE_ADA, "mailed.py")
    assert rows("canvas.csv") == ["    Points Possible,,,,,10", "bosada,11,,,,5"]
    assert rows("moodle.csv") == ["Participant 11,Ada Bos,5,-"]
    assert (len(upload.files), upload.notes, upload.questions) == (2, [], [])
    assert UploadHistory.read(Path()).submissions == {"a": [5], "b": [5], "c": [5]}
    assert write(ADA, MOODLE_ADA, withheld="a question").files == []
    assert (rows("canvas.csv"), rows("moodle.csv")) == (None, None)


@pytest.mark.parametrize(("assignment", "title"), [("Elections", "Elections"), ("", "2A")])
def test_file_for_canvas_has_the_assignment_and_the_scale_of_the_class_list(assignment, title):
    write(ADA, assignment=assignment, max_in_class_list=40)
    assert Path("canvas.csv").read_text().splitlines()[0].endswith(title)
    assert rows("canvas.csv") == ["    Points Possible,,,,,40", "bosada,11,,,,20"]


@pytest.mark.parametrize(
    ("files", "options", "question"),
    [
        ([ADA, "ottada_11_5002_raft.py"], {}, "a, b cannot be uploaded, because the same platform ID occurs twice"),
        ([ADA], {"assigned": "Ben"}, ""),
        (["Red_11_assignsubmission_file"], {"class_list": "Name,Group\nAda Bos,Red"}, ""),
        (["Ada Bos_assignsubmission_file"], {}, ""),
        ([ADA], {"class_list": GRADEBOOK.format(10)}, ""),
        ([ADA], {"class_list": "Name,Score\nAda Bos,7"}, ""),  # the grade is in question
        ([ADA], {"class_list": "Name\nBen Eng"}, ""),
    ],
)
def test_number_in_a_files_name_is_used_only_if_it_identifies_the_student(files, options, question):
    upload = write(*files, **options)
    assert (rows("canvas.csv"), rows("moodle.csv")) == (None, None)
    assert [question in asked for asked in upload.questions] == ([True] if question else [])


def test_groups_number_is_a_members_on_canvas_and_does_not_collide_with_a_students_on_moodle():
    groups = "Name,Group\nAda Bos,\nBen Eng,Red\nCy Fox,Blue"
    write(MOODLE_ADA, "Red_11_assignsubmission_file", "blue_13_5001_raft.py", class_list=groups)
    assert (rows("moodle.csv"), rows("canvas.csv")[1:]) == (["Participant 11,Ada Bos,5,-"], ["blue,13,,,,5"])


def test_files_of_no_platform_may_have_the_same_id():
    assert write("a.py", "b.py", id="7").questions == []


@pytest.mark.parametrize(
    ("class_list", "maximum", "contents", "questions"),
    [
        (OWN_LIST, 0, "'Score', out of the lab's 10 points (for another maximum, add a column Max points to the class list)", 0),
        (GRADEBOOK.format(10), 10, "'Raft (1)'", 0),
        (GRADEBOOK.format(20), 20, "'Raft (1)', scaled from 10 to 20 points", 0),
        (GRADEBOOK.format(""), 0, "'Raft (1)', out of the lab's 10 points", 1),
    ],
)  # fmt: skip
def test_grader_names_the_scale_of_the_scores_and_asks_a_platform_for_its_maximum(
    class_list, maximum, contents, questions
):
    upload = write(ADA, BEN, class_list=class_list, max_in_class_list=maximum)
    assert (upload.files[0], len(upload.questions)) == (
        f"scores.csv: the scores of 2 students in {contents}",
        questions,
    )
    assert rows("scores.csv")[-1].endswith(",10" if maximum == 20 else ",5")


@pytest.mark.parametrize(
    ("class_list", "words"),
    [("Name,Score\nAda Bos,EX", "excuses them"), ("Name,Max points\nAda Bos,ten", "not a valid maximum")],
)
def test_list_without_a_row_is_not_offered_and_the_grader_says_why(class_list, words):
    upload = write("ada_bos.py", class_list=class_list)
    assert (rows("scores.csv"), upload.files) == ([], [])
    assert [words in text for text in upload.notes + upload.questions] == [True]


@pytest.mark.parametrize(
    ("can_change", "time", "score", "uploaded_time", "note"),
    [
        ("Yes", "Montag, 21. Dezember 2026, 0:05", 5, "2026-12-21 00:05", ""),
        ("Yes", "joulukuu 2026", 5, "joulukuu 2026", "cannot read the times"),
        ("No", "-", 5, "-", "their grades are locked"),
        ("Yes", "-", 0, "-", "do not import a score of 0"),
    ],
)
def test_rows_that_moodle_will_skip_get_a_note(can_change, time, score, uploaded_time, note):
    upload = write(MOODLE_ADA, class_list=WORKSHEET.format(can_change, time), score=score)
    assert rows("scores.csv") == [f"Participant 11,Ada Bos,{score},{uploaded_time}"]
    assert [note in text for text in upload.notes] == ([True] if note else [])


def test_scores_that_a_platforms_file_cannot_bring_get_a_note():
    upload = write(MOODLE_ADA, "anon_Ab3xY_5001_raft.py", score=0)
    assert sorted(note.split()[0] for note in upload.notes) == ["Canvas", "Moodle"]
    assert len(upload.files) == 1


def test_class_list_is_new_if_the_command_names_one_that_differs_from_the_last():
    lists = [(OWN_LIST, True), (OWN_LIST, True), (f"{OWN_LIST}\n", False), (OWN_LIST, True)]
    are_new = [write(ADA, class_list=table, is_named=is_named).has_new_list for table, is_named in lists]
    assert are_new == [True, False, False, True]


def test_score_that_is_in_question_is_not_noted_as_offered():
    write(ADA, BEN, class_list="Name,Score\nAda Bos,7\nBen Eng,")
    assert UploadHistory.read(Path()).submissions == {"b": [5]}
