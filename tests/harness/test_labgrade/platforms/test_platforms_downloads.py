"""The parts of downloads from Canvas and Classroom 50 that are not a student's files."""

import pytest

from labgrade.submissions.export_names import parse_name
from support.course.late_course import corrected_upload
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

GRADEBOOK = """Student,ID,SIS User ID,Section,Raft (1),Extension
Points Possible,,,,10,
"Bos, Ada",101,s1,A,,{}
"Eng, Ben",102,s2,A,,
"""


@pytest.mark.parametrize(
    ("file", "reading"),
    [
        ("bosada_101_text.html", ("bosada", "101", False, True)),
        ("bosada_LATE_101_link.html", ("bosada", "101", True, True)),
        ("team_7_101_link.html", ("team_7", "101", False, True)),
        ("LATE_anon_Ab3xY_text.html", ("", "anon_Ab3xY", True, True)),
        ("bosada_101_9001_text.html", ("bosada", "101", False, False)),
        ("bosada_LATE_101_9001_text.html", ("bosada", "101", True, False)),
        ("2026_text.html", ("", "", False, False)),
    ],
)
def test_name_of_a_text_entry_or_a_link_is_read(file, reading):
    name = parse_name(file)
    assert (name.student, name.id, name.late, name.text) == reading


@pytest.mark.parametrize("kind", ["text", "link"])
def test_text_entry_has_no_score_until_its_student_uploads_a_file(course, kind):
    course.write("class.csv", GRADEBOOK.format(""))
    course.write(f"in/bosada_101_{kind}.html", "<p>See my repository</p>")
    course.write("in/engben_102_9001_raft.py", PASSES)
    assert f"{kind}.html is neither a Python file" in course.grade("--roster=class.csv")
    assert course.upload() == {"Eng, Ben": "10"}
    course.write("in/bosada_101_9002_raft.py", PASSES)
    course.grade()
    assert course.upload() == {"Bos, Ada": "10", "Eng, Ben": "10"}


def test_later_text_entry_does_not_replace_files(course):
    course.write("class.csv", GRADEBOOK.format(""))
    course.write("in/bosada_101_9002_raft.py", PASSES)
    course.grade("--roster=class.csv")
    course.write("later/bosada_LATE_101_text.html", "<p>I forgot to say thanks</p>")
    course.grade(files="later/*")
    assert course.upload() == {"Bos, Ada": "10"}


def test_zip_that_canvas_repeats_after_an_extension_costs_no_points(course):
    course.write("class.csv", GRADEBOOK.format("2026-12-07 23:59"))
    for folder in ("in", "again"):
        course.write(f"{folder}/bosada_LATE_101_9001_raft.py", PASSES)
        assert "Canvas may repeat your last one" in course.grade("--roster=class.csv", files=f"{folder}/*")
        assert course.upload() == {}
    course.write("next_day/bosada_101_9001_raft.py", PASSES)
    course.grade(files="next_day/*")
    assert course.upload() == {"Bos, Ada": "10"}


def test_files_of_classroom_50_are_no_work_of_a_student(course):
    course.write("class.csv", "id,username,name\n1,abos,Ada Bos\n2,beng,Ben Eng\n")
    for login, code in {"abos": PASSES, "beng": FAILS}.items():
        course.write(f"in/ds-raft-{login}/raft/raft.py", code)
        course.write(f"in/ds-raft-{login}/.classroom50.yaml", "")
    course.write("in/scores.csv", "username,score,max_score\nabos,,\n")
    assert "they are not submissions: scores.csv" in course.grade("--roster=class.csv")
    assert course.upload() == {"1": "10", "2": "0"}

    course.run("return", "out", "--late=abos=2")  # this decision would end with any change of the files
    for name in ("result.json", "results.json"):
        course.write(f"in/ds-raft-abos/{name}", "{}")
    course.grade()
    assert corrected_upload(course) == {"1": "5", "2": "0"}
