"""Notice that files are unchanged, without reading or unpacking them. This saves time, and changes no result."""

import contextlib
import hashlib
import os
import stat
from collections.abc import Iterable, Iterator
from pathlib import Path

from labgrade.submissions.safe_copy import is_ignored
from labrun.installation.version import RELEASE, running_python


def stamp_of(paths: Iterable[Path]) -> str:
    """A hash of the names, sizes and times of some files and of all files in these folders, and of this grader.

    With an equal stamp, examining the files has the same result, because `unzip` and `cp -p` cannot set the time of a
    file's last change of status. Another stamp means nothing: the files may only have been copied.
    """
    stamp = hashlib.sha256(f"{RELEASE} {running_python()}".encode())
    for name, status in walk(paths):
        stamp.update(os.fsencode(f"{name} {status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}\0"))
    return stamp.hexdigest()


def walk(paths: Iterable[Path]) -> Iterator[tuple[str, os.stat_result]]:
    names = list(map(os.fspath, paths))
    for name in names:  # the list grows meanwhile
        with contextlib.suppress(OSError):  # examining the submission reports it
            status = os.lstat(name)
            yield name, status
            if stat.S_ISDIR(status.st_mode):
                names += [f"{name}/{entry}" for entry in sorted(os.listdir(name)) if not is_ignored(entry)]
