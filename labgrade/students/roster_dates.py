"""Dates and times in the cells of a class list."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable
from datetime import datetime

DATE = re.compile(r"(\d+)([-./])(\d+)\2(\d+)(?:[ T,]+(\d+):(\d\d)(?::\d\d)?(?: ?([AP])M)?(?: GMT[-+:\d]*)?)?", re.I)
END_OF_DAY = (23, 59)


class Dates:
    """Reads the dates of one table. All its `cells` together tell whether 01/02/2026 is in January or February."""

    def __init__(self, cells: Iterable[str]) -> None:
        dates = [(int(date[1]), int(date[3])) for date in map(DATE.fullmatch, cells) if date and date[2] == "/"]
        orders = {second > 12 for first, second in dates if max(first, second) > 12 and first < 32}
        self._month_first = orders.pop() if len(orders) == 1 else None

    def read(self, text: str, default: tuple[int, int] = (0, 0)) -> datetime:
        """The time in a cell. `default` is the time of day for a date alone. Raises ValueError, also if in doubt."""
        if found := DATE.fullmatch(text):
            first, second, third = (int(found[number]) for number in (1, 3, 4))
            hour, minute = (int(found[5]), int(found[6])) if found[5] else default
            hour = hour % 12 + 12 * (found[7] in "Pp") if found[7] else hour
            month_first = self._month_first if found[2] == "/" else False
            with contextlib.suppress(ValueError, OverflowError):
                if first > 31:
                    return datetime(first, second, third, hour, minute)
                if month_first is not None and third > 99:
                    day, month = (second, first) if month_first else (first, second)
                    return datetime(third, month, day, hour, minute)
        raise ValueError(f"write the date {text!r} like 2026-12-31 23:59")
