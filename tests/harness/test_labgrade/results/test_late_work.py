"""Which source decides the lateness of the graded files: the staff, the platform, or the dates in several lists."""

import re
import shutil
from pathlib import Path

import pytest

from support.course.late_course import (
    DUE,
    DUE_IN_WORDS,
    GRADEBOOK,
    MOODLE_FILE,
    WORKSHEET,
    answer,
    assert_outcome,
    corrected_upload,
    export_from_gradescope,
    grade_with,
    hours_late,
    outcome,
    set_clock,
    set_policy,
)
from support.course.late_course import daily as daily
from support.course.small_course import FAILS, PASSES, POLICY, read_scores
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

BETTER = f"{PASSES}# better"
SECOND_DAY = "2026-12-06 05:19:00 Z"  # 24 hours and 20 minutes late
NEWER_ATTEMPT, OLD_LIST = "an attempt that is newer than the files", "the files are newer than the class list"
EXTENSIONS = "Name,Extension"
TABLE = "Name,SID,Total Score,Submission ID,Submission Time,Lateness (H:M:S)"  # Gradescope's
NO_TIME = "nothing shows when these files were handed in"
UNSEEN_EXTENSIONS = "Gradescope's export does not show extensions"
NOBODY_ON_TIME = "nobody has handed in by the policy's `due`"
NO_EXTENSIONS = "If nobody else has an extension"
ON_TIME, LATE = "bosada_11_5001_raft.py", "bosada_LATE_11_5001_raft.py"

# --- Gradescope ---


@pytest.mark.parametrize("table", [GRADEBOOK, ""], ids=["Canvas", "no class list"])
@pytest.mark.parametrize(
    ("time", "due", "expected"),
    [
        ("05 04:59:40", DUE, 10),
        ("05 05:00:00", DUE, 9),
        ("03 05:00:00", "2026-12-04", 10),
        ("05 05:00:00", "2026-12-04", "the time zone of the deadline"),
        ("20 05:00:00", "2026-12-04", 5),
        ("05 05:00:00", "", "no deadline"),
        ("05 at noon", DUE, "no class list shows when"),
    ],
)
def test_gradescopes_time_needs_only_the_policy(daily, table, time, due, expected):
    export_from_gradescope(daily, f"2026-12-{time} Z")
    set_policy(daily, due)
    grade_with(daily, table)
    if expected in (5, 9):
        answer(daily, NO_EXTENSIONS)
    assert_outcome(daily, expected)


@pytest.mark.parametrize(("code", "hours"), [(PASSES, 0), (BETTER, 24.34)], ids=["the same files", "other files"])
def test_second_submission_on_gradescope_is_late_only_with_other_files(daily, code, hours):
    export_from_gradescope(daily, "2026-12-04 12:00:00 Z")
    daily.grade()
    entry = f"submission_8:\n  :submitters:\n  - :name: Ada Bos\n  :created_at: {SECOND_DAY}\n"
    daily.write("second/submission_8/raft.py", code)
    daily.write("second/submission_metadata.yml", entry)
    daily.grade(files="second/*")
    assert hours_late(daily) == hours


def test_gradescopes_time_counts_before_the_times_in_the_staffs_list(daily):
    export_from_gradescope(daily, SECOND_DAY)
    for time in "2026-12-01 10:00", "2026-12-09 10:00":
        grade_with(daily, "Name,Submitted,Extension", f"Ada Bos,{time},")
        assert outcome(daily) == 7


def test_moved_deadline_changes_the_score_and_the_feedback(daily):
    export_from_gradescope(daily, SECOND_DAY)
    set_policy(daily, "2026-12-07 23:59 -05:00")
    grade_with(daily, GRADEBOOK)
    assert daily.upload() == {"Ada Bos": "10"}
    set_policy(daily)
    grade_with(daily, GRADEBOOK)
    answer(daily, NO_EXTENSIONS)
    answer(daily, "To upload the lab's score")  # the higher score may have been uploaded
    line = f"1 day and 20 minutes late: 3 points are lost (30%). The deadline was {DUE_IN_WORDS}"
    assert line in daily.run("explain", "out", "ada")
    assert line in Path("out/feedback/Ada_Bos.html").read_text()
    assert "1 day and 20 minutes late" in Path("out/index.html").read_text()


@pytest.mark.parametrize(
    ("table", "due", "hours"),
    [
        (GRADEBOOK.replace("Ada Bos", '"Bos, Ada Maria"'), DUE, 0.34),
        ("Name,SID,Extension\nAda Bos,9000,", DUE, 0.34),
        ("Name,SID,Extension\nAda Bos,9000,2026-12-04", DUE, 24.34),
        (GRADEBOOK, "2026-12-08 23:59 -05:00", 0),
    ],
    ids=["another spelling", "an empty cell", "revoked", "a later deadline for all"],
)
def test_extension_lasts_until_another_date_replaces_it(daily, table, due, hours):
    export_from_gradescope(daily, SECOND_DAY, "Ada Bos\n    :sid: '9000'")
    grade_with(daily, "Name,SID,Extension", "Ada Bos,9000,2026-12-05")
    set_policy(daily, due)
    grade_with(daily, table)
    assert hours_late(daily) == hours


def test_extension_covers_a_new_partner_and_the_staff_is_told(daily):
    export_from_gradescope(daily, SECOND_DAY)
    grade_with(daily, EXTENSIONS, "Ada Bos,2026-12-09", "Ben Eng,")
    export_from_gradescope(daily, SECOND_DAY, "Ada Bos", "Ben Eng")
    assert "the latest one counts" in daily.grade()
    assert daily.upload() == {"Ada Bos": "10", "Ben Eng": "10"}


@pytest.mark.parametrize(
    ("number", "delay", "due", "expected"),
    [
        (7, "00:00:20", DUE, 10),
        (7, "24:00:59", "", 9),
        (7, "24:01:00", "", 7),
        (7, "72:00:00", DUE, 7),
        (7, "1:30:00 AM", "", "how late the work is"),
        (8, "00:00:00", DUE, UNSEEN_EXTENSIONS),  # another attempt
    ],
)
def test_gradescopes_table_gives_only_its_delays(daily, number, delay, due, expected):
    export_from_gradescope(daily, SECOND_DAY)
    set_policy(daily, due)
    grade_with(daily, TABLE, f"Ada Bos,9000,,{number},2026-12-06 00:19:00 -0500,{delay}")
    grade_with(daily, GRADEBOOK)
    assert_outcome(daily, expected)


def test_gradescopes_table_does_not_replace_the_gradebook(daily):
    export_from_gradescope(daily, SECOND_DAY)
    grade_with(daily, GRADEBOOK)
    answer(daily, NO_EXTENSIONS)
    assert daily.upload() == {"Ada Bos": "7"}
    grade_with(daily, GRADEBOOK + "7")
    assert "questions" not in grade_with(daily, TABLE, "Ada Bos,9000,,7,2026-12-06 00:19:00 -0500,00:00:00")
    assert Path("out/scores.csv").read_text().splitlines() == (GRADEBOOK + "10").splitlines()


# --- Canvas ---


@pytest.fixture
def canvas(daily):
    set_policy(daily, due="")
    return daily


@pytest.mark.parametrize(
    ("file", "code", "cell", "is_asked"),
    [
        (LATE, PASSES, "", True),
        (LATE, PASSES, "EX", False),
        (LATE, FAILS, "", False),
        ("engben_LATE_12_5001_raft.py", PASSES, "", False),
        ("studenttest_LATE_13_5001_raft.py", PASSES, "", False),
    ],
    ids=["graded", "excused", "no points", "not in the course", "test student"],
)
def test_lateness_is_asked_only_if_it_can_change_a_grade(canvas, file, code, cell, is_asked):
    canvas.write(f"in/{file}", code)
    assert ("--late" in grade_with(canvas, GRADEBOOK + cell)) == is_asked


def test_bare_mark_waits_for_hours_or_dates(canvas):
    for file in LATE, "engben_LATE_12_5002_raft.py", "foxcy_13_5003_raft.py":
        canvas.write(f"in/{file}", PASSES)
    printed = canvas.grade()
    assert printed.count("Late Policies") == printed.count("no score yet") == 1
    assert list(canvas.scores().values()) == [None, None, 10]
    for hours in "HOURS", "0", "-2":
        assert "a number above 0" in canvas.run("return", "out", f"--late=bosada={hours}", status=2)
    canvas.run("return", "out", "--late=bosada=24,5")
    grade_with(canvas, "Name,Submitted,Due", "Ada Bos", "Ben Eng,2026-12-05 01:59,2026-12-04", "Cy Fox")
    assert list(canvas.scores().values()) == [7, 9, 10]


@pytest.mark.parametrize(
    ("file", "cells", "expected"),
    [
        (LATE, "", 5),
        (LATE, "2026-12-01,2026-12-04", 10),
        (ON_TIME, "2026-12-06,2026-12-04", 5),
        (LATE, ",,2026-12-09", "a deadline of her own"),
        (LATE, ",2026-12-09", "a deadline of her own"),
        (LATE, ",,3 days", "a deadline of her own"),
        (ON_TIME, "yes", 10),
        (LATE, "yes", 5),
        (ON_TIME, "2026-12-06", 10),
    ],
)
def test_mark_counts_unless_the_class_list_knows_more(course, file, cells, expected):
    course.write(f"in/{file}", PASSES)
    grade_with(course, "Name,Submitted,Due,Extension", f"Ada Bos,{cells}")
    assert_outcome(course, expected)


@pytest.mark.parametrize(("others", "expected"), [(1, "a deadline of her own"), (2, 5)])
def test_due_date_is_no_extension_if_most_of_the_class_has_it(course, others, expected):
    course.write(f"in/{LATE}", PASSES)
    rows = [f"{name},{'2026-12-09' * (k < others)}" for k, name in enumerate(["Ben Eng", "Cy Fox", "Dan Roe"])]
    grade_with(course, "Name,Due", "Ada Bos,2026-12-09", *rows)
    assert_outcome(course, expected)


def test_mark_counts_only_for_the_deadline_that_the_staff_has_confirmed(course):
    course.write(f"in/{LATE}", PASSES)
    for due in DUE, "2026-12-08 23:59 -05:00":
        course.write("policy.toml", f'{POLICY}due = "{due}"')
        course.grade()
        assert_outcome(course, "the policy's deadline")
        answer(course, "If Canvas has the same deadline")
        assert outcome(course) == 5


def test_confirmed_deadline_does_not_tell_how_late_a_marked_file_is(daily):
    daily.write(f"in/{LATE}", PASSES)
    daily.grade()
    answer(daily, "If Canvas has the same deadline")
    assert_outcome(daily, "how late the work is")


@pytest.mark.parametrize(("purpose", "score"), [("To count the work as on time", 10), ("To count it as late", 5)])
def test_late_file_beside_a_punctual_solution_is_a_question(course, purpose, score):
    course.write(f"in/{ON_TIME}", PASSES)
    course.write("in/bosada_LATE_11_5002_notes.txt", "my design")
    course.grade()
    assert_outcome(course, "a further file was late")
    answer(course, purpose)
    assert outcome(course) == score


@pytest.mark.parametrize(
    ("file", "code", "expected"),
    [
        (LATE, PASSES, 9),
        ("bosada_LATE_11_6001_raft.py", BETTER, "how late the work is"),
        (ON_TIME, PASSES, 10),
    ],
    ids=["the same download", "second attempt", "extension"],
)
def test_staffs_hours_do_not_outlast_the_facts(canvas, file, code, expected):
    canvas.write(f"in/{LATE}", PASSES)
    canvas.grade("--late=bosada=2")
    canvas.write(f"second/{file}", code)
    canvas.grade(files="second/*")
    assert_outcome(canvas, expected)


@pytest.mark.parametrize("marked", [LATE, "bosada_LATE_11_6001_raft.py"], ids=["the same upload", "handed in again"])
def test_punctual_files_stay_on_time_if_a_later_download_marks_them(canvas, marked):
    for folder, file in ("first", ON_TIME), ("second", marked):
        canvas.write(f"{folder}/{file}", PASSES)
        canvas.grade(files=f"{folder}/*")
    assert outcome(canvas) == 10


def test_repair_of_a_marked_file_gets_the_extension_of_its_upload(canvas):
    for folder, file, code in ("first", LATE, FAILS), ("first", LATE, PASSES), ("second", ON_TIME, FAILS):
        canvas.write(f"{folder}/{file}", code)
        canvas.grade(files=f"{folder}/*")
    answer(canvas, "To keep the later files")
    assert outcome(canvas) == 10


# --- the staff's own list ---


def grade_ada(course, cells):
    return grade_with(course, "Name,Submitted,Extension", f"Ada,{cells}")


@pytest.fixture
def punctual(daily):
    set_clock(daily, "2026-12-05 09:00")
    daily.write("in/ada.py", PASSES)
    grade_ada(daily, "2026-12-04 10:00")
    set_clock(daily, "2026-12-07 09:00")
    return daily


def test_later_attempt_in_the_list_waits_for_its_files(punctual):
    assert NEWER_ATTEMPT in grade_ada(punctual, "2026-12-06 01:59")
    punctual.write("in/ada.py", BETTER)
    answer(punctual, "Download the submissions again", SUBMISSIONS="in/*")
    answer(punctual, "To upload the lab's score")  # it is lower than the last one
    assert (outcome(punctual), hours_late(punctual)) == (7, 26)


def test_time_that_the_staff_has_corrected_counts_for_the_same_files(punctual):
    grade_ada(punctual, "2026-12-06 01:59")
    assert NEWER_ATTEMPT not in answer(punctual, "If you have only corrected the time")
    assert hours_late(punctual) == 26


def test_same_files_stay_on_time_but_each_later_attempt_is_a_question(punctual):
    for time in "2026-12-06 01:59", "2026-12-07 01:59":
        assert NEWER_ATTEMPT in grade_ada(punctual, time)
        answer(punctual, "If the student has handed in the same files again")
        assert outcome(punctual) == 10


def test_new_files_do_not_get_the_time_in_an_older_list(punctual):
    punctual.write("in/ada.py", BETTER)
    assert OLD_LIST in punctual.grade()
    punctual.write("new.csv", "Name,Submitted\nAda,2026-12-06 01:59")
    answer(punctual, "Pass a current one", FILE="new.csv")
    assert_outcome(punctual, "the lab's score is 7, but you may have uploaded 10")
    answer(punctual, "To upload the lab's score")
    assert punctual.upload() == {"Ada": "7"}


def test_staff_can_say_that_an_older_list_describes_the_new_files(punctual):
    punctual.write("in/ada.py", f"{PASSES}# repaired")
    punctual.grade()
    answer(punctual, "If the list already describes these files")
    assert (outcome(punctual), hours_late(punctual)) == (10, 0)


def test_list_that_the_staff_has_edited_elsewhere_does_not_describe_new_files(punctual):
    punctual.write("in/ada.py", BETTER)
    assert OLD_LIST in grade_with(punctual, "Name,Submitted", "Ada,2026-12-04 10:00", "Ben,2026-12-04 11:00")


def test_first_files_get_their_time_from_a_much_older_list(daily):
    daily.write("in/ada.py", PASSES)
    daily.write("early/ben.py", FAILS)
    grade_with(daily, "Name,Submitted", "Ada,2026-12-06 01:59", "Ben,2026-12-04 10:00", files="early/*")
    set_clock(daily, "2026-12-31 12:00")
    daily.grade()
    assert daily.scores() == {"ada": 7, "ben": 0}


def test_earlier_files_that_the_staff_chooses_keep_their_time_in_its_list(daily):
    for day, code in (3, PASSES), (6, FAILS):
        set_clock(daily, f"2026-12-0{day} 20:00")
        daily.write(f"day{day}/{MOODLE_FILE}", code)
        grade_with(daily, "Name,Submitted", f"Ada Bos,2026-12-0{day} 11:59", files=f"day{day}/*")
    daily.follow("regrade out ada --file day3/*")
    assert outcome(daily) == 10


def test_time_outlasts_a_list_without_the_column(daily):
    daily.write("in/ada.py", PASSES)
    grade_ada(daily, "2026-12-06 01:59")
    grade_with(daily, "Name,Score", "Ada,")
    assert outcome(daily) == 7


def test_members_with_different_delays_wait_for_the_staff(daily):
    daily.write("in/ada.py", PASSES)
    daily.write("class.csv", "Name,Submitted,Extension,Group\nAda,2026-12-06,2026-12-05,Owls\nBen,2026-12-06,,Owls")
    assert "different delays for the members" in daily.grade("--roster=class.csv", "--column=Group=Group")
    answer(daily, "To say how late it is", HOURS="2")
    assert daily.upload() == {"Ada": "9", "Ben": "9"}
    assert "different delays for the members" in daily.undo("Ada, Ben")


@pytest.mark.parametrize(
    ("time", "expected", "hours"),
    [("2026-12-05 01:59", 9, 2), ("2026-12-05 09:59", 9, None), ("Friday", "different delays for the members", None)],
    ids=["the same delay", "the same penalty", "an unknown delay"],
)
def test_members_delays_are_no_question_if_they_cost_the_same(daily, time, expected, hours):
    daily.write("in/ada.py", PASSES)
    daily.write("class.csv", f"Name,Submitted,Group\nAda,2026-12-05 01:59,Owls\nBen,{time},Owls")
    daily.grade("--roster=class.csv", "--column=Group=Group")
    assert_outcome(daily, expected)
    assert hours_late(daily) == hours


@pytest.mark.parametrize("table", ["", "Name\nAda Bos", f"{WORKSHEET}\nParticipant 11,Ada Bos,No submission,,10,-,-"])
def test_mailed_file_is_on_time_with_a_note_only_if_the_policy_has_no_deadline(course, table):
    course.write("in/Ada Bos.py", PASSES)
    grade_with(course, table)
    assert outcome(course) == 10
    assert "nothing shows a time of submission: Ada_Bos" in course.run("status", "out")
    course.write("policy.toml", f'{POLICY}due = "{DUE}"')
    course.grade()
    assert_outcome(course, NO_TIME)
    answer(course, "For each late one", HOURS="2")
    corrected_upload(course)
    assert outcome(course) == 5


def test_note_on_files_without_a_time_has_a_command_for_late_work(course):
    course.write("in/Ada Bos.py", PASSES)
    course.grade()
    answer(course, "For late work")
    assert outcome(course) == 5


def test_moodles_files_without_a_worksheet_have_no_time(daily):
    daily.write(f"in/{MOODLE_FILE}", PASSES)
    daily.grade()
    assert_outcome(daily, NO_TIME)


# --- the staff's decisions ---


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        ("2026-12-06 01:59", 7),
        ("2026-12-04 10:00", "how late the work is"),
        ("2026-12-05 01:59,Friday", 9),
        ("2026-12-06 01:59,Friday", "how late the work is"),
    ],
    ids=["late", "on time", "at most a day late", "at most two days late"],
)
def test_late_without_hours_takes_the_known_delay(daily, cells, expected):
    daily.write("in/ada.py", PASSES)
    daily.write("class.csv", f"Name,Submitted,Extension\nAda,{cells}")
    daily.grade("--roster=class.csv", "--late=ada")
    assert_outcome(daily, expected)


@pytest.mark.parametrize(
    ("decision", "before", "after", "hours"),
    [
        ("--late=ada=2", ",", ",2026-12-05", 24),
        ("--late=ada=2", ",", "2026-12-05,", 24),
        ("--late=ada=2", ",2026-12-05", ",2026-12-05", 2),
        ("--late=ada=2", ",2026-12-05", ",2026-12-06", 0),
        ("--late=ada=2", "2026-12-05,", "2026-12-04,", 2),
        ("--on-time=ada", ",", ",2026-12-05", 0),
    ],
    ids=["extension", "own due date", "known extension", "longer extension", "the class's due date", "on time"],
)
def test_only_a_new_deadline_of_the_student_ends_the_staffs_hours(daily, decision, before, after, hours):
    table = "Name,Submitted,Due,Extension\nAda,2026-12-06 23:59,{}\nBen,,2026-12-04,\nCy,,2026-12-04,"
    daily.write("in/ada.py", PASSES)
    daily.write("class.csv", table.format(before))
    daily.grade("--roster=class.csv", decision)
    grade_with(daily, table.format(after))
    assert hours_late(daily) == hours


def test_hours_that_the_staff_writes_into_the_decisions_count(canvas):
    canvas.write(f"in/{ON_TIME}", PASSES)
    canvas.grade("--on-time=bosada")
    file = Path("out/decisions.toml")
    file.write_text(file.read_text().replace('kind = "on time"', 'kind = "late"\nhours = 26.5'))
    canvas.run("return", "out")
    assert hours_late(canvas) == 26.5


def test_new_mailed_file_is_a_question_if_the_earlier_one_was_late(daily):
    daily.write("in/ada.py", PASSES)
    daily.grade("--late=ada=2")
    daily.write("in/ada.py", BETTER)
    daily.grade()
    assert_outcome(daily, "it counted as late before")


# --- questions for the whole class ---

CLASS = "Name", "Ada", "Ben", "Cy", "Dan"
IN_TIME = "2026-12-04 12:00:00 Z"


def assert_asked_once(course, problem, names):
    """The last output has one question, which withholds the scores and the pages of exactly these submissions."""
    printed = course.transcript[-1]
    assert "answer 1 question above" in printed
    assert re.findall(f"\n  (.*) ha(?:s|ve) no score yet: .*{re.escape(problem)}", printed) == [", ".join(names)]
    assert [name for name, score in course.scores().items() if score is None] == names
    assert not any(Path(f"out/feedback/{name}.html").exists() for name in names)


def push(course, *names, code=PASSES):
    for name in names:
        course.write(f"in/{name}/raft.py", f"{code}# {name}")


def export_class(course, **times):
    """Write Gradescope's export. A student's files and their number change with her time."""
    shutil.rmtree("in", ignore_errors=True)
    entries = []
    for name, time in times.items():
        folder = f"submission_{CLASS.index(name)}{time[8:10]}"
        course.write(f"in/{folder}/raft.py", f"{PASSES}# {name} {time}")
        entries.append(f"{folder}:\n  :submitters:\n  - :name: {name}\n  :created_at: {time}\n")
    course.write("in/submission_metadata.yml", "".join(entries))


def test_files_without_a_time_are_one_question_until_new_files_come(daily):
    push(daily, "ada", "ben", "cy")
    grade_with(daily, *CLASS)
    assert_asked_once(daily, NO_TIME, ["ada", "ben", "cy"])
    assert daily.upload() == {}
    answer(daily, "For each late one", NAME="cy", HOURS="30")
    assert_asked_once(daily, NO_TIME, ["ada", "ben"])
    assert "questions" not in answer(daily, "To count all others as on time")
    assert daily.upload() == {"Ada": "10", "Ben": "10", "Cy": "7"}

    shutil.copytree("in", "copy")
    assert "questions" not in daily.grade(files="copy/*")
    push(daily, "ben", "dan", code=BETTER)
    daily.grade()
    assert_asked_once(daily, NO_TIME, ["ben", "dan"])
    answer(daily, "To count all others as on time")
    assert daily.scores() == {"ada": 10, "ben": 10, "cy": 7, "dan": 10}


@pytest.mark.parametrize(
    ("policy", "code", "score"),
    [
        (POLICY, PASSES, 10),
        (f'{POLICY.replace("0.5", "0")}due = "{DUE}"', PASSES, 10),
    ],
    ids=["no deadline", "no penalty"],
)
def test_files_without_a_time_are_no_question_if_lateness_costs_nothing(course, policy, code, score):
    course.write("policy.toml", policy)
    push(course, "ada", "ben", code=code)
    assert "questions" not in grade_with(course, *CLASS)
    assert course.scores() == {"ada": score, "ben": score}


def test_late_work_on_gradescope_is_one_question_until_new_files_come(daily):
    export_class(daily, Ada=IN_TIME, Ben=SECOND_DAY, Cy=SECOND_DAY, Dan=SECOND_DAY)
    grade_with(daily, *CLASS)
    assert_asked_once(daily, UNSEEN_EXTENSIONS, ["Ben", "Cy", "Dan"])
    assert daily.upload() == {"Ada": "10"}
    answer(daily, "To grant one", STUDENT="Dan", DATE="2026-12-07")
    assert_asked_once(daily, UNSEEN_EXTENSIONS, ["Ben", "Cy"])
    assert "questions" not in answer(daily, NO_EXTENSIONS)
    assert daily.upload() == {"Ada": "10", "Ben": "7", "Cy": "7", "Dan": "10"}

    assert "questions" not in daily.grade()
    export_class(daily, Ada=IN_TIME, Ben=SECOND_DAY, Cy="2026-12-07 20:00:00 Z", Dan=SECOND_DAY)
    daily.grade()
    assert_asked_once(daily, UNSEEN_EXTENSIONS, ["Cy"])
    answer(daily, NO_EXTENSIONS)
    answer(daily, "To upload the lab's score")  # it is lower than the last one
    assert daily.scores() == {"Ada": 10, "Ben": 7, "Cy": 5, "Dan": 10}


@pytest.mark.parametrize(
    ("time", "penalty", "table", "score"),
    [
        (IN_TIME, "0.5", "Name\nAda\nBen", 10),
        (SECOND_DAY, "0", "Name\nAda\nBen", 10),
        (SECOND_DAY, "0.5", f"{EXTENSIONS}\nAda,\nBen,", 5),
        (SECOND_DAY, "0.5", f"{TABLE}\nAda,1,,104,{IN_TIME},00:00:00\nBen,2,,206,{SECOND_DAY},24:20:00", 5),
    ],
    ids=["on time", "no penalty", "a column for extensions", "Gradescope's table"],
)
def test_gradescopes_export_is_no_question_if_no_unseen_extension_can_matter(course, time, penalty, table, score):
    course.write("policy.toml", f'{POLICY.replace("0.5", penalty)}due = "{DUE}"')
    export_class(course, Ada=IN_TIME, Ben=time)
    assert "questions" not in grade_with(course, table)
    assert course.scores() == {"Ada": 10, "Ben": score}


def grade_with_times(course, *times):
    """Grade a passing Raft for each of the first students of the class."""
    names = CLASS[1 : 1 + len(times)]
    push(course, *map(str.lower, names))
    return grade_with(course, "Name,Submitted", *(f"{name},{time}" for name, time in zip(names, times, strict=True)))


def test_deadline_that_nobody_has_met_is_one_question_until_it_changes(daily):
    grade_with_times(daily, SECOND_DAY, SECOND_DAY)
    assert_asked_once(daily, NOBODY_ON_TIME, ["ada", "ben"])
    assert DUE_IN_WORDS in daily.transcript[-1]
    assert daily.upload() == {}
    assert "questions" not in answer(daily, "If it is right")
    assert daily.upload() == {"Ada": "7", "Ben": "7"}

    assert "questions" not in grade_with_times(daily, SECOND_DAY, SECOND_DAY, SECOND_DAY)  # the deadline stays right
    set_policy(daily, "2026-12-05 23:59 -05:00")
    daily.grade()
    assert_asked_once(daily, NOBODY_ON_TIME, ["ada", "ben", "cy"])


def test_deadline_of_another_assignment_is_corrected_by_one_command(daily):
    set_policy(daily, "2026-11-06 23:59 -05:00")
    grade_with_times(daily, IN_TIME, SECOND_DAY)
    assert_asked_once(daily, NOBODY_ON_TIME, ["ada", "ben"])
    set_policy(daily)
    assert "questions" not in answer(daily, "If it is wrong", POLICY="policy.toml")
    assert read_scores() == {"Ada": "10", "Ben": "7"}


@pytest.mark.parametrize(
    ("times", "scores"),
    [((IN_TIME, SECOND_DAY, SECOND_DAY), [10, 7, 7]), ((SECOND_DAY,), [7])],
    ids=["one student is on time", "a single submission"],
)
def test_deadline_is_no_question_unless_several_students_and_all_of_them_have_missed_it(daily, times, scores):
    assert "questions" not in grade_with_times(daily, *times)
    assert list(daily.scores().values()) == scores


@pytest.fixture
def repositories(daily):
    """Ada's solution passes, and Ben's fails."""
    for name, code in {"ada": PASSES, "ben": FAILS}.items():
        daily.write(f"in/{name}/raft.py", code)
        daily.write(f"in/{name}/README.md", "")
    assert "ada, ben have no score yet: the policy has a deadline" in daily.grade()
    daily.run("return", "out", "--late=ada=2")
    daily.run("accept", "out", "--lateness")
    return daily


def push_feedback(course):
    for name in "ada", "ben":
        course.write(f"in/{name}/README.md", "Well done")
    return course.grade()


def test_commit_that_leaves_the_solution_alone_keeps_its_lateness(repositories):
    assert "questions" not in push_feedback(repositories)
    assert repositories.scores() == {"ada": 9, "ben": 0}
    repositories.write("in/ben/raft.py", PASSES)
    assert "ben has no score yet: the policy has a deadline" in repositories.grade()


@pytest.mark.parametrize(("purpose", "score"), [("To keep the correction", 10), ("student's own files", 0)])
def test_commit_that_leaves_the_solution_alone_ends_no_correction_unasked(repositories, purpose, score):
    repositories.write("repaired.py", PASSES)
    repositories.run("regrade", "out", "ben", "--file=repaired.py")
    assert "the staff has corrected this solution" in push_feedback(repositories)
    assert "questions" not in answer(repositories, purpose)
    assert repositories.scores() == {"ada": 9, "ben": score}


def test_correction_of_work_that_cannot_start_outlasts_a_readme(repositories):
    repositories.write("in/ben/raft.py", "def Make(:")
    repositories.write("repaired.py", PASSES)
    repositories.grade()
    repositories.run("regrade", "out", "ben", "--file=repaired.py")
    assert "the staff has corrected this solution" in push_feedback(repositories)


def test_removal_outlasts_a_readme(repositories):
    repositories.run("remove", "out", "ben")
    push_feedback(repositories)
    assert repositories.scores() == {"ada": 9}


def test_new_data_file_is_new_work(repositories):
    repositories.write("in/ben/settings.json", "{}")
    assert "ben has no score yet: the policy has a deadline" in repositories.grade()
