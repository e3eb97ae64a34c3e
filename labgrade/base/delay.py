"""How late a submission is, and the share of its points that this costs."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from zoneinfo import ZoneInfo

from labgrade.base.dates import both_instants
from labrpc.harness.wording import counted, joined

HOUR = 60  # minutes
DAY = 24 * HOUR

LatePenalty = float | list[float]
"""One share for any delay, or a share for each started day. The last one also applies to all further days."""


@dataclass(frozen=True, slots=True)
class Delay:
    """The whole minutes by which a submission has missed its deadline; 0 if it is on time.

    A delay has two bounds, because a platform may round it, and a date may lack its zone or its time of day.
    """

    least: int
    most: int | None  # None if nothing limits it

    @classmethod
    def exactly(cls, minutes: int) -> Delay:
        return cls(minutes, minutes)

    @property
    def is_late(self) -> bool | None:
        """None if the bounds allow both answers."""
        if self.least > 0:
            return True
        return False if self.most == 0 else None

    @property
    def hours(self) -> float | None:
        """The lower bound in hours, or None if the delay may be an hour longer."""
        if self.most is None or self.most - self.least >= HOUR:
            return None
        return math.ceil(100 * self.least / HOUR) / 100  # so that an extension by these hours is long enough

    def exceeds(self, other: Delay) -> bool:
        """Whether this delay is certainly longer than another one."""
        return other.most is not None and self.least > other.most

    def overlaps(self, other: Delay) -> bool:
        """Whether both may describe the same delay."""
        return not (self.exceeds(other) or other.exceeds(self))

    def or_shorter(self, other: Delay) -> Delay:
        """Return the shorter one of two delays."""
        limits = [delay.most for delay in (self, other) if delay.most is not None]
        return Delay(min(self.least, other.least), min(limits, default=None))

    def least_cost(self, penalty: LatePenalty) -> float:
        """Return the share of its points that the submission certainly loses."""
        return _cost(self.least, penalty)

    def has_known_cost(self, penalty: LatePenalty) -> bool:
        return _cost(self.least, penalty) == _cost(self.most, penalty)


ON_TIME = Delay.exactly(0)
UNKNOWN_DELAY = Delay(1, None)  # of a submission that is only known to be late


def _cost(minutes: int | None, penalty: LatePenalty) -> float:
    shares = penalty if isinstance(penalty, list) else [penalty]
    if minutes is None:
        return shares[-1]
    started_days = min(math.ceil(minutes / DAY), len(shares))
    return shares[started_days - 1] if started_days else 0.0


def describe_penalty(penalty: LatePenalty) -> str:
    """Return the sentence for students, without its full stop."""
    *first_days, last = penalty if isinstance(penalty, list) else [penalty]
    if not first_days:
        return f"A late submission loses {100 * last:g}% of its points"
    steps = [f"{100 * share:g}% up to {24 * day} hours" for day, share in enumerate(first_days, 1)]
    return (
        "A late submission loses a share of its points that depends on the time since your deadline: "
        f"{', '.join(steps)}, and {100 * last:g}% after that"
    )


def describe_hours(hours: float | None) -> str:
    """Describe a late submission by its `Delay.hours`: "1 day and 20 minutes late", or only "late"."""
    if not hours:
        return "late"
    minutes = math.floor(round(hours * HOUR, 2))  # the hours were rounded up by less than a minute
    amounts = {"day": minutes // DAY, "hour": minutes % DAY // HOUR, "minute": minutes % HOUR}
    return f"{joined([counted(amount, unit) for unit, amount in amounts.items() if amount])} late"


def describe_deadline(deadlines: Sequence[datetime]) -> str:
    """Describe the latest of some deadlines: "Friday, 4 December 2026, 23:59 UTC-05:00". Without any, return ""."""
    if not deadlines:
        return ""
    zone = next((time.tzinfo for time in deadlines if time.tzinfo), None)
    latest = max(time.replace(tzinfo=time.tzinfo or zone) for time in deadlines)
    _, with_offset = both_instants(latest)
    text = f"{latest:%A}, {latest.day} {with_offset:%B %Y, %H:%M %Z}".strip()
    return f"{text} ({latest.tzinfo.key})" if isinstance(latest.tzinfo, ZoneInfo) else text
