"""All class lists and lists of groups that commands have passed. The newest one counts, and the others are its past.

The newest list is the one that the staff has passed last. There are two exceptions: a list that the folder already has
keeps its place, and the times in a Moodle worksheet may show that it is older than another one.
"""

import contextlib
import functools
import hashlib
import os
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from labgrade.base.course_files import read_course_file
from labgrade.base.errors import GradingError
from labgrade.base.scratch import replace_file
from labgrade.base.spelling import words
from labgrade.store.decisions import Decisions
from labgrade.store.places import TICK, id_of
from labgrade.students.lookup import Lookup
from labgrade.students.matching import add_groups
from labgrade.students.roster import MAX_MEGABYTES, Roster
from labgrade.students.student import Student

ZONES = timedelta(hours=26)  # by which two clocks may differ


@dataclass(frozen=True)
class KeptList:
    path: Path  # from which it came
    date: datetime  # its place among the inputs
    digest: str
    is_groups: bool = False

    @property
    def id(self) -> str:
        return id_of(self.digest, self.date.timestamp())


class DatedList(NamedTuple):
    date: datetime
    roster: Roster


class Row(NamedTuple):
    """A student in one of the lists."""

    date: datetime
    roster: Roster
    student: Student


class ClassLists:
    """The lists `kept`, whose contents are in `folder`."""

    def __init__(self, folder: Path, kept: list[KeptList], decisions: Decisions) -> None:
        self.kept = kept  # also those that the staff has taken back
        self.new: list[KeptList] = []  # those that this command has added
        self.was_passed = False  # whether this command has passed a class list, even a known one
        self._folder = folder
        self._decisions = decisions
        self._unsaved: dict[str, bytes] = {}  # by digest

    def add_file(self, file: Path, date: datetime, *, is_groups: bool = False) -> KeptList:
        """Add a list, unless it is known. Raises GradingError if it cannot be read."""
        data = read_list(file)
        roster = Roster(data, file.name, self._decisions.meanings)
        self.was_passed |= not is_groups
        digest = hashlib.sha256(data).hexdigest()
        for known in self.newest_first(is_groups=is_groups):
            if known.digest == digest:
                return known
        if roster.platform.lists_status and not is_groups:
            for other in self.read().lists:
                if other.roster.platform is roster.platform and _is_older(roster, other.roster):
                    date = other.date - TICK
        return self.add(KeptList(Path(os.path.abspath(file)), date, digest, is_groups), data)

    def add(self, new: KeptList, data: bytes) -> KeptList:
        while any(each.date == new.date and each.is_groups == new.is_groups for each in self.kept):
            new = replace(new, date=new.date - TICK)  # the date identifies a list
        self.kept.append(new)
        self.new.append(new)
        self._unsaved[new.digest] = data
        return new

    def save_contents(self) -> None:
        """Raises OSError."""
        for digest, data in self._unsaved.items():
            self._folder.mkdir(exist_ok=True)
            replace_file(self._folder / f"{digest}.csv", data)

    def newest_first(self, *, is_groups: bool = False) -> list[KeptList]:
        counting = [x for x in self.kept if x.is_groups == is_groups and x.id not in self._decisions.undone]
        return sorted(counting, key=lambda each: each.date, reverse=True)

    def data_of(self, kept: KeptList) -> bytes:
        """Raises GradingError and OSError."""
        file = self._folder / f"{kept.digest}.csv"
        data = self._unsaved.get(kept.digest) or file.read_bytes()
        if hashlib.sha256(data).hexdigest() != kept.digest:
            raise GradingError(f"{file} is edited: restore it from {kept.path}, and pass your own copy with --roster")
        return data

    def read(self) -> ListHistory:
        """Parse all lists. Raises GradingError."""
        meanings = self._decisions.meanings
        lists: list[DatedList] = []
        for kept in self.newest_first():
            # The staff may have explained a column since, so that an old list has no students
            with contextlib.suppress(GradingError) if lists else contextlib.nullcontext():
                lists.append(DatedList(kept.date, Roster(self.data_of(kept), kept.path.name, meanings)))
        history = ListHistory(lists)
        if history.roster and (groups := self.newest_first(is_groups=True)):
            history.groups = Roster(self.data_of(groups[0]), groups[0].path.name, meanings)
            add_groups(history.roster, history.groups)
        return history


class ListHistory:
    """The parsed class lists, the newest first."""

    def __init__(self, lists: list[DatedList]) -> None:
        self.lists = lists
        self.groups: Roster | None = None
        gradebooks = [each for each in lists if not each.roster.is_gradescopes_table] or lists
        self.current = gradebooks[0] if gradebooks else None
        self.roster = self.current.roster if self.current else None

    @functools.cached_property
    def gradescopes_rows(self) -> dict[str, list[Student]]:
        """By the number of a submission: its rows in the newest of Gradescope's tables that has any."""
        rows: dict[str, list[Student]] = {}
        for _, roster in reversed(self.lists):
            of_table: dict[str, list[Student]] = {}
            for student in roster.students:
                if student.submission and student.delay:
                    of_table.setdefault(student.submission, []).append(student)
            rows |= of_table
        return rows

    def rows_of(self, student: Student) -> list[Row]:
        """Return a student of the current list in each list that has her, the newest first."""
        rows = []
        for date, roster in self.lists:
            if roster is self.roster:
                rows.append(Row(date, roster, student))
            elif same := self._find(student, roster):
                rows.append(Row(date, roster, same))
        return rows

    def _find(self, student: Student, other: Roster) -> Student | None:
        assert self.roster
        if other.platform and self.roster.platform:
            if other.platform is self.roster.platform:  # on Moodle, another number means another assignment
                return next(iter(other.index.by_key.get(student.key, ())), None)
            keys = [student.email, *(id for id in student.ids if id != student.key)]
        else:
            keys = [student.key, *student.ids, student.email]
        for key in keys:
            found = other.with_key(key)
            if not _is_one_person(found):
                continue
            if key == student.email or _may_have_one_name(student, found[0]):
                return found[0]
        own, found = (Lookup(roster).called(student.name) for roster in (self.roster, other))
        if _is_one_person(own) and _is_one_person(found) and not _have_other_identifiers(student, found[0]):
            return found[0]
        return None


def read_list(file: Path) -> bytes:
    """Raises GradingError."""
    try:
        return read_course_file(file, "a list of students", MAX_MEGABYTES)
    except OSError as e:
        raise GradingError(f"{file}: {e.strerror}") from None


def _is_older(roster: Roster, other: Roster) -> bool:
    """Whether the platform's times show that a list was downloaded before another one.

    Moodle writes the times in the zone of the person who downloads the list. So an earlier time counts only if an
    equal one shows that the zones agree, or if no zone explains the gap.
    """
    has_equal_time = has_earlier_change = has_long_gap = False
    for student in roster.students:
        for same in other.index.by_key.get(student.key, ()):
            submitted, graded = roster.platform.times_of_changes(roster, student.row)
            other_submitted, other_graded = other.platform.times_of_changes(other, same.row)
            if not (submitted and other_submitted):
                continue
            times = submitted, graded or datetime.min
            other_times = other_submitted, other_graded or datetime.min
            if times > other_times:
                return False
            has_equal_time |= submitted == other_submitted
            has_earlier_change |= times < other_times
            has_long_gap |= other_submitted - submitted > ZONES
    is_independent_of_zones = has_equal_time or has_long_gap
    return has_earlier_change and is_independent_of_zones


def _is_one_person(rows: list[Student]) -> bool:
    return len({row.who for row in rows}) == 1


def _may_have_one_name(one: Student, other: Student) -> bool:
    """One student's number on a platform may be another one's in the registrar's list."""
    if not one.name or not other.name:  # nothing speaks against it
        return True
    return not set(words(one.name)).isdisjoint(words(other.name))


def _have_other_identifiers(one: Student, other: Student) -> bool:
    """Whether two rows that share no identifier have some of the same kind."""
    ids = [set(row.ids) - {row.canvas_id, row.participant} for row in (one, other)]
    return all(ids) or bool(one.email and other.email)
