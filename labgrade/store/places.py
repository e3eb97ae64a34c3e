"""The order of a grades folder's inputs and uploads, and the IDs by which the staff names them.

Each one has the date of the command that has added it. No file's modification time is read, so copying, packing or
cloning a course changes nothing.
"""

import functools
import hashlib
import time
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

TICK = timedelta(microseconds=1)
ID_DIGITS = 8


def now() -> float:
    return time.time()


def date_after(dates: Iterable[datetime]) -> datetime:
    """Return the present, or a later date if a colleague's clock was ahead of this one."""
    return max([datetime.fromtimestamp(now(), UTC), *(date + TICK for date in dates)])


def id_of(kind: str, seconds: float) -> str:
    """Return the ID of the input or upload with this date. A command adds at most one of each kind."""
    return hashlib.sha256(f"{kind} {seconds:.6f}".encode()).hexdigest()[:ID_DIGITS]


@functools.cache
def download_id(seconds: float) -> str:
    """Return the ID of the download with this `Submission.date`."""
    return id_of("download", seconds)
