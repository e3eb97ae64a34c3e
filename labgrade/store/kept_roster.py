"""The class list, the list of groups and the staff's `Meanings`, which a grades folder keeps for later commands."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import msgspec

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file
from labgrade.store.grades_folder import GROUPS, MEANINGS, ROSTER, own_file
from labgrade.store.kept_policy import kept_policy
from labgrade.students.matching import add_groups
from labgrade.students.meanings import NO_MEANINGS, Meanings
from labgrade.students.roster import Roster
from labgrade.students.roster_columns import title_key
from labrpc.harness.wording import listed


def load_roster(
    out: Path,
    roster_file: Path | None = None,
    groups_file: Path | None = None,
    explained: Meanings = NO_MEANINGS,
    grading: Grading | None = None,
) -> Roster | None:
    """Read the class list with its groups. The copies in `out` stand for files not given. Raises GradingError.

    `explained` adds to the meanings that `out` has, and `grading` replaces its policy.
    """
    meanings = _kept_meanings(out) | explained
    grading = grading or kept_policy(out)
    roster = _read(roster_file, own_file(out, ROSTER), meanings, grading.deadline if grading else None)
    groups = _read(groups_file, own_file(out, GROUPS), meanings)
    if not roster and (groups_file or explained != NO_MEANINGS):
        raise GradingError("--groups, --column and --status require a class list: add --roster")
    titles = [title for table in (roster, groups) if table for title in table.titles]
    if absent := explained.columns.keys() - set(map(title_key, titles)):
        raise GradingError(
            f"--column: there is no column titled {min(absent)!r}; the titles are {listed(titles, len(titles))}"
        )
    if roster:
        roster.paths += filter(None, (roster_file, groups_file))
    if roster and groups:
        add_groups(roster, groups)
    if roster and roster_file:
        roster.notes += _notes_on_lost_extensions(out, roster)
    return roster


def _notes_on_lost_extensions(out: Path, roster: Roster) -> list[str]:
    """Warn if a new class list lacks the column Extension, which the staff has added to the folder's last list."""
    if "extension" in roster.columns.values() or roster.is_gradescopes_table:
        return []
    try:
        last = _read(None, own_file(out, ROSTER), roster.meanings)
    except GradingError:  # the new list may replace a damaged one
        return []
    if last is None or "extension" not in last.columns.values():
        return []
    names = [student.label for student in last.students if student.has_extension]
    if not names:
        return []
    return [
        f"{roster.file} has no column Extension, but the last class list had extensions for {listed(names)}. "
        "Add the column again, or they will not apply to new files"
    ]


def is_kept(out: Path, roster: Roster) -> bool:
    """Whether an earlier command has passed the same class list."""
    file = own_file(out, ROSTER)
    return file.is_file() and file.read_bytes() == roster.data


def keep_roster(out: Path, roster: Roster) -> None:
    """Copy the class list and its groups into `out`. Raises OSError."""
    if roster.meanings != NO_MEANINGS:  # first, because the tables may be unreadable without them
        replace_file(own_file(out, MEANINGS), msgspec.json.encode(roster.meanings))
    if roster.groups_data:
        replace_file(own_file(out, GROUPS), roster.groups_data)
    replace_file(own_file(out, ROSTER), roster.data)


def _read(given: Path | None, kept: Path, meanings: Meanings, due: datetime | None = None) -> Roster | None:
    return Roster.read(given or kept, meanings, due) if given or kept.is_file() else None


def _kept_meanings(out: Path) -> Meanings:
    file = own_file(out, MEANINGS)
    try:
        return msgspec.json.decode(file.read_bytes(), type=Meanings) if file.is_file() else NO_MEANINGS
    except (OSError, msgspec.MsgspecError):
        raise GradingError(f"{file} is damaged: delete it, and pass --column and --status again") from None
