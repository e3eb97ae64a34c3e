"""Dates and times in the cells of a class list."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta, timezone

from labgrade.base.spelling import letters

DATE = re.compile(
    r"(\d+)([-./])(\d+)\2(\d+)"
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

        `default` is the time of day for a date alone. Raises ValueError, also if in doubt.
        """
        if found := DATE.fullmatch(text):
            first, second, third = (int(found[number]) for number in (1, 3, 4))
            hour, minute = _time_of_day(found) if found["hour"] else default
            month_first = self._month_first if found[2] == "/" else False
            with contextlib.suppress(ValueError, OverflowError):
                if first > 31:
                    return datetime(first, second, third, hour, minute, tzinfo=_zone(found))
                if month_first is not None and third > 99:
                    day, month = (second, first) if month_first else (first, second)
                    return datetime(third, month, day, hour, minute, tzinfo=_zone(found))
        raise ValueError(f"write the date {text!r} like 2026-12-31 23:59")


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


def is_after(time: datetime, deadline: datetime) -> bool:
    """Whether a time is late. A deadline includes its whole minute: 23:59:20 is on time for 23:59.

    If only one of the two has a zone, it applies to both.
    """
    time = time.replace(second=0, microsecond=0)
    if not (time.tzinfo and deadline.tzinfo):
        return time.replace(tzinfo=None) > deadline.replace(tzinfo=None)
    return time > deadline


def is_late_by(delay: str) -> bool:
    """Whether a delay in the form H:M:S is late. Seconds do not count, as in `is_after`."""
    hours_and_minutes = "".join(delay.split(":")[:2])
    return bool(re.search("[1-9]", hours_and_minutes))


def misses(moment: datetime, deadlines: Sequence[datetime]) -> bool | None:
    """Whether a time with a zone is after all deadlines; None if that depends on a zone that a deadline lacks."""
    answers = {
        all(is_after(moment, deadline.replace(tzinfo=deadline.tzinfo or zone)) for deadline in deadlines)
        for zone in (FIRST_ZONE, LAST_ZONE)
    }
    return answers.pop() if len(answers) == 1 else None
