"""The delays that follow from the cells of a class list. labgrade.base.dates reads the dates."""

import math
import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta, tzinfo
from typing import NamedTuple

from labgrade.base.dates import FIRST_ZONE, LAST_ZONE, both_instants
from labgrade.base.delay import HOUR, ON_TIME, UNKNOWN_DELAY, Delay
from labgrade.base.spelling import letters

NO_DATE = re.compile(
    "na|nan|nat|null|nil|none|no?|false|never|missing|noextension|nosubmission|notsubmitted|notapplicable|"
    "nein|keine?|falsch|fehlt|nichtabgegeben|non|aucune?|faux|ninguna|nao|nenhuma|nessuna|falso|nee|geen|nej|ingen|なし"
)
"""The words for "there is no such date", in the form of `letters`."""


class Submitted(NamedTuple):
    """The time of a submission. The two bounds differ for a date without its time of day."""

    earliest: datetime
    latest: datetime

    def delay_after(self, deadlines: Sequence[datetime]) -> Delay:
        if self.earliest.tzinfo == UTC:  # as a server writes it, so the deadline may be in any zone
            return delay_in_any_zone(self.earliest, deadlines)
        return Delay(minutes_late(self.earliest, deadlines), minutes_late(self.latest, deadlines))


def in_zone(time: datetime, zone: tzinfo | None) -> datetime:
    """Give a time the zone, unless it has one."""
    return time.replace(tzinfo=time.tzinfo or zone)


def means_no_date(cell: str) -> bool:
    """Whether a cell is empty, a dash, "none" or the like. A tick or a question mark says something else."""
    return not cell.strip("-\u2013\u2014./_ ") or bool(NO_DATE.fullmatch(letters(cell)))


def minutes_late(time: datetime, deadlines: Sequence[datetime]) -> int:
    """Return the minutes since the latest deadline, which includes its whole minute: 23:59:20 is on time for 23:59.

    If only one of two times has a zone, it applies to both.
    """
    return max(0, min(minutes_after(time, deadline) for deadline in deadlines))


def minutes_after(time: datetime, deadline: datetime) -> int:
    """Return the minutes from a deadline to a time, which are negative if the time comes first."""
    earliest_time, _ = both_instants(in_zone(time.replace(second=0, microsecond=0), deadline.tzinfo))
    _, latest_deadline = both_instants(in_zone(deadline, time.tzinfo))
    return math.ceil((earliest_time - latest_deadline) / timedelta(minutes=1))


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
