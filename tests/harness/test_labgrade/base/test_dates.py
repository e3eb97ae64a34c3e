"""The dates in the policy and in a class list."""

import sys
import zoneinfo

import pytest

from labgrade.base.dates import AmbiguousDateError, Dates, read_due, write_date

pytestmark = pytest.mark.quick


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
    for module in ("tzdata", "tzdata.zoneinfo.Asia"):
        monkeypatch.setitem(sys.modules, module, None)
    zoneinfo.ZoneInfo.clear_cache(only_keys=["Asia/Seoul"])
    zoneinfo.reset_tzpath([])
    try:
        assert Dates().read("2026-12-04 23:59 +09:00").tzinfo
        with pytest.raises(ValueError, match="pip install tzdata"):
            Dates().read("2026-12-04 23:59 Asia/Seoul")
    finally:
        zoneinfo.reset_tzpath()


@pytest.mark.parametrize("cell", ["12/7/2026", "12/7/26", "07.12.26", "26/12/07", "12/14/25", "31.12.26"])
def test_date_with_several_readings_is_refused(cell):
    with pytest.raises(AmbiguousDateError, match="four digits|day or the month"):
        Dates([cell]).read(cell)


def test_date_with_a_short_year_offers_each_reading():
    with pytest.raises(AmbiguousDateError) as refusal:
        Dates().read("12/7/26")
    assert list(map(str, refusal.value.days)) == ["2012-07-26", "2026-07-12", "2026-12-07"]


@pytest.mark.parametrize(
    ("cell", "time"),
    [
        ("7 Dec 2026 23:59", "2026-12-07T23:59:00"),
        ("7 Dec 2026", "2026-12-07T23:59:00"),
        ("7-Dec-2026 10:00", "2026-12-07T10:00:00"),
        ("7th December 2026, 10:00", "2026-12-07T10:00:00"),
        ("Dec 7, 2026 at 11:59pm", "2026-12-07T23:59:00"),
        ("Monday, December 7, 2026 12:05 AM", "2026-12-07T00:05:00"),
        ("7. Dezember 2026 um 10:00", "2026-12-07T10:00:00"),
        ("7 de marzo de 2026", "2026-03-07T23:59:00"),
        ("3 mars 2026 10:00", "2026-03-03T10:00:00"),
        ("2026年12月7日 10:00", "2026-12-07T10:00:00"),
        ("7 Dec 2026 23:59 GMT+1", "2026-12-07T23:59:00+01:00"),
        ("7 Dec 2026 23:59 America/New_York", "2026-12-07T23:59:00-05:00"),
    ],
)
def test_date_in_words_is_read(cell, time):
    assert Dates([cell]).read(cell).isoformat() == read_due(cell).isoformat() == time


@pytest.mark.parametrize(
    "cell",
    [
        *("7 Dec", "Dec 2026", "7 Dec 26", "7 Dec 2359", "31 Feb 2026", "7 12 2026", "Monday 7 12 2026", "tomorrow"),
        *("Monday 2026", "Monday Dec 2026", "in 3 days 2026", "week 7 2026", "7 or 8 Dec 2026", "until 12/7/2026"),
        *("7 Dec 2026 23:59 EST", "7 Dec 2026 + 2 days", "7 Dec 2026 noon", "10:00 7 Dec 2026", "10am 7 Dec 2026"),
        *("noon 7 Dec 2026", "Monday 7 2026", "7 2026", "7/2026"),
    ],
)
def test_words_that_are_no_certain_date_are_refused(cell):
    with pytest.raises(ValueError, match="not a date|no time of day"):
        Dates([cell]).read(cell)
