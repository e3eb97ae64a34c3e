"""Read a file of the course's, such as its policy, and refuse one that is far too large to be the right one."""

from __future__ import annotations

from pathlib import Path

from labgrade.base.errors import GradingError


def read_course_file(file: Path, what: str, max_megabytes: int) -> bytes:
    """Return the content of a file or pipe. `what` is its kind, such as "a policy". Raises OSError and GradingError."""
    max_bytes = max_megabytes * 2**20
    with file.open("rb") as opened:
        data = opened.read(max_bytes + 1)
    if len(data) > max_bytes:
        raise GradingError(f"{file} is too large for {what}, which may have {max_megabytes} MB: is it the right file?")
    return data
