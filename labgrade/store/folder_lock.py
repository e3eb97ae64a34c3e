"""The lock of a grades folder. A command that changes the folder takes it before it reads anything.

The lock's file also tells whether the pages and uploads are behind: it has a line from a command's first change until
a command has written all results.
"""

from __future__ import annotations

import contextlib
import fcntl
from collections.abc import Iterator
from pathlib import Path

from labgrade.base.errors import GradingError

LOCK = "lock"


@contextlib.contextmanager
def holding_lock(out: Path) -> Iterator[None]:
    """Lock a folder. The lock ends with this process, however it ends. Raises GradingError and OSError."""
    with (out / LOCK).open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise GradingError(
                f"another command is running in {out}: wait for it to finish, or use a different --out"
            ) from None
        yield


def is_locked(out: Path) -> bool:
    try:
        with contextlib.suppress(FileNotFoundError), (out / LOCK).open() as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False


def mark_results_behind(out: Path) -> None:
    if not are_results_behind(out):  # writing it again would empty the file for a moment
        (out / LOCK).write_text("A command has changed this folder, and has not written the results yet.\n")


def mark_results_written(out: Path) -> None:
    (out / LOCK).write_text("")


def are_results_behind(out: Path) -> bool:
    return (out / LOCK).is_file() and (out / LOCK).stat().st_size > 0
