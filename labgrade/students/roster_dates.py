"""Dates and times in the cells of a class list."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from typing import NamedTuple

from labgrade.base.delay import HOUR, ON_TIME, UNKNOWN_DELAY, Delay
from labgrade.base.spelling import letters

DATE = re.compile(
    r"(?P<first>\d+)(?P<separator>[-./])(?P<second>\d+)(?P=separator)(?P<third>\d+)"
    r"(?:[ T,]+(?P<hour>\d+):(?P<minute>\d\d)(?::\d\d(?:\.\d+)?)?(?: ?(?P<meridiem>[AP])M)?"
    r"(?P<zone> ?(?:GMT|UTC|Z|(?=[-+]))(?:(?P<sign>[-+])(?P<hours>\d\d?):?(?P<minutes>\d\d)?)?)?)?",
    re.IGNORECASE,
)
FIRST_ZONE, LAST_ZONE = timezone(timedelta(hours=14)), timezone(timedelta(hours=-12))  # in which a day begins
END_OF_DAY = (23, 59)
NO_DATE = re.compile(
    "na|nan|nat|null|nil|none|no?|false|never|missing|noextension|nosubmission|notsubmitted|notapplicable|"
    "nein|keine?|falsch|fehlt|nichtabgegeben|non|aucune?|faux|ninguna|nao|nenhuma|nessuna|falso|nee|geen|nej|ingen|なし"
)
"""The words for "there is no such date", in the form of `letters`."""


class Dates:
    """Reads the dates of one table. All its `cells` together tell whether 01/02/2026 is in January or February."""

    def __init__(self, cells: Iterable[str]) -> None:
        dates = [(int(date[1]), int(date[3])) for date in map(DATE.fullmatch, cells) if date and date[2] == "/"]
        orders = {second > 12 for first, second in dates if max(first, second) > 12 and first < 32}
        self._month_first = orders.pop() if len(orders) == 1 else None

    def read(self, text: str, default: tuple[int, int] = (0, 0)) -> datetime:
        """The time in a cell, without its seconds, and with its zone if it has one.

        `default` is the time of day for a date alone. Raises ValueError with the reason, also if in doubt.
        """
        found = DATE.fullmatch(text)
        if not found:
            raise ValueError("it is not a date in digits")
        year, month, day = self._year_month_day(found)
        hour, minute = _time_of_day(found) if found["hour"] else default
        try:
            return datetime(year, month, day, hour, minute, tzinfo=_zone(found))
        except (ValueError, OverflowError):
            raise ValueError("there is no such day, time or zone") from None

    def _year_month_day(self, date: re.Match[str]) -> tuple[int, int, int]:
        first, second, third = (int(date[name]) for name in ("first", "second", "third"))
        if first > 31:
            return first, second, third
        if third <= 99:
            raise ValueError("its year needs four digits")
        month_first = self._month_first if date["separator"] == "/" else False
        if month_first is None:
            raise ValueError("the list does not show whether the day or the month comes first")
        return (third, first, second) if month_first else (third, second, first)


class Submitted(NamedTuple):
    """The time of a submission. The two bounds differ for a date without its time of day."""

    earliest: datetime
    latest: datetime

    def delay_after(self, deadlines: Sequence[datetime]) -> Delay:
        if self.earliest.tzinfo == UTC:  # as a server writes it, so the deadline may be in any zone
            return delay_in_any_zone(self.earliest, deadlines)
        least = minutes_late(self.earliest, deadlines)
        return Delay(least, minutes_late(self.latest, deadlines)) if least else ON_TIME


def in_zone(time: datetime, zone: tzinfo | None) -> datetime:
    """Give a time the zone, unless it has one."""
    return time.replace(tzinfo=time.tzinfo or zone)


def means_no_date(cell: str) -> bool:
    """Whether a cell is empty, a dash, "none" or the like. A tick or a question mark says something else."""
    return not cell.strip("-\u2013\u2014./_ ") or bool(NO_DATE.fullmatch(letters(cell)))


def _time_of_day(date: re.Match[str]) -> tuple[int, int]:
    hour = int(date["hour"])
    if date["meridiem"]:
        hour %= 12  # 12:05 AM is 00:05
        if date["meridiem"].upper() == "P":
            hour += 12
    return hour, int(date["minute"])


def _zone(date: re.Match[str]) -> timezone | None:
    if not date["zone"]:
        return None
    offset = timedelta(hours=int(date["hours"] or 0), minutes=int(date["minutes"] or 0))
    return timezone(-offset if date["sign"] == "-" else offset)


def minutes_late(time: datetime, deadlines: Sequence[datetime]) -> int:
    """Return the minutes since the latest deadline, which includes its whole minute: 23:59:20 is on time for 23:59.

    If only one of two times has a zone, it applies to both.
    """
    time = time.replace(second=0, microsecond=0)
    delays = []
    for deadline in deadlines:
        if time.tzinfo and deadline.tzinfo:
            delays.append(time - deadline)
        else:
            delays.append(time.replace(tzinfo=None) - deadline.replace(tzinfo=None))
    return max(0, math.ceil(min(delays) / timedelta(minutes=1)))


def delay_in_any_zone(moment: datetime, deadlines: Sequence[datetime]) -> Delay:
    """Return the delay of a time with a zone. A deadline without one may be in any zone."""
    least, most = (
        minutes_late(moment, [in_zone(deadline, zone) for deadline in deadlines]) for zone in (LAST_ZONE, FIRST_ZONE)
    )
    return Delay(least, most)


def read_delay(cell: str) -> Delay:
    """Read a delay in the form H:M:S, whose seconds do not count. A spreadsheet may have changed that form."""
    if found := re.fullmatch(r"(\d{1,6}):(\d\d):\d\d", cell):
        return Delay.exactly(int(found[1]) * HOUR + int(found[2]))
    hours_and_minutes = "".join(cell.split(":")[:2])
    return UNKNOWN_DELAY if re.search("[1-9]", hours_and_minutes) else ON_TIME
