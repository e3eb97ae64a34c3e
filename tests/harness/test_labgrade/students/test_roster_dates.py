"""The comparison of the times in a class list with deadlines."""

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from labgrade.students.roster_dates import delay_in_any_zone, means_no_date, minutes_late, read_delay

pytestmark = pytest.mark.quick

at = datetime.fromisoformat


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


@pytest.mark.parametrize(
    ("time", "deadline", "minutes"),
    [
        ("2026-11-01 12:00", "2026-10-31 12:00", 25 * 60),
        ("2026-03-08 12:00", "2026-03-07 12:00", 23 * 60),
        ("2026-11-01 06:30Z", "2026-11-01 01:30", 0),  # the second 01:30 of that night
        ("2026-11-01 06:31Z", "2026-11-01 01:30", 1),
        ("2026-11-01 01:30", "2026-11-01 00:30", 60),  # the first one
    ],
)
def test_delay_across_a_change_of_the_clocks_is_the_time_that_has_passed(time, deadline, minutes):
    assert minutes_late(at(time), [at(deadline).replace(tzinfo=ZoneInfo("America/New_York"))]) == minutes
