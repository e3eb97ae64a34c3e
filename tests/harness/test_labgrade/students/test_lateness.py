"""The delay that follows from one row of a class list, and the questions about facts that it lacks."""

import pytest

from labgrade.platforms.moodle_times import read_duration
from support.course.late_course import (
    DUE,
    MOODLE_FILE,
    WORKSHEET,
    answer,
    assert_outcome,
    grade_with,
    hours_late,
    outcome,
    set_policy,
)
from support.course.late_course import daily as daily
from support.course.small_course import PASSES
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

LOCAL_DUE = "2026-12-04 23:59"
NEW_YORK = "America/New_York"
ZONE, HOURS = "the time zone of the worksheet", "how late the work is"


def grade_dates(course, cells, due):
    set_policy(course, due)
    course.write("in/ada_bos.py", PASSES)
    return grade_with(course, "Name,Submitted,Due,Extension", f"Ada Bos,{cells}")


@pytest.mark.parametrize(
    ("cells", "due", "hours", "expected"),
    [
        ("2026-12-04 23:59:59", LOCAL_DUE, 0, 10),
        ("2026-12-05 00:00", LOCAL_DUE, 0.02, 9),
        ("2026-12-05 23:59:59", LOCAL_DUE, 24, 9),
        ("2026-12-06 00:00", LOCAL_DUE, 24.02, 7),
        ("2026-12-06 23:59", LOCAL_DUE, 48, 7),
        ("2026-12-07 00:00", LOCAL_DUE, 48.02, 5),
        # the student's own dates get the policy's zone, and an extension never shortens the time
        ("2026-12-05T14:59Z,2026-12-03 23:59", DUE, 34, 7),
        ("2026-12-05T14:00Z,,2026-12-05 09:00", DUE, 0, 10),
        ("2026-12-05T14:00Z,,2026-12-05 08:59", DUE, 0.02, 9),
        ("2026-12-05 01:59,,2026-12-01", DUE, 2, 9),
        ("2026-12-07 01:59,2026-12-04,2026-12-06", "", 2, 9),
        # a night in which summer time begins or ends
        ("2026-03-09 00:59", f"2026-03-07 23:59 {NEW_YORK}", 24, 9),
        ("2026-11-01 23:29", f"2026-10-31 23:59 {NEW_YORK}", 24.5, 7),
        ("2026-11-03T04:59Z,,2026-11-02", f"2026-10-30 23:59 {NEW_YORK}", 0, 10),
        ("2026-11-03T05:00Z,,2026-11-02", f"2026-10-30 23:59 {NEW_YORK}", 0.02, 9),
        # a missing fact matters only if it may change the penalty
        ("2026-12-06T05:00Z", LOCAL_DUE, None, "the time zone of the deadline"),
        ("2026-12-20T05:00Z", LOCAL_DUE, None, 5),
        ("2026-12-06", DUE, None, 7),
        ("2026-12-06", "2026-12-04 12:00", None, "the time of day"),
        ("2026-12-06 10:00", "", None, "no deadline"),
        ("", DUE, None, "no time under Submitted"),
        ("2026-12-01 10:00,,Friday", DUE, 0, 10),
        ("2026-12-05 01:59,,N/A", DUE, 2, 9),
        ("2026-12-05 01:59,--,--", DUE, 2, 9),
    ],
)
def test_delay_from_dates(daily, cells, due, hours, expected):
    grade_dates(daily, cells, due)
    assert_outcome(daily, expected)
    assert hours_late(daily) == hours


@pytest.mark.parametrize("cells", ["2026-12-06T05:00Z", "2026-12-06T05:00Z,2026-12-04"])
@pytest.mark.parametrize("due", ["", LOCAL_DUE])
def test_policy_answers_the_question_about_a_deadline_or_its_zone(daily, cells, due):
    grade_dates(daily, cells, due)
    set_policy(daily)
    answer(daily, "pass the policy", POLICY="policy.toml")
    assert outcome(daily) == 7


@pytest.mark.parametrize(
    ("cells", "cell"),
    [
        ("2026-12-06,,Friday", "'Friday' under Extension"),
        ("2026-12-06,,✓", "'✓' under Extension"),
        ("2026-12-06,,12/7/26 23:59", "'12/7/26 23:59' under Extension"),
        ("2026-12-06,Friday", "'Friday' under Due"),
        ("2026-12-04,Friday", "'Friday' under Due"),
        ("####", "'####' under Submitted"),
    ],
)
def test_unread_date_withholds_only_its_own_row(daily, cells, cell):
    daily.write("in/ben_eng.py", PASSES)
    assert f"the class list has {cell}" in grade_dates(daily, f"{cells}\nBen Eng,2026-12-01", DUE)
    assert daily.upload() == {"Ben Eng": "10"}
    answer(daily, "To say how late it is", HOURS="30")
    assert daily.upload() == {"Ada Bos": "7", "Ben Eng": "10"}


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
    delay, penalty = read_duration(text), [0.1, 0.3, 0.5]
    assert (delay.hours, delay.least_cost(penalty) if delay.has_known_cost(penalty) else None) == (hours, cost)


def grade_row(course, status, time, due=DUE, zone="", extension=""):
    set_policy(course, due, zone)
    course.write(f"in/{MOODLE_FILE}", PASSES)
    day, clock = time.split(" ", 1)
    row = f'Participant 11,Ada Bos,"Submitted for grading{status}",,10,"{day} December 2026, {clock}",-'
    return grade_with(course, f"{WORKSHEET},Extension", f"{row},{extension}")


@pytest.mark.parametrize(
    ("status", "time", "due", "expected"),
    [
        # the deadline adds the minutes that the status omits
        (" - 1 day late", "6 12:19 AM", DUE, 7),
        (" - 1 day late", "5 11:59 PM", DUE, 9),
        (" - 20 secs late", "4 11:59 PM", DUE, 9),
        (" - 1 day late", "6 12:19 AM", "", HOURS),
        (" - 1 day late", "6 6:19 AM", LOCAL_DUE, HOURS),
        (" - 1 day late - Extension granted until: 7 December 2026, 9:00 AM", "8 9:05 AM", "", 7),
        # the later deadline counts
        (" - Extension granted until: 7 December 2026, 9:00 AM", "6 9:05 AM", DUE, 10),
        ("", "6 9:05 AM", DUE, 10),
        (" - 2 days 9 hours late", "3 9:05 AM", DUE, 10),
        (" - 36 secs late", "2 11:59 PM", DUE, 10),
        (" - 9 days 9 hours late", "9 9:05 AM", DUE, 5),
        ("", "4 11:00 PM", "2026-12-05 04:59 UTC", 10),
    ],
)
def test_worksheet_needs_no_zone_unless_it_changes_the_penalty(daily, status, time, due, expected):
    grade_row(daily, status, time, due)
    assert_outcome(daily, expected)


@pytest.mark.parametrize(
    ("status", "time", "due", "zone", "hours"),
    [
        # the same deadline in another zone
        (" - 20 secs late", "4 11:59 PM", "2026-12-05 04:59 UTC", NEW_YORK, 0.02),
        (" - 2 hours 1 min late", "5 2:00 AM", "2026-12-05 10:29 Asia/Kolkata", NEW_YORK, 2.02),
        (" - 1 day late", "6 12:19 AM", "2026-12-04 18:59 Pacific/Honolulu", NEW_YORK, 24.34),
        (" - 1 day late", "6 6:19 AM", DUE, "Europe/Oslo", 24.34),
        # a deadline that only the policy postpones
        (" - 8 mins late", "5 12:07 AM", f"2026-12-05 00:14 {NEW_YORK}", NEW_YORK, 0),
        (" - 1 day 23 hours late", "6 11:29 PM", "2026-12-06 16:59 UTC", NEW_YORK, 11.5),
        (" - 1 day late", "6 12:11 AM", f"2026-12-05 00:29 {NEW_YORK}", NEW_YORK, 23.7),
    ],
)
def test_zone_of_the_worksheet_is_not_guessed(daily, status, time, due, zone, hours):
    grade_row(daily, status, time, due)
    assert_outcome(daily, ZONE)
    set_policy(daily, due, zone)
    assert "questions" not in answer(daily, "pass the policy", POLICY="policy.toml")
    assert hours_late(daily) == hours


@pytest.mark.parametrize(
    ("time", "zone", "expected"),
    [("6 9:59 PM", "", 10), ("7 3:59 AM", "Europe/Oslo", 10), ("7 3:59 AM", "", ZONE)],
    ids=["the status proves the zone", "another zone", "an unknown zone"],
)
def test_extension_in_a_worksheet_has_the_zone_of_the_policy(daily, time, zone, expected):
    grade_row(daily, " - 1 day 22 hours late", time, zone=zone, extension="2026-12-06 23:59")
    assert_outcome(daily, expected)


@pytest.mark.parametrize(
    ("status", "time", "has_note"),
    [("", "6 9:05 AM", True), (" - 4 days 9 hours late", "5 9:05 AM", True), (" - 9 hours 6 mins late", "5 9:05 AM", False)],
    ids=["postponed in Moodle", "postponed in the policy", "the same deadline"],
)  # fmt: skip
def test_staff_learns_that_two_deadlines_give_different_penalties(daily, status, time, has_note):
    assert ("different deadlines for Ada_Bos_11" in grade_row(daily, status, time, zone=NEW_YORK)) == has_note
