"""The commands `remove`, `accept` and `assign`, which store the staff's decisions about submissions."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.commands.grade import return_class
from labgrade.platforms.common import NOT_HANDED_IN, Status
from labgrade.store.grades_folder import read_grading, read_submissions
from labgrade.store.kept_roster import load_roster
from labgrade.students.lookup import Lookup
from labgrade.students.matching import find, match
from labgrade.students.readings import NameReader, choices
from labgrade.students.roster import Roster
from labgrade.submissions.submission import Submission
from labrpc.harness.wording import listed, one_line


def find_stored(out: Path, text: str, roster: Roster | None) -> Submission:
    """The submission in `out` that a user calls `text` (labgrade.students.matching.find). Raises GradingError."""
    read_grading(out)
    known = read_submissions(out)
    counting = [s for s in known.values() if not s.decisions.removed]
    name = text if text in known else find(text, counting, match(counting, roster))
    if name not in known:
        name = find(text, known.values(), match(known.values(), roster))
    if name not in known:
        raise GradingError(f"there is no submission {one_line(text)} in {out}; there are {listed(list(known))}")
    return known[name]


def remove(out: Path, names: Sequence[str]) -> None:
    """Leave submissions out of all results, until their files change or `regrade` names them."""
    roster = load_roster(out)
    found = [find_stored(out, name, roster) for name in names]
    removed = {s.name: s.deciding(removed=True, answered_status=_open_status(s, roster)) for s in found}
    if all(s.decisions.removed or name in removed for name, s in read_submissions(out).items()):
        raise GradingError(f"no submission would be left: delete the folder {out} instead")
    print(f"removed {listed(list(removed))} from the results; `regrade` brings a submission back")
    return_class(out, roster, list(removed.values()))


def accept(out: Path, names: Sequence[str]) -> None:
    """Count submissions that the platform lists as not handed in, until their files or their status change."""
    roster = load_roster(out)
    accepted = {}
    for s in (find_stored(out, name, roster) for name in names):
        if not (status := _open_status(s, roster)):
            raise GradingError(f"{s.name} is neither a draft nor withdrawn in the class list: nothing to accept")
        accepted[s.name] = s.deciding(removed=False, answered_status=status)
    print(f"accepted {listed(list(accepted))}; `remove` leaves a submission out")
    return_class(out, roster, list(accepted.values()))


def _open_status(s: Submission, roster: Roster | None) -> Status:
    """The status of a submission that is not handed in according to the platform; "" for any other one."""
    status = match([s], roster).status(s)
    return status if status in NOT_HANDED_IN else ""


def assign(out: Path, name: str, student: str) -> None:
    """Decide that a submission is from the student with this ID, e-mail address or name, or from a platform's user."""
    roster = load_roster(out)
    s = find_stored(out, name, roster)
    called = Lookup(roster).called(student) if roster else []
    senders = _senders(s, roster, {student, *(x.canvas_id for x in called if x.canvas_id)})
    stored = read_submissions(out)
    if not senders.items() <= {decided for other in stored.values() for decided in other.decisions.senders}:
        print(f"{listed(list(senders))} is from the user {one_line(min(senders.values()))} from now on")
        # An earlier decision about a file stays with the submission to which the file belonged then
        others = [x for x in stored.values() if x.name != s.name and senders.keys() & dict(x.decisions.senders)]
        changed = [s.deciding(assigned=""), *others]
        return_class(out, roster, [_with_senders(x, senders) for x in changed])
        return
    read = NameReader(roster, stored.values())
    for file in read.unclear_files(s):
        if all(reading.platform for reading in read.remaining(file)):
            raise GradingError(f"{one_line(file)} is from the user {choices(read.remaining(file))}: write one of these")
    if not roster:
        raise GradingError(f"{out} has no class list: pass one to `return` with --roster")
    found = {x.who: x.label_with_row for x in called}
    if len(found) != 1:
        who = listed(list(found.values())) or "nobody in the class list"
        raise GradingError(f"{one_line(student)} fits {who}: write the student's whole ID, e-mail address or name")
    print(f"{s.name} is from {found.popitem()[1]} from now on")
    return_class(out, roster, [s.deciding(assigned=student)])


def _with_senders(s: Submission, senders: dict[str, str]) -> Submission:
    return s.deciding(senders=tuple((dict(s.decisions.senders) | senders).items()))


def _senders(s: Submission, roster: Roster | None, users: Collection[str]) -> dict[str, str]:
    """The files of a submission whose names have several readings, each with the only sender that fits `users`."""
    read = NameReader(roster, [])  # without earlier decisions, which the staff may correct
    senders = {}
    for path in s.paths:
        readings = read.remaining(path.name)
        fitting = [name for name in readings if name.platform and (name.id in users or name.sender in users)]
        if len(readings) > 1 and len(fitting) == 1:
            senders[path.name] = fitting[0].sender
    return senders
