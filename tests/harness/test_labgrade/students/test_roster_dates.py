"""Dates in the cells of a class list, and their comparison with deadlines."""

from datetime import datetime

import pytest

from labgrade.students.roster_dates import END_OF_DAY, Dates, delay_in_any_zone, means_no_date, minutes_late, read_delay

at = datetime.fromisoformat


@pytest.mark.parametrize(
    ("cell", "time"),
    [
        ("2026-12-01", "2026-12-01T23:59:00"),
        ("2026/12/01 00:00:59", "2026-12-01T00:00:00"),
        ("31.12.2026 14:05", "2026-12-31T14:05:00"),
        ("1.2.2026, 12:05 AM", "2026-02-01T00:05:00"),
        ("1.2.2026, 11:05 am", "2026-02-01T11:05:00"),
        ("1.2.2026, 12:05 PM", "2026-02-01T12:05:00"),
        ("1.2.2026, 1:05pm", "2026-02-01T13:05:00"),
        ("2026-12-01T10:00Z", "2026-12-01T10:00:00+00:00"),
        ("2026-12-01 10:00 +0530", "2026-12-01T10:00:00+05:30"),
        ("1.12.2026 10:00 GMT-3", "2026-12-01T10:00:00-03:00"),
    ],
)
def test_cell_is_read_with_its_time_of_day_and_its_zone(cell, time):
    assert Dates([cell]).read(cell, END_OF_DAY).isoformat() == time


@pytest.mark.parametrize("cell", ["Friday", "1.2.26", "1.2.99", "2026-13-01", "2026-12-01 24:00", "1.2.99999999999999"])
def test_cell_that_is_no_certain_date_is_refused(cell):
    with pytest.raises(ValueError, match="not a date|four digits|no such day"):
        Dates([cell]).read(cell)


@pytest.mark.parametrize(
    ("others", "month"),
    [
        (["12/13/2026", "no date"], 1),
        (["13/12/2026"], 2),
        (["31/12/2026"], 2),
        (["12/13/2026", "2026/01/02", "32/01/02", "13.12.2026"], 1),
        (["12/12/2026"], None),
        (["12/13/2026", "13/12/2026"], None),
    ],
)
def test_other_dates_with_slashes_tell_whether_the_month_comes_first(others, month):
    dates = Dates(["01/02/2026", *others])
    assert dates.read("01.02.2026").month == 2
    if month:
        assert dates.read("01/02/2026").month == month
    else:
        with pytest.raises(ValueError, match="day or the month"):
            dates.read("01/02/2026")


@pytest.mark.parametrize(("cell", "is_empty"), [("", True), ("--", True), ("N/A", True), ("?", False), ("yes", False)])
def test_dash_or_word_may_mean_that_there_is_no_date(cell, is_empty):
    assert means_no_date(cell) is is_empty


@pytest.mark.parametrize(
    ("time", "deadline", "is_late"),
    [
        ("10:00:59.9", "10:00", False),
        ("10:01", "10:00", True),
        ("10:00-05:00", "10:00", False),
        ("10:01+05:00", "10:00", True),
        ("10:00", "10:00+05:00", False),
        ("10:01", "10:00-05:00", True),
        ("15:00:59Z", "10:00-05:00", False),
        ("05:01Z", "10:00+05:00", True),
    ],
)
def test_deadline_includes_its_minute_and_a_single_zone_applies_to_both_times(time, deadline, is_late):
    assert minutes_late(at(f"2026-12-01T{time}"), [at(f"2026-12-01T{deadline}")]) == int(is_late)


@pytest.mark.parametrize(("delay", "is_late"), [("00:00:59", False), ("00:01:00", True), ("100:00:00", True)])
def test_delay_counts_from_its_first_minute(delay, is_late):
    assert read_delay(delay).is_late is is_late


@pytest.mark.parametrize(
    ("time", "deadlines", "is_late"),
    [
        ("01T22:00Z", ["02T12:00"], False),
        ("01T22:01Z", ["02T12:00"], None),
        ("03T00:00Z", ["02T12:00"], None),
        ("03T00:01Z", ["02T12:00"], True),
        ("02T12:01Z", ["02T12:00Z"], True),
        ("02T12:01Z", ["02T12:00Z", "09T12:00"], False),
    ],
)
def test_deadline_without_a_zone_decides_only_if_all_zones_agree(time, deadlines, is_late):
    delay = delay_in_any_zone(at(f"2026-12-{time}"), [at(f"2026-12-{deadline}") for deadline in deadlines])
    assert delay.is_late is is_late
