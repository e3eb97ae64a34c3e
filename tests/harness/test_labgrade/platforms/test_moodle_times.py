"""The times in Moodle's worksheet: its overrides, and the time that its import compares."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from labgrade.platforms.moodle_times import is_written_by_moodle, read_time
from support.course.mock_platforms import moodle_skips
from support.course.small_course import PASSES, POLICY
from support.course.small_course import course as course

pytestmark = pytest.mark.quick

MONTHS = {
    "Monday, 3 {} 2026, 9:05 PM": "January February March April May June July August September October November December",
    "Monday, {} 3, 2026, 9:05 PM": "January February March April May June July August September October November December",
    "maandag, 3 {} 2026, 21:05": "januari februari maart april mei juni juli augustus september oktober november december",
    "lundi 3 {} 2026, 21:05": "janvier février mars avril mai juin juillet août septembre octobre novembre décembre",
    "Montag, 3. {} 2026, 21:05": "Januar Februar März April Mai Juni Juli August September Oktober November Dezember",
    "lunedì, 3 {} 2026, 21:05": "gennaio febbraio marzo aprile maggio giugno luglio agosto settembre ottobre novembre dicembre",
    "2026年 {}月 3日(月曜日) 21:05": "01 02 03 04 05 06 07 08 09 10 11 12",
    "segunda, 3 de {} de 2026 às 21:05": "janeiro fevereiro março abril maio junho julho agosto setembro outubro novembro dezembro",
    "segunda-feira, 3 {} 2026, 21:05": "jan. fev. mar. abr. mai. jun. jul. ago. set. out. nov. dez.",
    "lunes, 3 de {} de 2026, 9:05 p. m.": "enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre",
    "måndag, 3 {} 2026, 21:05": "januari februari mars april maj juni juli augusti september oktober november december",
}


@pytest.mark.parametrize("form", MONTHS)
def test_each_month_of_a_known_language_is_read(form):
    times = [read_time(form.format(month)) for month in MONTHS[form].split()]
    assert is_written_by_moodle(form.format(MONTHS[form].split()[0]))
    assert times == [datetime(2026, month, 3, 21, 5) for month in range(1, 13)]


@pytest.mark.parametrize(
    "cell",
    [
        "-",
        "",
        "2026-12-21 10:05",
        "Monday, 3 May 2026",
        "maanantai, 21. joulukuuta 2026, 10:05",
        "maanantai, 2. marraskuuta 2026, 10:05",
    ],
)
def test_other_cell_has_no_time(cell):
    assert read_time(cell) is None


@pytest.mark.parametrize(("time", "hour"), [("12:05 AM", 0), ("11:05 AM", 11), ("12:05 PM", 12), ("1:05 PM", 13)])
def test_hour_is_read_around_noon_and_midnight(time, hour):
    assert read_time(f"Sunday, 3 May 2026, {time}").hour == hour


@pytest.mark.parametrize("cell", ["3 May 2026, 10:05", "May 3, 2026, 10:05", "2026年 5月 3日 10:05"])
def test_time_without_a_weekday_is_the_staffs(cell):
    assert (read_time(cell), is_written_by_moodle(cell)) == (datetime(2026, 5, 3, 10, 5), False)


def grade_with(course, due, modified):
    course.write("in/Ada Bos_12_assignsubmission_file/raft.py", PASSES)
    head = "Identifier,Full name,Status,Due date,Grade,Maximum grade,Last modified (submission),Last modified (grade)"
    row = f'Participant 12,Ada Bos,Submitted for grading - 2 hours late,"{due}",,10,"Friday, 18 December 2026, 9:15 PM"'
    course.write("class.csv", f'{head}\n{row},"{modified}"\n')
    return course.grade("--roster=class.csv")


def test_status_decides_beside_the_due_dates_of_overrides(course):
    assert "cannot read" not in grade_with(course, "Friday, 18 December 2026, 7:15 PM", "-")
    assert course.upload(score=2) == {"Participant 12": "5"}


def test_unreadable_due_date_that_the_staff_has_entered_still_matters(course):
    assert "has no score yet: the class list has 'next Friday' under Due date" in grade_with(course, "next Friday", "-")


@pytest.mark.parametrize("due", ["December 21, 2026 23:59", "21 December 2026, 23:59", "21 Dec 2026"])
def test_due_date_that_the_staff_has_entered_in_words_counts(course, due):
    assert "questions" not in grade_with(course, due, "-")
    assert course.upload(score=2) == {"Participant 12": "10"}


@pytest.mark.parametrize(("zone", "score"), [("America/New_York", "5"), ("Europe/Oslo", "10")])
def test_zone_of_the_worksheet_is_asked_for_if_it_decides_the_penalty(course, zone, score):
    policy = f'{POLICY}due = "2026-12-18 23:00 UTC"\n'
    course.write("policy.toml", policy)
    assert "as in worksheet_zone = " in grade_with(course, "", "-")
    assert course.upload() == {}
    course.write("policy.toml", f'{policy}worksheet_zone = "{zone}"')
    assert "questions" not in course.run("grade", "--out=out", "--policy=policy.toml")
    assert course.upload(score=2) == {"Participant 12": score}


ZONES = ["Pacific/Pago_Pago", "America/New_York", "Asia/Kolkata", "Pacific/Kiritimati"]
GRADED = datetime.fromisoformat("2026-12-21T10:05:50Z")
MINUTE = timedelta(minutes=1)


def uploaded_time(course, cell, file_time):
    course.now = file_time.timestamp()
    assert "no score" not in grade_with(course, "", cell)
    return course.upload()["Participant 12"]


def as_moodle_writes(time, zone):
    return f"{time.astimezone(ZoneInfo(zone)):%A, %d %B %Y, %I:%M %p}"


@pytest.mark.parametrize("teacher", ZONES)
@pytest.mark.parametrize("age", [MINUTE, timedelta(days=9)])
def test_moodle_takes_a_regrade_and_keeps_a_later_change_in_any_zones(course, teacher, age):
    cell = uploaded_time(course, as_moodle_writes(GRADED, teacher), GRADED + age)
    for site in map(ZoneInfo, ZONES):
        assert not moodle_skips(cell, GRADED, site)
        assert moodle_skips(cell, GRADED + age + 2 * MINUTE, site)
        assert moodle_skips(cell, GRADED + timedelta(hours=26) + MINUTE, site)  # even if the file is a late copy


@pytest.mark.parametrize("graded", [GRADED, datetime.fromisoformat("2026-11-01T06:30:50Z")])  # 1:30 for the second time
def test_zone_of_the_worksheet_makes_the_files_time_irrelevant(course, graded):
    course.write("policy.toml", f'{POLICY}worksheet_zone = "America/New_York"')
    cell = uploaded_time(course, as_moodle_writes(graded, "America/New_York"), GRADED + timedelta(days=9))
    assert not moodle_skips(cell, graded, ZoneInfo("Asia/Kolkata"))
    assert moodle_skips(cell, graded + MINUTE, ZoneInfo("America/Los_Angeles"))


@pytest.mark.parametrize(
    ("cell", "uploaded"), [("maanantai, 21. joulukuuta 2026, 10:05", "2026-12-21T10:05:50+00:00"), ("-", "-")]
)
def test_time_in_an_unknown_language_becomes_the_files_time(course, cell, uploaded):
    assert uploaded_time(course, cell, GRADED) == uploaded
