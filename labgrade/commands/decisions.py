"""The commands `remove` and `assign`, which store the staff's decisions about submissions."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.wording import listed, shown
from labgrade.commands.grade import return_class
from labgrade.store.grades_folder import (
    read_grading,
    read_submissions,
)
from labgrade.store.kept_roster import load_roster
from labgrade.students.lookup import Lookup
from labgrade.students.matching import find, match
from labgrade.students.roster import Roster
from labgrade.submissions.submission import Submission


def find_stored(out: Path, text: str, roster: Roster | None) -> Submission:
    """The submission in `out` that a user calls `text` (labgrade.students.matching.find). Raises GradingError."""
    read_grading(out)
    known = read_submissions(out)
    counting = [s for s in known.values() if not s.decisions.removed]
    name = text if text in known else find(text, counting, match(counting, roster))
    if name not in known:
        name = find(text, known.values(), match(known.values(), roster))
    if name not in known:
        raise GradingError(f"there is no submission {shown(text)} in {out}; there are {listed(list(known))}")
    return known[name]


def remove(out: Path, names: Sequence[str]) -> None:
    """Leave submissions out of all results, until their files change or `regrade` names them."""
    roster = load_roster(out)
    removed = {s.name: s.deciding(removed=True) for s in (find_stored(out, name, roster) for name in names)}
    if all(s.decisions.removed or name in removed for name, s in read_submissions(out).items()):
        raise GradingError(f"no submission would be left: delete the folder {out} instead")
    print(f"removed {listed(list(removed))} from the results; `regrade` brings a submission back")
    return_class(out, roster, list(removed.values()))


def assign(out: Path, name: str, student: str) -> None:
    """Decide that a submission is from the student with this ID, e-mail address or name."""
    roster = load_roster(out)
    s = find_stored(out, name, roster)
    if not roster:
        raise GradingError(f"{out} has no class list: pass one to `return` with --roster")
    found = {x.who: x.label_with_row for x in Lookup(roster).called(student)}
    if len(found) != 1:
        who = listed(list(found.values())) or "nobody in the class list"
        raise GradingError(f"{shown(student)} fits {who}: write the student's whole ID, e-mail address or name")
    print(f"{s.name} is from {found.popitem()[1]} from now on")
    return_class(out, roster, [s.deciding(assigned=student)])
