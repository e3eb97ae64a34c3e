"""Turn the modification times by which earlier releases ordered their inputs into the dates of commands."""

import stat
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.results.attempts import SESSION
from labgrade.store.class_lists import KeptList
from labgrade.submissions.file_stamps import walk
from labgrade.submissions.submission import Submission


def date_of(paths: Iterable[Path]) -> float:
    """The time of the newest file, in seconds since 1970. A time in the future, or a pipe, counts as now."""
    now = time.time()
    times = [status.st_mtime for _, status in walk(paths) if stat.S_ISREG(status.st_mode)]
    return min(now, max(times, default=now))


def as_downloads(versions: Sequence[Submission], lists: Sequence[KeptList]) -> list[Submission]:
    """Give the files of one download one date, which is that of the list that describes them.

    The versions of each submission keep their order. Gradescope's exports already have one date each.
    """
    versions = sorted(versions, key=lambda s: s.date)
    downloads = []  # for each version: its folder, and how often its path has been overwritten
    dates: defaultdict[tuple[Path, int], float] = defaultdict(float)
    overwritten: Counter[Path] = Counter()
    for s in versions:
        download = s.path.parent, overwritten[s.path]
        overwritten[s.path] += 1
        downloads.append(download)
        if not s.receipt:
            dates[download] = max(dates[download], s.date)

    with_lists: dict[float, float] = {}
    for list_date in sorted(kept.date.timestamp() for kept in lists if not kept.is_groups):
        candidates = [date for date in dates.values() if date <= list_date + SESSION]
        if candidates:
            with_lists.setdefault(min(candidates, key=lambda date: abs(date - list_date)), list_date)

    placed = []
    last_dates: defaultdict[str, float] = defaultdict(float)
    for s, download in zip(versions, downloads, strict=True):
        date = s.date if s.receipt else with_lists.get(dates[download], dates[download])
        last_dates[s.name] = max(last_dates[s.name], date)
        placed.append(replace(s, date=last_dates[s.name]))
    return placed
