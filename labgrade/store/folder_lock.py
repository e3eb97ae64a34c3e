"""The lock of a grades folder. A command that changes the folder takes it before it reads anything.

The lock's file also tells whether the pages are behind. It has a line from a command's first change until a command has
written all results, and then a digest of the inputs from which they were computed.
"""

import contextlib
import fcntl
from collections.abc import Iterator
from pathlib import Path

from labgrade.base.errors import GradingError

LOCK = "lock"
BEHIND = "A command has changed this folder, and has not written the results yet.\n"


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
        (out / LOCK).write_text(BEHIND)


def mark_results_written(out: Path, digest: str) -> None:
    (out / LOCK).write_text(digest)


def are_results_behind(out: Path) -> bool:
    return _text_of_lock(out) == BEHIND


def are_results_from(out: Path, digest: str) -> bool:
    return _text_of_lock(out) == digest


def _text_of_lock(out: Path) -> str:
    return (out / LOCK).read_text(errors="replace") if (out / LOCK).is_file() else ""
