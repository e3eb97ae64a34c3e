"""Find the time zone of Moodle's worksheet, which shows local times and does not name their zone.

A late student's time and delay tell Moodle's deadline in local time. If the policy's deadline, `due`, is that deadline
in some zone, the worksheet has this zone. Otherwise the deadlines differ, and the zone of `due` applies. But courses
anywhere write UTC, so in its place comes a guess, about which the grader asks (labgrade.students.lateness).
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from typing import Literal, NamedTuple

from labgrade.base.delay import DAY, Delay
from labgrade.students.roster_dates import in_zone, minutes_after

ZONES = [
    timezone(timedelta(hours=hours))
    for hours in (*range(14, -13, -1), 13.75, 12.75, 10.5, 9.5, 8.75, 6.5, 5.75, 5.5, 4.5, 3.5, -2.5, -3.5, -9.5)
]
"""The offsets from UTC that are in use: the whole hours first, and each group from east to west."""


class LateRow(NamedTuple):
    """The local time of a submission, and Moodle's delay for it, which has an upper bound."""

    time: datetime
    delay: Delay

    def excess(self, zone: tzinfo | None, due: datetime) -> int:
        """Return the minutes by which the delay after `due` exceeds Moodle's, if the time is in `zone`."""
        minutes = minutes_after(in_zone(self.time, zone), due)
        return (minutes or 1) - self.delay.least  # for Moodle, the deadline's own minute is late

    @property
    def rounding(self) -> int:
        return (self.delay.most or 0) - self.delay.least

    def fitting_zone(self, due: datetime, preferred: tzinfo | None) -> tzinfo | None:
        """Return a zone in which `due` is Moodle's deadline, or None. A rounded delay may fit several zones."""
        for zone in (preferred, *ZONES):
            if 0 <= self.excess(zone, due) <= self.rounding:
                return zone
        return None


class WorksheetZone(NamedTuple):
    zone: tzinfo | None
    source: Literal["same deadline", "due", "guess"]


def find_zone(rows: Iterable[LateRow], due: datetime) -> WorksheetZone | None:
    """Choose the zone of a worksheet by its most exact late row. Return None if nobody is late."""
    # "1 minute" may be two different minutes. After a short delay, the clocks have not changed yet.
    row = min(rows, key=lambda row: (row.rounding, row.delay.least == 1, row.delay.least), default=None)
    if row is None:
        return None
    if zone := row.fitting_zone(due, preferred=due.tzinfo):
        return WorksheetZone(zone, "same deadline")

    def minutes_between_times_of_day(zone: tzinfo) -> int:
        minutes = row.excess(zone, due) % DAY
        return max(0, min(minutes - row.rounding, DAY - minutes))

    guess = min(ZONES, key=minutes_between_times_of_day)  # right for a postponement by whole days or a few minutes
    if due.tzinfo == UTC and guess != UTC:
        return WorksheetZone(guess, "guess")
    return WorksheetZone(due.tzinfo, "due")
