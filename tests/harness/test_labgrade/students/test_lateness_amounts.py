"""How late a submission is, and a penalty for each day."""

import csv
from pathlib import Path

import pytest

from labgrade.base.policy import Grading, in_words
from labgrade.platforms.moodle_times import read_duration
from labgrade.students.roster import Roster
from support.course.small_course import FAILS, PASSES, POLICY
from support.course.small_course import course as course

PENALTY = [0.1, 0.3, 0.5]
DUE = "2027-03-10 23:59"
DATES = "Name,Submitted,Due,Extension,Group"


def hours_and_cost(delay):
    return delay.hours, delay.least_cost(PENALTY) if delay.has_known_cost(PENALTY) else None


@pytest.mark.parametrize(
    ("cells", "hours", "cost"),
    [
        (f"2027-03-01 10:00,{DUE}", 0, 0),
        (f"2027-03-10 23:59:59,{DUE}", 0, 0),
        (f"2027-03-11 00:00,{DUE}", 0.02, 0.1),
        (f"2027-03-11 23:59:59,{DUE}", 24, 0.1),
        (f"2027-03-12 00:00,{DUE}", 24.02, 0.3),
        (f"2027-03-12 23:59,{DUE}", 48, 0.3),
        (f"2027-03-13 00:00,{DUE}", 48.02, 0.5),
        (f"2027-03-20 23:59,{DUE}", 240, 0.5),
        # an extension, which never shortens the time
        (f"2027-03-13 01:59,{DUE},2027-03-12", 2, 0.1),
        (f"2027-03-11 01:59,{DUE},2027-03-01", 2, 0.1),
        # zones, and a night in which summer time begins or ends
        (f"2027-03-12T04:59Z,{DUE} -05:00", 24, 0.1),
        (f"2027-03-12T05:00Z,{DUE} -05:00", 24.02, 0.3),
        ("2027-03-15 00:59 -04:00,2027-03-13 23:59 -05:00", 24, 0.1),
        ("2027-11-07 23:29 -05:00,2027-11-06 23:59 -04:00", 24.5, 0.3),
        # a missing zone or time of day matters only near a day's limit
        (f"2027-03-12T05:00Z,{DUE}", None, None),
        (f"2027-03-20T05:00Z,{DUE}", None, 0.5),
        (f"2027-03-12,{DUE}", None, 0.3),
        ("2027-03-12,2027-03-10 12:00", None, None),
    ],
)
def test_delay_from_dates(cells, hours, cost):
    (ada,) = Roster(f"{DATES}\nAda,{cells}".encode(), "class.csv").students
    assert hours_and_cost(ada.delay) == (hours, cost)


@pytest.mark.parametrize(
    ("cell", "hours", "cost"),
    [("24:00:59", 24, 0.1), ("24:01:00", 24.02, 0.3), ("1:30:00 AM", None, None), ("0", 0, 0)],
)
def test_delay_from_gradescopes_table(cell, hours, cost):
    (ada,) = Roster(f"Name,Lateness (H:M:S)\nAda,{cell}".encode(), "class.csv").students
    assert hours_and_cost(ada.delay) == (hours, cost)


@pytest.mark.parametrize(
    ("text", "hours", "cost"),
    [
        ("20 secs late", 0.02, 0.1),
        ("30 min. 5 secondi in ritardo", 0.5, 0.1),
        ("23 Stunden 59 Minuten später", 23.99, 0.1),
        ("1 day late", 24, None),
        ("En retard de 1 jour 1 heure", 25, 0.3),
        ("1 dag 23 uren laat", 47, 0.3),
        ("2 días después", 48, None),
        ("'2 dias 1 hora' atrasado", 49, 0.5),
        ("3 dagar sent", 72, 0.5),
        ("1 日 2 時間遅く提出", 26, 0.3),
        ("1 year 2 days late", None, None),
        ("2 tuntia myöhässä", None, None),
    ],
)
def test_delay_from_moodles_status(text, hours, cost):
    assert hours_and_cost(read_duration(text)) == (hours, cost)


@pytest.mark.parametrize("value", ["[]", "[0.9, 0.5]", "[10, 20]", "[-0.1]", '["10%"]', "1.5"])
def test_wrong_penalty_is_refused_before_anything_runs(course, value):
    course.write("policy.toml", POLICY.replace("0.5", value))
    assert "[0.1, 0.3, 0.5]" in course.run("grade", "ada.py", "--out=out", "--policy=policy.toml", status=2)


def test_handout_states_the_list():
    text = in_words(Grading(late_penalty=PENALTY), {"TestReElection2A": "2A"})
    assert "10% up to 24 hours, 30% up to 48 hours, and 50% after that." in text


@pytest.fixture
def daily(course):
    course.write("policy.toml", POLICY.replace("0.5", str(PENALTY)))
    return course


def results():
    """Return each submission's last cell in grades.csv, and its score unless that is withheld."""
    with open("out/grades.csv", encoding="utf-8-sig") as file:
        return [([*row.values()][-1], None if row["withheld"] else row["score"]) for row in csv.DictReader(file)]


def grade_with(course, *rows):
    course.write("class.csv", "\n".join([DATES, *rows]))
    return course.grade("--roster=class.csv")


def test_delay_belongs_to_the_graded_files(daily):
    daily.write("in/ada.py", PASSES)
    assert "questions" not in grade_with(daily, f"Ada,2027-03-11 01:59,{DUE}")
    for page in "index.html", "ada/feedback.html", "ada/feedback.txt":
        assert "2 hours late" in Path("out", page).read_text()
    second_attempt = f"Ada,2027-03-12 01:59,{DUE}"
    for _ in range(2):
        assert "has a later attempt" in grade_with(daily, second_attempt)
        assert results() == [("2", "9")]
    daily.write("in/ada.py", f"{PASSES}# better", hours_ago=-1)
    daily.grade()
    daily.run("return", "out", "--roster=class.csv")
    assert results() == [("26", "7")]
    assert "questions" not in daily.run("accept", "out", "ada")  # the lower score


def test_new_files_do_not_get_the_delay_in_an_older_list(daily):
    daily.write("in/ada.py", PASSES)
    grade_with(daily, f"Ada,2027-03-11 01:59,{DUE}")
    daily.write("in/ada.py", f"{PASSES}# better", hours_ago=-1)
    assert "pass a current one" in daily.grade()
    assert results() == [("", None)]


def test_delay_follows_the_deadline_in_both_directions(daily):
    daily.write("in/ada.py", PASSES)
    for extension, result in (
        ("", ("26", "7")),
        ("2027-03-11", ("2", "9")),
        ("", ("26", "7")),
        ("2027-03-12", ("0", "10")),
    ):
        assert "questions" not in grade_with(daily, f"Ada,2027-03-12 01:59,{DUE},{extension}")
        assert results() == [result]


def test_group_has_its_longest_delay_and_the_staff_can_overrule_it(daily):
    daily.write("in/ada.py", PASSES)
    rows = f"Ada,2027-03-12 01:59,{DUE},2027-03-11,Owls", f"Ben,2027-03-12 01:59,{DUE},,Owls"
    assert "Ada was less late" in grade_with(daily, *rows)
    assert daily.upload() == {"Ada": "7", "Ben": "7"}
    assert "questions" not in daily.run("return", "out", "--late=ada=2")
    assert daily.upload() == {"Ada": "9", "Ben": "9"}
    daily.undo("Ada, Ben")
    assert not daily.corrections()
    assert results() == [("26", "7")]


def test_bare_mark_of_canvas_waits_for_hours_or_dates(daily):
    for file in "bosada_LATE_11_5001", "engben_LATE_12_5002", "foxcy_13_5003":
        daily.write(f"in/{file}_raft.py", PASSES)
    printed = daily.grade()
    assert printed.count("Late Policies") == printed.count("have no score yet") == 1
    assert results() == [("", None), ("", None), ("0", "10")]
    for hours in "HOURS", "0", "-2":
        assert "a number above 0" in daily.run("return", "out", f"--late=bosada={hours}", status=2)
    daily.run("return", "out", "--late=bosada=24,5")
    grade_with(daily, "Ada Bos", f"Ben Eng,2027-03-11 01:59,{DUE}", "Cy Fox")
    assert results() == [("24.5", "7"), ("2", "9"), ("0", "10")]


@pytest.mark.parametrize(
    ("file", "code", "result"),
    [("bosada_LATE_11_6001", f"{PASSES}# better", ("", None)), ("bosada_11_5001", PASSES, ("0", "10"))],
    ids=["second attempt", "extension"],
)
def test_staffs_hours_do_not_outlast_the_facts(daily, file, code, result):
    daily.write("in/bosada_LATE_11_5001_raft.py", PASSES)
    daily.grade("--late=bosada=2")
    assert results() == [("2", "9")]
    daily.write(f"second/{file}_raft.py", code, hours_ago=-1)
    daily.grade(files="second/*")
    assert results() == [result]


@pytest.mark.parametrize(("hours", "result"), [(50, ("26", "7")), (2, ("2", "9"))])
def test_staffs_hours_give_way_only_to_a_shorter_delay_in_a_new_list(daily, hours, result):
    daily.write("in/bosada_LATE_11_5001_raft.py", PASSES)
    daily.grade(f"--late=bosada={hours}")
    grade_with(daily, f"Ada Bos,2027-03-13 01:59,{DUE},2027-03-11")
    assert results() == [result]


def test_exact_delay_outlasts_a_worksheet_that_rounds_it(daily):
    daily.write("in/Ada Bos_11_assignsubmission_file/raft.py", PASSES)
    titles = "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
    row = "Participant 11,Ada Bos,Submitted for grading - 1 day late,,10,12 March 2027 00:29,-"
    rounded, exact = f"{titles}\n{row}", f"{titles},Due,Submitted\n{row},{DUE},2027-03-12 00:29"
    for table, result in (rounded, ("24", None)), (exact, ("24.5", "7")), (rounded, ("24.5", "7")):
        daily.write("class.csv", table)
        daily.grade("--roster=class.csv")
        assert results() == [result]


def test_no_points_need_no_amount(daily):
    daily.write("in/bosada_LATE_11_5001_raft.py", FAILS)
    assert "questions" not in daily.grade()


def test_single_share_needs_no_amount(course):
    course.write("in/bosada_LATE_11_5001_raft.py", PASSES)
    assert "questions" not in course.grade()
    assert results() == [("", "5")]


@pytest.mark.parametrize("row", ["Ada", f"Ada,2027-03-13 01:59,{DUE},Friday"], ids=["no dates", "unread extension"])
def test_staffs_hours_also_decide_that_the_work_is_late(daily, row):
    daily.write("in/ada.py", PASSES)
    grade_with(daily, row)
    daily.run("return", "out", "--late=ada=30")
    assert results() == [("30", "7")]


def test_question_names_a_missing_zone(daily):
    daily.write("in/ada.py", PASSES)
    assert "add the time zone to the dates under Due" in grade_with(daily, f"Ada,2027-03-12T05:00Z,{DUE}")
