"""The policy's key `due`, and the questions that the grader does not need to ask."""

import json
import os
import zipfile
from datetime import datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from labgrade.autograder import make_zip
from labgrade.base import policy
from labgrade.base.delay import Delay, describe_hours
from labgrade.base.errors import GradingError
from labgrade.students.autograder_timing import note_on_deadlines, timing_on_gradescope
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course

DUE = "2026-12-04 23:59 -05:00"
IN_WORDS = "Friday, 4 December 2026, 23:59 UTC-05:00"
DAILY = POLICY.replace("0.5", "[0.1, 0.3, 0.5]")
GRADEBOOK = "Student,ID,SIS User ID,Section,Raft (47)\nPoints Possible,,,,10\nAda Bos,11,9000,A,"


def grade(course, table, due=DUE):
    course.write("policy.toml", f'{DAILY}due = "{due}"')
    course.write("class.csv", table)
    return course.grade("--roster=class.csv") if table else course.grade()


def only_grade(course):
    (g,) = course.grades().values()
    return None if g["withheld"] else g["score"]


def worksheet(status, time):
    titles = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
    return f'{titles}\nParticipant 11,Ada Bos,"Submitted for grading{status}",,10,"{time}",-'


def export(course, time, students=("Ada Bos",)):
    course.write("in/submission_7/raft.py", PASSES)
    submitters = "".join(f"  - :name: {name}\n" for name in students)
    course.write("in/submission_metadata.yml", f"submission_7:\n  :submitters:\n{submitters}  :created_at: {time}\n")


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (f'"{DUE}"', IN_WORDS),
        ("2026-12-04T23:59:59-05:00", IN_WORDS),
        ('"2026-12-04 23:59 UTC-0500"', IN_WORDS),
        ('"2026/12/4, 11:59 PM GMT-5"', IN_WORDS),
        ('"2026-12-04 23:59 America/New_York"', f"{IN_WORDS} (America/New_York)"),
        ("2026-12-04", "Friday, 4 December 2026, 23:59"),
    ],
)
def test_students_are_told_the_deadline(course, value, words):
    course.write("policy.toml", f"{POLICY}due = {value}")
    assert f"The deadline is {words}." in policy.in_words(policy.read(Path("policy.toml")), {"Test2A": "2A"})


@pytest.mark.parametrize(
    "value",
    [
        "23:59:00",
        '"2026-12-04 23:59 EST"',
        '"2026-02-30 12:00Z"',
        '"2026-12-04 23:59 -15:00"',
        '"2026-03-08 02:30 America/New_York"',
        '"2026-11-01 01:30 America/New_York"',
    ],
)
def test_deadline_must_be_a_possible_date(course, value):
    course.write("policy.toml", f"{POLICY}due = {value}")
    with pytest.raises(GradingError, match="offset from UTC"):
        policy.read(Path("policy.toml"))


@pytest.mark.parametrize("day", ["12/4/2026", "12-04-2026", "4.12.2026"])
def test_deadline_with_two_readings_is_refused_with_both(course, day):
    course.write("policy.toml", f'{POLICY}due = "{day} 23:59 Europe/Oslo"')
    with pytest.raises(GradingError) as error:
        policy.read(Path("policy.toml"))
    assert 'for 12 April 2026: due = "2026-04-12 23:59 Europe/Oslo"' in str(error.value)
    assert 'for 4 December 2026: due = "2026-12-04 23:59 Europe/Oslo"' in str(error.value)


@pytest.mark.parametrize(
    ("due", "guess", "words"),
    [
        ("12-04-2026 23:59 -05:00", "2026-04-12 23:59-05:00", "Sunday, 12 April 2026, 23:59 UTC-05:00"),
        ("2026-12-02 23:59 +20:00", "2026-12-02 23:59+20:00", "Wednesday, 2 December 2026, 23:59 UTC+20:00"),
    ],
)
def test_folder_with_a_guessed_deadline_opens_and_asks(course, monkeypatch, due, guess, words):
    export(course, "2026-12-04 15:00:00 Z")
    with monkeypatch.context() as version_1_11:
        version_1_11.setattr(policy, "read_due", lambda text: datetime.fromisoformat(guess))
        grade(course, GRADEBOOK, due)
    for printed in (
        course.run("return", "out"),
        course.run("status", "out"),
        course.grade(),
        course.follow("grade in/* --out out"),
    ):
        assert f"has read the deadline as {words}" in printed
        assert only_grade(course) == 5
    course.write("policy.toml", f'{DAILY}due = "{DUE}"')
    assert "questions" not in course.follow(printed.partition("apply the policy: `")[2].partition("`")[0])
    assert course.upload() == {"Ada Bos": "10"}


def test_policy_from_a_pipe_replaces_the_deadline(course):
    export(course, "2026-12-06 05:19:00 Z")
    grade(course, GRADEBOOK)
    reader, writer = os.pipe()
    with open(reader, "rb"):
        with open(writer, "w") as pipe:
            pipe.write(f'{DAILY}due = "2026-12-08 23:59 -05:00"')
        course.follow(f"grade in/* --out out --policy /dev/fd/{reader}")
    assert only_grade(course) == 10


@pytest.mark.parametrize("table", [GRADEBOOK, ""], ids=["Canvas", "no class list"])
@pytest.mark.parametrize(("time", "score"), [("05 04:59:40", 10), ("05 05:00:00", 9), ("06 05:19:00", 7)])
def test_gradescopes_time_needs_only_the_policy(course, table, time, score):
    export(course, f"2026-12-{time} Z")
    assert "questions" not in grade(course, table)
    assert only_grade(course) == score


@pytest.mark.parametrize(("time", "score"), [("04:59", 10), ("05:00", 9)])
def test_extension_gets_the_offset_of_its_own_day(course, time, score):
    export(course, f"2026-11-03 {time}:00 Z")
    grade(course, "Name,Extension\nAda Bos,2026-11-02 23:59", due="2026-10-30 23:59 America/New_York")
    assert only_grade(course) == score
    course.run("return", "out")
    assert only_grade(course) == score


def test_deadline_reads_an_extension_from_a_spreadsheet_in_every_command(course):
    export(course, "2026-12-07 15:00:00 Z")
    assert "questions" not in grade(course, "Name,Extension\nAda Bos,12/7/26 23:59")
    assert only_grade(course) == 10
    course.write("class.csv", "Name,Extension\nAda Bos,12/6/26 23:59")
    assert "questions" not in course.run("return", "out", "--roster=class.csv")
    assert only_grade(course) == 9


@pytest.mark.parametrize("table", [GRADEBOOK, ""], ids=["Canvas", "no class list"])
@pytest.mark.parametrize(("day", "score"), [("03", 10), ("05", None), ("06", None), ("20", 5)])
def test_deadline_without_a_zone_decides_only_what_no_zone_would_change(course, table, day, score):
    export(course, f"2026-12-{day} 05:00:00 Z")
    printed = grade(course, table, due="2026-12-04 23:59")
    assert only_grade(course) == score
    assert ("add the time zone to the policy's deadline" in printed) == (score is None)


def test_autograder_gets_an_offset_and_refuses_a_deadline_without_a_zone(tmp_path):
    make_zip(tmp_path / "lab.zip", policy.Grading(due="2026-10-30 23:59 America/New_York"))
    with zipfile.ZipFile(tmp_path / "lab.zip") as archive:
        assert json.loads(archive.read("course/policy.json"))["due"] == "2026-10-30 23:59-04:00"
    with pytest.raises(GradingError, match="the autograder needs the time zone"):
        make_zip(tmp_path / "other.zip", policy.Grading(due="2026-10-30 23:59"))


def test_moved_deadline_changes_the_score_and_the_feedback(course):
    export(course, "2026-12-06 05:19:00 Z")
    grade(course, GRADEBOOK, due="2026-12-07 23:59 -05:00")
    assert course.upload() == {"Ada Bos": "10"}
    grade(course, GRADEBOOK)
    line = f"1 day and 20 minutes late: 3 points are lost (30%). The deadline was {IN_WORDS}"
    assert line in course.run("explain", "out", "ada")
    assert line in Path("out/feedback/Ada_Bos.html").read_text()


@pytest.mark.parametrize(
    ("dates", "score"),
    [(",", 9), ("2026-12-03 23:59,", 7), (",2026-12-05 09:00", 10), (",2026-12-05 08:59", 9), ("Friday,", None)],
)
@pytest.mark.parametrize("time", ["2026-12-05 09:00", "2026-12-05T14:00Z"])
def test_students_own_dates_win_and_get_the_policys_zone(course, time, dates, score):
    course.write("in/ada_bos.py", PASSES)
    grade(course, f"Name,Submitted,Due,Extension\nAda Bos,{time},{dates}")
    assert only_grade(course) == score


@pytest.mark.parametrize(
    ("table", "due", "score"),
    [
        (GRADEBOOK, DUE, 9),
        ("Name,Extension\nAda Bos,", DUE, 9),
        (f"Name,Extension\nAda Bos,{DUE}", DUE, 7),
        (GRADEBOOK, "2026-12-08 23:59 -05:00", 10),
    ],
)
def test_extension_lasts_until_another_date_replaces_it(course, table, due, score):
    export(course, "2026-12-06 05:19:00 Z")
    grade(course, "Name,Extension\nAda Bos,2026-12-05")
    assert "questions" not in grade(course, table, due)
    assert only_grade(course) == score


@pytest.mark.parametrize(("extension", "score"), [("2026-12-09", 10), ("2026-12-05", 9)])
def test_remembered_extension_outlasts_another_spelling_of_the_name(course, extension, score):
    export(course, "2026-12-06 05:19:00 Z")
    metadata = Path("in/submission_metadata.yml")
    course.write(str(metadata), metadata.read_text().replace("Ada Bos", "Ada Bos\n    :sid: '9000'"))
    grade(course, f"Name,SID,Extension\nAda Bos,9000,{extension}")
    assert "questions" not in grade(course, GRADEBOOK.replace("Ada Bos", '"Bos, Ada Maria"'))
    assert only_grade(course) == score


def test_list_without_the_column_of_extensions_gets_one_warning(course):
    export(course, "2026-12-06 05:19:00 Z")
    grade(course, "Name,Extension\nAda Bos,2026-12-09\nBen Eng,")
    assert "had extensions for Ada Bos." in grade(course, GRADEBOOK)
    assert "had extensions" not in grade(course, GRADEBOOK)


def test_extension_covers_a_new_partner_and_the_staff_is_told(course):
    export(course, "2026-12-06 05:19:00 Z")
    table = "Name,Extension\nAda Bos,2026-12-09\nBen Eng,"
    grade(course, table)
    export(course, "2026-12-06 05:19:00 Z", ["Ada Bos", "Ben Eng"])
    assert "the latest one counts for the whole group" in course.grade("--roster=class.csv", "--newest")
    assert only_grade(course) == 10


@pytest.mark.parametrize("uploaded", ["", "7"])
def test_gradescopes_table_gives_its_extensions_and_a_warning(course, uploaded):
    export(course, "2026-12-06 05:19:00 Z")
    grade(course, GRADEBOOK)
    grade(course, GRADEBOOK + uploaded)
    titles = "Name,SID,Total Score,Submission ID,Submission Time,Lateness (H:M:S)"
    printed = grade(course, f"{titles}\nAda Bos,9000,,7,2026-12-06 00:19:00 -0500,00:00:00")
    assert "Canvas cannot import this file" in printed
    assert "questions" not in printed
    assert "questions" not in grade(course, GRADEBOOK + uploaded)
    assert course.upload() == {"Ada Bos": "10"}


@pytest.mark.parametrize(
    ("status", "time", "due", "score", "question"),
    [
        (" - 1 day late", "6 December 2026, 12:19 AM", DUE, 7, ""),
        (" - 1 day late", "5 December 2026, 11:59 PM", DUE, 9, ""),
        (" - 20 secs late", "4 December 2026, 11:59 PM", DUE, 9, ""),
        (" - 1 day late", "6 December 2026, 12:19 AM", "", None, "add the deadline to the policy"),
        (" - 1 day late", "6 December 2026, 6:19 AM", DUE, 7, ""),  # in Central European Time
        (" - 1 day late", "6 December 2026, 6:19 AM", DUE[:16], None, "time of submission in row 2"),
        (" - 1 day late - Extension granted until: 7 December 2026, 9:00 AM", "8 December 2026, 9:05 AM", "", 7, ""),
        (" - Extension granted until: 7 December 2026, 9:00 AM", "6 December 2026, 9:05 AM", DUE, 10, ""),
    ],
)
def test_deadline_makes_moodles_delay_exact(course, status, time, due, score, question):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    printed = grade(course, worksheet(status, time), due)
    assert only_grade(course) == score
    assert question in printed
    assert ("questions" in printed) == bool(question)


def grade_in_new_york(course, status, time, zone, postponement=timedelta()):
    """Grade a row of Moodle, whose deadline is DUE. Return the hours late, and whether the grader asks."""
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    due = (datetime.fromisoformat(DUE.replace(" -", "-")) + postponement).astimezone(ZoneInfo(zone))
    printed = grade(course, worksheet(status, time), f"{due:%Y-%m-%d %H:%M} {zone}")
    (g,) = course.grades().values()
    assert not g["withheld"]
    return g["hours_late"], "questions" in printed


@pytest.mark.parametrize("zone", ["America/New_York", "UTC", "Asia/Kolkata", "Pacific/Honolulu"])
@pytest.mark.parametrize(
    ("status", "time", "hours_late"),
    [
        ("", "4 December 2026, 11:00 PM", 0),
        (" - 20 secs late", "4 December 2026, 11:59 PM", 0.02),
        (" - 2 hours 1 min late", "5 December 2026, 2:00 AM", 2.02),
        (" - 1 day late", "6 December 2026, 12:19 AM", 24.34),
    ],
)
def test_zone_of_the_deadline_changes_no_delay_on_moodle(course, zone, status, time, hours_late):
    assert grade_in_new_york(course, status, time, zone)[0] == hours_late


@pytest.mark.parametrize(
    ("zone", "hours", "status", "time", "result"),
    [
        ("America/New_York", 0.25, " - 8 mins late", "5 December 2026, 12:07 AM", (0, False)),
        ("America/New_York", 8, " - 23 hours 30 mins late", "5 December 2026, 11:29 PM", (15.5, False)),
        ("America/New_York", 24, " - 36 secs late", "4 December 2026, 11:59 PM", (0, False)),
        ("America/New_York", 36, " - 1 day 23 hours late", "6 December 2026, 11:29 PM", (11.5, False)),
        ("UTC", 48, " - 2 days 3 hours late", "7 December 2026, 2:59 AM", (3, True)),
        (
            "UTC",
            36,
            " - 1 day 23 hours late",
            "6 December 2026, 11:29 PM",
            (0, True),
        ),  # a wrong guess, but no silent one
    ],
)
def test_deadline_that_only_the_policy_postpones(course, zone, hours, status, time, result):
    assert grade_in_new_york(course, status, time, zone, timedelta(hours=hours)) == result


@pytest.mark.parametrize(
    ("status", "due", "score"),
    [(" - 2 hours 1 min late", "2026-12-04 23:59-08:00", 9), ("", "2026-12-05 02:59 -05:00", 10)],
    ids=["the same deadline", "a grace period, now also in Moodle"],
)
def test_grader_asks_if_the_deadline_may_be_a_grace_period(course, status, due, score):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    time = "5 December 2026, 2:00 AM"
    printed = grade(course, worksheet(" - 2 hours 1 min late", time), "2026-12-05 02:59 -05:00")
    assert "the worksheet's times are in UTC-08:00, where `due` is at 23:59" in printed
    assert 'due = "2026-12-04 23:59-08:00"' in printed
    assert "questions" not in grade(course, worksheet(status, time), due)
    assert only_grade(course) == score


@pytest.mark.parametrize(
    ("due", "first_day", "second_row", "scores"),
    [
        ("2026-12-05 00:29 America/New_York", "5 December", "6 December 2026, 12:11 AM", [9, 9]),
        ("2026-11-01 03:59 UTC", "1 November", "1 November 2026, 11:11 PM", [9, 7]),
    ],
    ids=["half an hour of grace", "the same deadline, before the clocks change"],
)
def test_exact_row_tells_the_zone_of_a_rounded_one(course, due, first_day, second_row, scores):
    for student in "Ada Bos_11", "Ben Eng_12":
        course.write(f"in/{student}_assignsubmission_file/raft.py", PASSES)
    table = worksheet(" - 41 mins late", f"{first_day} 2026, 12:40 AM")
    printed = grade(
        course, f'{table}\nParticipant 12,Ben Eng,Submitted for grading - 1 day late,,10,"{second_row}",-', due
    )
    assert list(course.scores().values()) == scores
    assert printed.count("the worksheet's times are in") == ("UTC" in due)


def test_unreadable_date_holds_back_only_its_own_row(course):
    course.write("in/ada_bos.py", PASSES)
    course.write("in/ben_eng.py", PASSES)
    printed = grade(course, "Name,Due,Submitted\nAda Bos,12/4/2026,12/14/26\nBen Eng,12/4/2026,12/3/2026", due="")
    assert "'12/14/26' under Submitted in row 2 (its year needs four digits)" in printed
    assert course.upload() == {"Ben Eng": "10"}


@pytest.mark.parametrize(
    ("file", "code", "cell", "is_asked"),
    [
        ("bosada_LATE_11", PASSES, "", True),
        ("bosada_LATE_11", PASSES, "EX", False),
        ("bosada_LATE_11", FAILS, "", False),
        ("engben_LATE_12", PASSES, "", False),
        ("studenttest_LATE_13", PASSES, "", False),
    ],
    ids=["graded", "excused", "no points", "not in the course", "test student"],
)
def test_lateness_is_asked_only_if_it_can_change_a_grade(course, file, code, cell, is_asked):
    course.write(f"in/{file}_5001_raft.py", code)
    assert ("--late" in grade(course, GRADEBOOK + cell)) == is_asked


@pytest.mark.parametrize(
    ("status", "time", "score"),
    [
        ("", "6 December 2026, 9:05 AM", 10),
        (" - 2 days 9 hours late", "4 December 2026, 9:05 AM", 10),
        (" - 3 days 9 hours late", "5 December 2026, 9:05 AM", 9),
    ],
    ids=["postponed in Moodle", "postponed in the policy", "late for both"],
)
def test_later_of_two_deadlines_counts_on_moodle(course, status, time, score):
    course.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    printed = grade(course, worksheet(status, time))
    assert only_grade(course) == score
    assert "disagree about the deadline of Ada_Bos_11, and the later one counts" in printed
    assert "questions" not in printed


@pytest.mark.parametrize(
    ("platforms_date", "time", "is_late", "has_note"),
    [
        ("2026-12-20T00:00Z", "2026-12-06T00:00Z", False, True),
        ("2026-12-01T00:00Z", "2026-12-04T00:00Z", False, True),
        ("2026-12-05T04:59:59Z", "2026-12-06T00:00Z", True, False),
    ],
    ids=["postponed in Gradescope", "postponed in the policy", "the same minute"],
)
def test_later_of_two_deadlines_counts_in_the_autograder(course, platforms_date, time, is_late, has_note):
    course.write("metadata.json", json.dumps({"created_at": time, "assignment": {"due_date": platforms_date}}))
    due = datetime.fromisoformat(DUE.replace(" -", "-"))
    assert timing_on_gradescope(Path("metadata.json"), due).late == is_late
    assert bool(note_on_deadlines(Path("metadata.json"), due)) == has_note


@pytest.mark.parametrize(
    "extensions", [("", ""), ("2026-12-05T12:00Z", ""), ("2026-12-05T12:00Z", "2026-12-06T01:00Z")]
)
def test_autograder_and_grade_agree_about_a_group(course, extensions):
    time, platforms_date = "2026-12-06T05:19Z", "2026-12-05T04:59Z"
    export(course, time, ["Ada Bos", "Ben Eng"])
    grade(course, "Name,Extension\nAda Bos,{}\nBen Eng,{}".format(*extensions))
    users = [{"assignment": {"due_date": date or platforms_date}} for date in extensions]
    metadata = {"created_at": time, "assignment": {"due_date": platforms_date}, "users": users}
    course.write("metadata.json", json.dumps(metadata))
    timing = timing_on_gradescope(Path("metadata.json"), datetime.fromisoformat(DUE.replace(" -", "-")))
    (g,) = course.grades().values()
    assert (timing.late, timing.delay.hours) == (True, g["hours_late"])


@pytest.mark.parametrize(
    ("minutes", "words"), [(1, "1 minute"), (120, "2 hours"), (2999, "2 days, 1 hour and 59 minutes")]
)
def test_delay_is_written_in_ordinary_words(minutes, words):
    assert describe_hours(Delay.exactly(minutes).hours) == f"{words} late"
