"""The dates in the policy and in a class list."""

import sys
import zoneinfo
from datetime import datetime

import pytest

from labgrade.base.dates import Dates, write_date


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
        ("2026-10-30 23:59 America/New_York", "2026-10-30T23:59:00-04:00"),
        ("11/22/2026 11:59 PM America/New_York", "2026-11-22T23:59:00-05:00"),
        ("2026-12-01 America/Argentina/Buenos_Aires", "2026-12-01T23:59:00-03:00"),
        ("2026-12-04 -05:00", "2026-12-04T23:59:00-05:00"),
        ("12/14/2026 11:59 p.m.", "2026-12-14T23:59:00"),
        ("12/12/2026", "2026-12-12T23:59:00"),
        ("12-14-2026 23:59 PM", "2026-12-14T23:59:00"),
        ("14-12-2026", "2026-12-14T23:59:00"),
    ],
)
def test_cell_is_read_with_its_time_of_day_and_its_zone(cell, time):
    assert Dates([cell]).read(cell).isoformat() == time
    assert Dates().read(write_date(Dates([cell]).read(cell))).isoformat() == time


@pytest.mark.parametrize(
    "cell", ["Friday", "1.2.26", "1.2.99", "2026-13-01", "2026-12-01 24:00", "12/14/2026 +2", "1.2.99999999999999"]
)
def test_cell_that_is_no_certain_date_is_refused(cell):
    with pytest.raises(ValueError, match="not a date|four digits|no such|no time of day"):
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


@pytest.mark.parametrize(
    ("zone", "reason"),
    [
        ("America/Gotham", "no time zone America/Gotham"),
        ("America/Argentina", "no time zone"),
        ("EST", "'EST' is no time of day, and no time zone"),
        ("America/New York", "'York' is no time"),
        ("-05:00 Europe/Oslo", "no time zone"),
        ("+25:00", "no such offset"),
    ],
)
def test_unknown_zone_is_refused(zone, reason):
    with pytest.raises(ValueError, match=reason):
        Dates().read(f"2026-12-04 23:59 {zone}")


@pytest.mark.parametrize("time", ["13:00 AM", "0:30 PM", "25:00 PM", "23:59:99", "23:59 +05:99"])
def test_impossible_time_is_refused(time):
    with pytest.raises(ValueError, match="no such (time of day|offset)"):
        Dates().read(f"2026-12-04 {time}")


@pytest.mark.parametrize(
    ("cell", "other", "month"),
    [("01-02-2026", "12-13-2026", 1), ("01-02-2026", "13-12-2026", 2), ("01.02.2026", "12.13.2026", 1)],
)
def test_only_dates_with_the_same_separator_tell_the_order(cell, other, month):
    assert Dates([cell, other]).read(cell).month == month
    with pytest.raises(ValueError, match="day or the month"):
        Dates(["01-02-2026", other.replace("-", "/")]).read("01-02-2026")


def test_machine_without_a_database_of_zones_reads_offsets_and_gets_advice(monkeypatch):
    monkeypatch.setitem(sys.modules, "tzdata", None)
    zoneinfo.reset_tzpath([])
    try:
        assert Dates().read("2026-12-04 23:59 +09:00").tzinfo
        with pytest.raises(ValueError, match="pip install tzdata"):
            Dates().read("2026-12-04 23:59 Asia/Seoul")
    finally:
        zoneinfo.reset_tzpath()


@pytest.mark.parametrize(
    ("due", "cell", "as_deadline", "as_submitted"),
    [
        ("2026-12-04", "12/7/2026", "2026-12-07", "2026-12-07"),
        ("2026-12-04", "12/7/26", "2026-12-07", "2026-12-07"),
        ("2026-12-04", "7/12/26", "2026-12-07", "2026-12-07"),
        ("2026-12-04", "07.12.26", "2026-12-07", "2026-12-07"),
        ("2026-12-04", "26/12/07", "2026-12-07", "2026-12-07"),
        ("2026-12-04", "12/4/26", "2026-12-04", "2026-12-04"),
        ("2026-12-04", "12/3/26", None, "2026-12-03"),
        ("2026-12-04", "1/2/27", None, None),  # both are soon
        ("2026-12-04", "6/7/2027", None, None),  # neither is
        ("2026-12-04", "12/14/25", None, None),
        ("2026-03-05", "3/4/26", "2026-04-03", None),  # a punctual submission must not become a month late
    ],
)
def test_deadline_chooses_the_only_reading_near_it(due, cell, as_deadline, as_submitted):
    dates = Dates([cell], datetime.fromisoformat(due))
    for may_be_early, day in ((False, as_deadline), (True, as_submitted)):
        if day:
            assert dates.read(cell, may_be_early=may_be_early).date().isoformat() == day
        else:
            with pytest.raises(ValueError, match="four digits|day or the month"):
                dates.read(cell, may_be_early=may_be_early)


def test_order_of_the_other_dates_comes_before_the_deadline():
    dates = Dates(["12/7/2026", "20/7/2026"], datetime(2026, 12, 4))
    assert dates.read("12/7/2026").month == 7
