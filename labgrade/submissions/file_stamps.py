"""Learn from the times of files whether they are unchanged, without reading or unpacking them."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from labgrade.submissions.safe_copy import is_ignored


def stamp_of(paths: Iterable[Path]) -> str:
    """A hash of the names, sizes and times of some files, and of all files in these folders.

    An equal stamp means equal contents, because `unzip` and `cp -p` cannot set the time of a file's last change of
    status. Another stamp means nothing: the files may only have been copied.
    """
    stamp = hashlib.sha256()
    for name, status in _walk(paths):
        stamp.update(os.fsencode(f"{name} {status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}\0"))
    return stamp.hexdigest()


def have_original_times(paths: Iterable[Path]) -> bool:
    """Whether each file's time was set after it was written, as by `unzip`. An editor and `cp` leave today's time."""
    files = (status for _, status in _walk(paths) if stat.S_ISREG(status.st_mode))
    return all(abs(status.st_ctime - status.st_mtime) > 2 for status in files)  # a zip rounds times to 2 s


def _walk(paths: Iterable[Path]) -> Iterator[tuple[str, os.stat_result]]:
    names = list(map(os.fspath, paths))
    for name in names:  # the list grows meanwhile
        with contextlib.suppress(OSError):  # examining the submission reports it
            status = os.lstat(name)
            yield name, status
            if stat.S_ISDIR(status.st_mode):
                names += [f"{name}/{entry}" for entry in sorted(os.listdir(name)) if not is_ignored(entry)]
