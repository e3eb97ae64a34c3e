"""The class list and the list of groups, which a grades folder keeps for later commands."""

from __future__ import annotations

from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.scratch import replace_file
from labgrade.store.grades_folder import GROUPS, ROSTER, disk_errors, own_file
from labgrade.students.matching import add_groups
from labgrade.students.roster import Roster


def load_roster(out: Path, roster_file: Path | None = None, groups_file: Path | None = None) -> Roster | None:
    """Read the class list with its groups. The copies in `out` stand for files not given. Raises GradingError."""
    roster, groups = _read(roster_file, own_file(out, ROSTER)), _read(groups_file, own_file(out, GROUPS))
    if groups_file and not roster:
        raise GradingError("--groups requires a class list: add --roster")
    if roster and groups:
        add_groups(roster, groups)
    return roster


def keep_roster(out: Path, roster: Roster) -> bool:
    """Copy the class list and its groups into `out`. Return whether the class list differs from the one before."""
    file = own_file(out, ROSTER)
    with disk_errors(out):
        is_new = not file.is_file() or file.read_bytes() != roster.data
        replace_file(file, roster.data)
        if roster.groups_data:
            replace_file(own_file(out, GROUPS), roster.groups_data)
    return is_new


def _read(given: Path | None, kept: Path) -> Roster | None:
    return Roster.read(given or kept) if given or kept.is_file() else None
