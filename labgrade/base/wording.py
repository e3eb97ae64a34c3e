"""Names, paths and lists as messages for the staff show them."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from labrun import sanitize

NAMED = 10  # files that a message names; the others are only counted


def shown(text: str) -> str:
    """A file name for a message, in one line of at most 100 characters."""
    return sanitize.shown(text, 100).replace("\n", "\\n")


def shown_path(path: Path) -> str:
    """A path of the user's own for a message: relative, if it lies in the current folder."""
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)


def listed(names: Sequence[str]) -> str:
    """List names in a message: the first ones, and the number of the others."""
    more = len(names) - NAMED
    return ", ".join(map(shown, names[:NAMED])) + (f" and {more} more" if more > 0 else "")
