"""Tests of a first grading and of the staff's corrections. test_grade_term_corrections.py combines them at random."""

import os
import re
from pathlib import Path

import pytest

from labrun.record import from_line, to_line
from support.course.grading import GOOD, runs_of
from support.course.late_course import answer, corrected_upload
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

GRADEBOOK = """Student,ID,SIS Login ID,Section,Raft (47)
    Points Possible,,,,10
"Bos, Ada",11,abos,A,
"Student, Test",99,0a1b,A,
"""
UPLOAD = "in/bosada_11_5001_raft.py"
EDITED = "has changed, although the student has handed in nothing new"


@pytest.fixture
def canvas(course):
    course.write("class.csv", GRADEBOOK)
    course.write(UPLOAD, PASSES)
    return course


def test_canvas_test_student_causes_no_question(canvas):
    canvas.write("in/studenttest_99_5002_raft.py", FAILS)
    assert "questions" not in canvas.grade("--roster=class.csv")
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_canvas_test_student_counts_neither_in_the_statistics_nor_as_a_copy(canvas):
    canvas.write(UPLOAD, GOOD)
    canvas.write("in/studenttest_99_5002_raft.py", GOOD)
    assert "the same code" not in canvas.grade("--roster=class.csv")
    assert "to 10 points: 1<" in Path("out/index.html").read_text()
    assert len(list(Path("out/anonymous").glob("submission-*"))) == 1
    canvas.write("in/chenwei_12_5003_raft.py", GOOD)
    assert "layout:\n  bosada_11, chenwei_12\n" in canvas.grade()


def test_column_chooses_among_several_assignments(canvas):
    canvas.write("class.csv", GRADEBOOK.replace("(47)", "(47),Quiz (48)").replace(",10", ",10,50"))
    assert "add --column 'TITLE=Score'" in canvas.run("grade", UPLOAD, "--out=out", "--roster=class.csv", status=2)
    canvas.grade("--roster=class.csv", "--column=Quiz (48)=Score")
    assert canvas.upload() == {"Bos, Ada": "50"}
    canvas.run("return", "out", "--column=Raft (47)=Score")
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_column_option_overrides_the_policys_assignment(canvas):
    canvas.write("policy.toml", Path("policy.toml").read_text() + 'assignment = "Quiz (48)"\n')
    canvas.write("class.csv", GRADEBOOK.replace("(47)", "(47),Quiz (48)").replace(",10", ",10,50"))
    canvas.grade("--roster=class.csv", "--column=Raft (47)=Score")
    assert canvas.upload() == {"Bos, Ada": "10"}


@pytest.mark.parametrize("file", [UPLOAD, "in/Ada Bos_11_assignsubmission_file/raft.py", "in/lab-abos/raft.py"])
@pytest.mark.parametrize("has_old_times", [True, False])
def test_earlier_version_at_the_same_path_causes_a_question(course, file, has_old_times):
    """A download may have overwritten a repair, or the student may have reverted to it, as with `git revert`."""
    course.write("class.csv", GRADEBOOK)
    for position, text in enumerate([FAILS, PASSES, FAILS]):
        course.write(file, text)
        if has_old_times:
            os.utime(file, (1000 - position,) * 2)
        printed = course.grade("--roster=class.csv")
    assert "in has earlier files again" in printed
    assert corrected_upload(course) == {}
    course.run("accept", "out", "abos")
    assert "questions" not in course.grade()
    assert course.upload() == {"Bos, Ada": "10"}
    course.undo("Bos, Ada")
    answer(course, "If the student has gone back to the earlier files")
    assert corrected_upload(course) == {"Bos, Ada": "0"}


def test_replaced_upload_in_the_same_folder_gives_no_points_unasked(canvas):
    canvas.grade("--roster=class.csv")
    canvas.write("in/bosada_11_9001_final.py", FAILS)
    assert "a later download has added files" in canvas.grade()
    assert corrected_upload(canvas) == {}
    canvas.run("regrade", "out", "abos", "--file=final.py")
    assert canvas.upload() == {"Bos, Ada": "0"}


def test_classroom_folders_find_their_students_and_teams(course):
    course.write("class.csv", "id,github_username,name,group\n1,eng,Ben Eng,\n2,cf7,,team-red\n3,dr8,,team-red\n")
    course.write("in/raft-election-eng/raft.py", PASSES)
    course.write("in/raft-election-team-red/raft.py", FAILS)
    assert "questions" not in course.grade("--roster=class.csv")
    assert course.upload() == {"1": "10", "2": "0", "3": "0"}


@pytest.mark.parametrize(
    ("due", "points"),
    [
        ("2026-12-20 23:59", None),
        ("2026-12-18 23:59", "5"),
        ("2026-12-20 23:59 -05:00", "10"),
        ("2026-12-21 12:30 AM UTC", "5"),
        ("2026-12-21 12:30 PM UTC", "10"),
    ],
)
def test_time_in_utc_needs_the_zone_of_a_near_deadline(course, due, points):
    course.write("class.csv", f"Name,Due,Submitted\nAda Bos,{due},2026-12-21 02:00:00 UTC\n")
    course.write("in/ada_bos.py", PASSES)
    assert ("depends on the time zone" in course.grade("--roster=class.csv")) == (points is None)
    assert course.upload().get("Ada Bos") == points


def test_warning_of_the_labs_test_is_shown_and_costs_nothing(canvas):
    canvas.write("policy.toml", Path("policy.toml").read_text() + "warning_cost = 1\n")
    canvas.grade("--roster=class.csv")
    records = runs_of(Path("out"))[0] / "box/report/records.jsonl"
    record = from_line(records.read_bytes()).changed(
        lines=("warning: term changed even though there were no failures",)
    )
    records.write_bytes(to_line(record) + b"\n")
    assert "term changed" in canvas.run("return", "out")
    for name in ("index.html", "*/feedback.html", "*/feedback.txt", "*/results.json"):
        assert "term changed" in next(Path("out").glob(name)).read_text()
    assert canvas.upload() == {"Bos, Ada": "10"}


@pytest.mark.parametrize("is_first_repaired", [True, False])
def test_two_versions_of_one_upload_cause_a_question(canvas, is_first_repaired):
    first, second = (PASSES, FAILS) if is_first_repaired else (FAILS, PASSES)
    canvas.write(UPLOAD, first)
    canvas.grade("--roster=class.csv")
    canvas.write(UPLOAD.replace("in/", "second/"), second)
    assert EDITED in canvas.grade(files="second/*")
    assert corrected_upload(canvas) == {}
    answer(canvas, "To grade the earlier ones" if is_first_repaired else "To grade the changed files")
    assert "questions" not in canvas.grade(files="second/*")
    assert canvas.upload() == {"Bos, Ada": "10"}
    assert [student for student, _ in canvas.decisions()].count("Bos, Ada") == 1


def test_repair_of_a_chosen_earlier_attempt_has_the_time_of_that_attempt(canvas):
    canvas.grade("--roster=class.csv")
    canvas.write("second/bosada_LATE_11_6001_raft.py", FAILS)
    canvas.grade(files="second/*")
    canvas.write("repaired.py", f"{PASSES}# repaired")
    for file in (UPLOAD, "repaired.py"):
        canvas.run("regrade", "out", "abos", f"--file={file}")
        assert canvas.upload() == {"Bos, Ada": "10"}


def test_extension_on_canvas_reaches_a_repaired_upload(canvas):
    Path(UPLOAD).unlink()
    late = UPLOAD.replace("_11", "_LATE_11")
    for text in (FAILS, PASSES):
        canvas.write(late, text)
        canvas.grade("--roster=class.csv")
    answer(canvas, "To grade the changed files")
    assert canvas.upload() == {"Bos, Ada": "5"}
    canvas.write(UPLOAD.replace("in/", "second/"), FAILS)
    assert "questions" not in canvas.grade(files="second/*")
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_gradescope_export_without_the_repair_causes_a_question(canvas):
    entry = "submission_1:\n  :submitters:\n  - :name: Ada Bos\n"
    canvas.write("policy.toml", "[tool.labgrade]\ntrials = 1\n")
    steps = ("first", FAILS, ""), ("first", PASSES, EDITED), ("second", FAILS, "has earlier files again")
    for folder, text, question in steps:
        canvas.write(f"{folder}/submission_1/raft.py", text)
        canvas.write(f"{folder}/submission_metadata.yml", entry)
        printed = canvas.grade("--roster=class.csv", files=f"{folder}/*")
        assert question in printed
        assert ("questions" in printed) == bool(question)
    canvas.run("accept", "out", "abos")
    assert canvas.upload() == {"Bos, Ada": "10"}


@pytest.mark.parametrize("download", ["", "in/*"])
def test_mailed_file_counts_in_place_of_the_upload_until_a_new_one_comes(canvas, download):
    Path(UPLOAD).unlink()
    canvas.write(UPLOAD.replace("_11", "_LATE_11"), FAILS)
    canvas.grade("--roster=class.csv")
    canvas.write("mail/abos.py", PASSES)
    canvas.follow(f"grade {download} mail/* --out out", status=2)
    answer(canvas, "To let it replace the upload")
    assert "questions" not in canvas.grade("--roster=class.csv", files=f"{download} mail/*")
    assert canvas.upload() == {"Bos, Ada": "5"}
    ((student, text),) = canvas.decisions()
    assert (student, text.partition(" count, ")[2]) == ("Bos, Ada", "from mail/abos.py")
    canvas.grade()
    assert canvas.upload() == {"Bos, Ada": "5"}
    canvas.write("second/bosada_LATE_11_6001_raft-1.py", f"{FAILS}# new")
    printed = canvas.grade(files="second/* mail/*")
    assert "mail/abos.py is left out, because the folder already has it" in printed
    assert "ended: the student has other files now" in canvas.decisions()[0][1]
    assert "the lab's score is 0, but you may have uploaded 5" in printed
    canvas.run("accept", "out", "abos")
    assert canvas.upload() == {"Bos, Ada": "0"}


def test_loose_file_beside_a_first_download_is_refused(canvas):
    canvas.write("mail/abos.py", FAILS)
    printed = canvas.follow("grade in/* mail/* --out out --policy policy.toml --roster class.csv", status=2)
    assert "mail/abos.py seems to correct bosada_11" in printed
    command = re.search("`(.*)`", printed)[1]
    canvas.grade("--roster=class.csv")
    canvas.follow(command)
    assert corrected_upload(canvas) == {"Bos, Ada": "0"}


@pytest.mark.parametrize("file", ["mail/ada.py", "mail/abos.txt"])
def test_doubtful_loose_file_is_refused(canvas, file):
    canvas.grade("--roster=class.csv")
    canvas.write(file, FAILS)
    assert "seems to correct bosada_11" in canvas.run("grade", UPLOAD, file, "--out=out", status=2)
    assert canvas.upload() == {"Bos, Ada": "10"}


def test_mailed_file_counts_in_place_of_a_repository(course):
    course.write("class.csv", "Name,ID\nAda Bos,abos\nWei Chen,wchen\n")
    for login in ("abos", "wchen"):
        course.write(f"in/lab-{login}/raft.py", f"{FAILS}# {login}")
    course.grade("--roster=class.csv")
    course.write("mail/abos.py", PASSES)
    course.follow("grade in/* mail/* --out out", status=2)
    answer(course, "To let it replace the upload")
    for files in ("in/* mail/*", "mail/*", "in/*", "new/* mail/*"):
        if files.startswith("new"):
            Path("in").rename("new")
        assert "questions" not in course.grade("--roster=class.csv", files=files)
        assert course.upload() == {"Ada Bos": "10", "Wei Chen": "0"}
    assert "the lab's score is 0, but you may have uploaded 10" in course.undo("Ada Bos")
    course.run("accept", "out", "abos")
    assert course.upload() == {"Ada Bos": "0", "Wei Chen": "0"}


def test_further_file_that_is_collected_by_hand_is_the_next_attempt(course):
    for folder, text, submitted in (("in", FAILS, "2026-12-19"), ("late", PASSES, "2026-12-22")):
        course.write("class.csv", f"Name,ID,Due,Submitted\nAda Bos,abos,2026-12-20,{submitted}\n")
        course.write(f"{folder}/abos.py", text)
        assert "questions" not in course.grade("--roster=class.csv", files=f"{folder}/*")
    assert (course.upload(), course.decisions()) == ({"Ada Bos": "5"}, [])


def test_repair_after_a_correction_causes_a_question(canvas):
    canvas.grade("--roster=class.csv")
    canvas.write("mail/abos.py", FAILS)
    canvas.run("regrade", "out", "abos", "--file=mail/abos.py")
    canvas.write(UPLOAD.replace("in/", "second/"), f"{PASSES}# repaired")
    assert EDITED in canvas.grade(files="second/*")


def test_two_loose_files_for_one_upload_are_refused(canvas):
    canvas.grade("--roster=class.csv")
    canvas.write("abos.py", FAILS)
    canvas.write("Ada Bos.py", f"{FAILS}# again")
    assert "seems to correct bosada_11" in canvas.run("grade", "abos.py", "Ada Bos.py", "--out=out", status=2)


@pytest.mark.parametrize(
    ("decision", "ending"),
    [
        (["return", "out", "--late=abos"], "late"),
        (["remove", "out", "abos"], "removed"),
        (["regrade", "out", "abos", "--file=sent.py"], "count, from sent.py"),
    ],
)
def test_table_has_each_decision_until_its_entry_is_deleted(canvas, decision, ending):
    canvas.write("in/studenttest_99_5002_raft.py", FAILS)
    canvas.write("sent.py", FAILS)
    canvas.grade("--roster=class.csv")
    assert canvas.decisions() == []
    canvas.run(*decision)
    ((student, text),) = canvas.decisions()
    assert student == "Bos, Ada"
    assert text.endswith(ending)
    assert f", {student}: {text} (" in canvas.run("status", "out")
    canvas.undo(student)
    assert (canvas.upload(), canvas.decisions()) == ({"Bos, Ada": "10"}, [])


def test_table_has_assignments_and_choices_among_files(canvas):
    canvas.write("class.csv", f'{GRADEBOOK}"Chen, Wei",12,wchen,A,\n')
    canvas.write("in/unknown/raft.py", FAILS)
    canvas.write("in/unknown/final.py", PASSES)
    canvas.grade("--roster=class.csv")
    canvas.run("assign", "out", "unknown", "wchen")
    canvas.run("regrade", "out", "unknown", "--file=final.py")
    assert canvas.decisions() == [("Chen, Wei", "unknown is from wchen"), ("Chen, Wei", "final.py is graded")]
    assert canvas.upload() == {"Bos, Ada": "10", "Chen, Wei": "10"}


def test_cleared_grade_stays_empty_if_the_staff_pastes_the_first_command(canvas):
    gradebook = f'{GRADEBOOK}"Chen, Wei",12,wchen,A,'
    canvas.write("class.csv", gradebook)
    canvas.grade("--roster=class.csv")
    canvas.write("in/chenwei_12_5003_raft.py", PASSES)
    canvas.write("class.csv", gradebook.replace("abos,A,", "abos,A,10"))
    canvas.grade("--roster=class.csv")
    canvas.write("class.csv", f"{gradebook}10")  # both scores were uploaded, and somebody has cleared Ada's
    printed = canvas.run("return", "out", "--roster=class.csv")
    canvas.follow(re.search("may have cleared the grade\n.*`(.*)`", printed)[1])
    assert canvas.upload() == {}
    canvas.write("class.csv", f"{gradebook}9")
    assert "Bos, Ada has no score yet" in canvas.grade("--roster=class.csv", "--late=abos")
    assert canvas.upload() == {}
