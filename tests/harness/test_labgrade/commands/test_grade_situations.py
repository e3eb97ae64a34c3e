"""Situations of a real term in which a gradebook or a deadline can lead to a wrong grade."""

import csv
import os
import shutil
from pathlib import Path

import pytest

from support.course.late_course import answer, corrected_upload, set_clock
from support.course.small_course import FAILS, PASSES
from support.course.small_course import course as course

DUE = 'due = "2026-12-04 23:59 America/New_York"'
ADA, BEN = "bosada_11_9001_raft.py", "engben_12_9002_raft.py"
MOODLE_ADA = "Ada Bos_11_assignsubmission_file/raft.py"


def policy(course, *lines):
    course.write("policy.toml", "\n".join(["[tool.labgrade]", "trials = 1", *lines]))


def gradebook(course, ada="", ben="", extension=None):
    more = ("", "") if extension is None else (",Extension", f",{extension}")
    rows = [f'"Bos, Ada",11,s11,A,{ada}{more[1]}', f'"Eng, Ben",12,s12,A,{ben}']
    course.write(
        "class.csv", "\n".join([f"Student,ID,SIS User ID,Section,Raft (47){more[0]}", "Points Possible,,,,10", *rows])
    )
    return "--roster=class.csv"


def worksheet(course, status, time):
    titles = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
    course.write("class.csv", f'{titles}\nParticipant 11,Ada Bos,Submitted for grading{status},,10.00,"{time}",-\n')
    return "--roster=class.csv"


def export(course, folder, time, code=PASSES):
    course.write(f"{folder}/submission_{time[8:10]}/raft.py", code)
    entry = f"submission_{time[8:10]}:\n  :submitters:\n  - :name: Ada Bos\n    :sid: s11\n  :created_at: {time} Z\n"
    course.write(f"{folder}/submission_metadata.yml", entry)
    return f"{folder}/*"


def row_of(name):
    with open("out/grades.csv", encoding="utf-8-sig") as file:
        return next(row for row in csv.DictReader(file) if name in row["names"])


def test_upload_after_a_regrade_has_no_unchanged_row(course):
    course.write(f"in/{ADA}", FAILS)
    course.write(f"in/{BEN}", FAILS + "# Ben")
    course.grade(gradebook(course))
    course.run("return", "out", gradebook(course, "0.00", "0.00"))
    course.write("repaired.py", PASSES)
    course.run("regrade", "out", "ben", "--file", "repaired.py")
    assert course.upload() == {"Eng, Ben": "10"}


def test_extension_outlasts_an_export_without_its_column_until_another_date_revokes_it(course):
    policy(course, DUE, "late_penalty = 0.2")
    files = export(course, "in", "2026-12-07 12:00:00")
    course.grade(gradebook(course, extension="7 Dec 2026 23:59"), files=files)
    course.run("return", "out", gradebook(course))
    assert course.upload() == {"Bos, Ada": "10"}
    course.run("return", "out", gradebook(course, extension="2026-12-04"))
    assert course.upload() == {"Bos, Ada": "8"}


@pytest.mark.parametrize(("command", "score"), [("accept out ada", "8"), ("return out --on-time ada", "10")])
def test_due_with_canvas_files_is_a_question_before_it_costs_points(course, command, score):
    policy(course, DUE, "late_penalty = 0.2")
    course.write("in/bosada_LATE_11_9001_raft.py", PASSES)
    assert "has no time to compare with the policy's deadline" in course.grade(gradebook(course))
    assert course.upload() == {}
    course.follow(command)
    assert course.upload() == {"Bos, Ada": score}
    assert "December" not in Path("out/bosada_11/feedback.txt").read_text()


@pytest.mark.parametrize(("zone", "score"), [("America/New_York", "10"), ("America/Los_Angeles", "8")])
def test_due_some_hours_after_moodles_deadline_needs_the_worksheets_zone(course, zone, score):
    policy(course, DUE, "late_penalty = 0.2")
    course.write(f"in/{MOODLE_ADA}", PASSES)
    printed = course.grade(worksheet(course, " - 4 hours 30 mins late", "Friday, 4 December 2026, 10:30 PM"))
    assert "worksheet_zone" in printed
    assert course.upload() == {}
    policy(course, DUE, "late_penalty = 0.2", f'worksheet_zone = "{zone}"')
    course.run("grade", "--out", "out", "--policy", "policy.toml")
    assert course.upload(score=2) == {"Participant 11": score}


def test_files_that_are_older_than_the_worksheets_attempt_wait_for_a_new_download(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.write(f"in/{MOODLE_ADA}", FAILS)
    set_clock(course, "2026-12-03 12:00")
    course.grade()
    set_clock(course, "2026-12-08 12:00")
    printed = course.grade(worksheet(course, " - 2 days 12 hours late", "Monday, 7 December 2026, 12:00 PM"))
    assert "an attempt that is newer than the files" in printed
    assert (course.upload(), row_of("Ada")["score"]) == ({}, "")
    assert not Path("out/feedback.zip").exists()
    course.write(f"new/{MOODLE_ADA}", PASSES)
    course.grade(files="new/*")
    assert course.upload(score=2) == {"Participant 11": "8"}


@pytest.mark.parametrize(("passed", "is_asked"), [("2026-12-04 23:00", True), ("2026-12-05 01:58", False)])
def test_date_of_a_download_is_compared_with_an_attempt_in_the_deadlines_zone(course, passed, is_asked):
    policy(course, DUE, "late_penalty = 0.2")
    course.write(f"in/{MOODLE_ADA}", PASSES)
    set_clock(course, passed)
    course.grade()
    set_clock(course, "2026-12-06 12:00")
    printed = course.grade(worksheet(course, " - 2 hours late", "Saturday, 5 December 2026, 1:59 AM"))
    assert ("newer than the files" in printed) == is_asked


def test_repair_in_an_old_download_does_not_hide_an_upload_from_before_the_repair(course):
    course.write(f"in/{MOODLE_ADA}", FAILS)
    course.grade()
    course.write(f"in/{MOODLE_ADA}", PASSES)
    course.run("regrade", "out", "ada", f"--file=in/{MOODLE_ADA}")
    assert course.scores() == {"Ada_Bos_11": 10}
    course.write(f"new/{MOODLE_ADA}", FAILS + "# more")
    assert "questions" not in course.grade(files="new/*")
    assert course.scores() == {"Ada_Bos_11": 0}


def test_on_time_does_not_pass_to_later_files(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.grade(gradebook(course), "--on-time=ada", files=export(course, "first", "2026-12-05 05:04:00"))
    assert course.upload() == {"Bos, Ada": "10"}
    course.grade(gradebook(course), files=export(course, "second", "2026-12-26 12:00:00", PASSES + "# more"))
    answer(course, "If nobody else has an extension")
    course.run("accept", "out", "ada")  # the higher score may have been uploaded
    assert course.upload() == {"Bos, Ada": "8"}
    assert "on time (ended: the student has other files now)" in course.run("status", "out")


def test_extension_ends_an_earlier_late_but_not_a_later_one(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.grade(gradebook(course), "--late=ada=30", files=export(course, "in", "2026-12-06 12:00:00"))
    assert course.upload() == {"Bos, Ada": "8"}
    course.run("return", "out", gradebook(course, extension="2026-12-07"))
    assert course.upload() == {"Bos, Ada": "10"}
    course.run("return", "out", "--late=ada")
    assert corrected_upload(course) == {"Bos, Ada": "8"}


def test_column_group_shares_a_score_only_if_the_staff_says_so(course):
    policy(course)
    course.write("in/Ada Bos.py", PASSES)
    course.write("class.csv", "Name,ID,Group\nAda Bos,1,Tue 10am\nBen Eng,2,Tue 10am\n")
    assert "--column Group=Group" in course.grade("--roster=class.csv")
    assert course.upload() == {"Ada Bos": "10"}
    course.run("return", "out", "--column", "Group=Group")
    assert course.upload() == {"Ada Bos": "10", "Ben Eng": "10"}


def test_grades_csv_has_a_kept_grade_and_no_score_for_work_that_cannot_be_graded(course):
    course.write(f"in/{ADA}", PASSES)
    course.write(f"in/{BEN}", "x = 1\n")
    course.grade(gradebook(course, ada="4.00"))
    assert (row_of("Ada")["score"], row_of("Ben")["score"]) == ("", "")
    course.run("keep", "out", "ada")
    assert [row_of("Ada")[column] for column in ("score", "kept", "withheld")] == ["4", "4", ""]
    assert "The gradebook has 4, and the lab's score is 10" in Path("out/feedback/bosada_11.html").read_text().replace(
        "&#39;", "'"
    )
    assert course.scores() == {"bosada_11": 4, "engben_12": None}


def test_deduction_by_the_platforms_late_policy_is_kept_only_by_an_answer(course):
    policy(course)
    course.write("in/bosada_LATE_11_9001_raft.py", PASSES)
    course.grade(gradebook(course))
    assert "the gradebook has 9, and the lab's score is 10" in course.run(
        "return", "out", gradebook(course, ada="9.00")
    )
    assert "question" not in answer(course, "To keep the gradebook's grade")
    assert (course.upload(), row_of("Ada")["kept"]) == ({}, "9")
    assert course.feedback_zip() == ["bosada_11_9001_feedback.html"]


def test_extension_on_moodle_does_not_undo_a_later_due(course):
    policy(course, 'due = "2026-12-20 23:59 Europe/Oslo"', "late_penalty = 0.2")
    course.write(f"in/{MOODLE_ADA}", PASSES)
    status = " - 2 hours late - Extension granted until: Monday 7 December 2026 10:00 AM"
    course.grade(worksheet(course, status, "Monday, 7 December 2026, 12:00 PM"))
    assert course.upload(score=2) == {"Participant 11": "10"}


def test_day_without_a_time_is_a_question_if_the_deadline_lies_within_it(course):
    policy(course, 'due = "2026-12-04 12:00"', "late_penalty = 0.2")
    course.write("in/ada.py", PASSES)
    course.write("class.csv", "ID,Submitted\nada,2026-12-04\n")
    assert "depends on the time of day" in course.grade("--roster=class.csv")
    assert course.upload() == {}


def test_date_with_two_readings_is_a_question(course):
    policy(course, DUE, "late_penalty = 0.2")
    printed = course.grade(gradebook(course, extension="12/7/2026"), files=export(course, "in", "2026-12-07 12:00:00"))
    assert "whether the day or the month comes first" in printed.partition("questions:")[2]
    assert course.upload() == {}


def test_commands_need_neither_the_download_nor_any_output(course):
    course.write(f"in/{ADA}", PASSES)
    course.grade(gradebook(course))
    before = Path("out/grades.csv").read_text()
    for path in ("in", "out/bosada_11", "out/feedback"):
        shutil.rmtree(path)
    for path in ("class.csv", "out/grades.json", "out/grades.csv", "out/scores.csv", "out/roster.csv"):
        os.remove(path)
    assert "10 of 10 points" in course.run("explain", "out", "ada")
    course.run("regrade", "out", "ada")
    assert (Path("out/grades.csv").read_text(), course.upload()) == (before, {"Bos, Ada": "10"})


def test_copy_of_a_gradebook_does_not_pass_for_a_new_export(course):
    course.write(f"in/{ADA}", PASSES)
    course.grade(gradebook(course))
    first = Path("class.csv").read_text()
    course.run("return", "out", gradebook(course, ada="10"))
    course.write("copy.csv", first)
    assert "the folder already has this list" in course.run("return", "out", "--roster=copy.csv")
    assert course.upload() == {}


def test_file_of_extensions_leaves_the_class_list_as_it_is(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.write("class.csv", "Name,ID\nAda Bos,s11\nBen Eng,s12\nCy Fox,s13\n")
    course.grade("--roster=class.csv", files=export(course, "in", "2026-12-07 12:00:00"))
    course.write("extensions.csv", "ID,Extension\ns11,2026-12-08\n")
    course.run("extend", "out", "--file=extensions.csv")
    assert "2 students without a submission" in course.run("return", "out")
    assert course.upload() == {"Ada Bos": "10"}


def test_emptied_extension_gets_a_note(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.grade(gradebook(course, extension="2026-12-08"), files=export(course, "in", "2026-12-07 12:00:00"))
    assert "still counts for Bos, Ada" in course.run("return", "out", gradebook(course, extension=""))


def test_new_files_keep_their_question_until_their_own_time_is_in_the_list(course):
    policy(course, DUE, "late_penalty = 0.2")
    course.write("in/ada.py", FAILS)
    course.write("class.csv", "ID,Submitted\nada,2026-12-04 10:00\n")
    course.grade("--roster=class.csv")
    course.write("in/ada.py", PASSES)
    course.grade()
    course.write("class.csv", "ID,Submitted\nada,2026-12-04 10:00\nben,\n")
    assert "newer than the class list" in course.run("return", "out", "--roster=class.csv")
    course.write("class.csv", "ID,Submitted\nada,2026-12-09 10:00\nben,\n")
    course.run("return", "out", "--roster=class.csv")
    assert course.upload() == {"ada": "8"}


def test_corrected_time_in_the_staffs_own_list_can_count(course):
    policy(course, DUE, "late_penalty = [0.2, 0.4]")
    course.write("in/ada.py", PASSES)
    course.write("class.csv", "ID,Submitted\nada,2026-12-04 20:00\n")
    course.grade("--roster=class.csv")
    course.write("class.csv", "ID,Submitted\nada,2026-12-05 20:00\n")
    assert "return out --late ada" in course.run("return", "out", "--roster=class.csv")
    course.run("return", "out", "--late=ada")
    assert corrected_upload(course) == {"ada": "8"}


def test_further_push_after_late_is_a_question(course):
    course.write("in/ada/raft.py", PASSES)
    course.grade("--late=ada")
    course.write("in/ada/raft.py", f"{PASSES}# done")
    assert "it counted as late before" in course.grade()
    assert course.scores() == {"ada": None}


def test_terminal_lists_a_screenful_of_absent_students(course):
    course.write("in/s0.py", PASSES)
    course.write("class.csv", "ID\n" + "\n".join(f"s{number}" for number in range(300)))
    printed = course.grade("--roster=class.csv")
    assert "299 students without a submission" in printed
    assert len(printed.splitlines()) < 30
    assert "s299" in Path("out/index.html").read_text()
