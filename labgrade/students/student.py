"""A student of the class list, and the spellings of the student's name."""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from labgrade.base.dates import DATE
from labgrade.base.delay import UNKNOWN_DELAY, Delay
from labgrade.base.spelling import words
from labgrade.platforms.common import Status
from labgrade.students.local_times import LateRow, WorksheetZone
from labgrade.students.roster_dates import Submitted


class Person(NamedTuple):
    """The identity of a student, who may have a row in the class list for each of her groups."""

    name: str
    ids: tuple[str, ...]
    email: str  # only for a student without IDs


@dataclass(frozen=True)
class Student:
    """A row of the class list."""

    row: int  # its place in the table, from 0
    name: str  # as the class list has it; "" if it has only IDs
    ids: tuple[str, ...]  # also login names
    email: str
    group: str  # "" if the student has none
    late: bool | None  # None if the class list does not tell
    participant: str = ""  # Moodle's identifier, such as "Participant 1234", which is also one of the `ids`
    canvas_id: str = ""  # Canvas's number for the user, if the class list is from there; also one of the `ids`
    has_due_date: bool = False
    has_extension: bool = False
    status: Status = ""
    group_cell: str = ""  # `group`, or a platform's own name for a group that is called "Solo" or the like
    time: str = ""  # of the attempt that `late` describes, as the class list writes it
    submission: str = ""  # Gradescope's number for that attempt
    deadlines: tuple[datetime, ...] = ()  # the due date and the extension, as far as they can be read
    unread_deadlines: tuple[str, ...] = ()  # the cells of the others, each with its place and its problem
    unread_times: tuple[str, ...] = ()  # the same for the column Submitted
    name_cell: str = ""  # the column Name alone, which earlier releases took for the whole name
    delay: Delay = UNKNOWN_DELAY  # if the student is late
    submitted: Submitted | None = None  # `time`, if it can be read
    has_own_due_date: bool = False  # whether the column Due has a cell, even an unreadable one
    is_judged_by_platform: bool = False  # whether `late` and `delay` are the platform's verdict
    is_judged_by_policy: bool = False  # whether the student's deadline is the policy's
    platform_deadline: datetime | None = None  # the student's own due date or extension, if the platform shows one
    judged_by: tuple[datetime, ...] = ()  # the deadlines from which `delay` follows, if they are known
    other_delay: Delay | None = None  # by the earlier deadline, if the policy and the platform disagree
    worksheet_zone: WorksheetZone | None = None  # of Moodle's local times, if a late row and `due` tell it
    delays_in_other_zones: tuple[Delay, ...] = ()  # which the worksheet may have instead

    @functools.cached_property
    def who(self) -> Person:
        return Person(self.name, self.ids, "" if self.ids else self.email)

    @property
    def main_id(self) -> str:
        """The ID that outlasts a new name and a new login; "" if the student has none."""
        return self.canvas_id or self.participant or "".join(self.ids[:1])

    @property
    def needs_zone(self) -> bool:
        """Whether the row has a time and a deadline, and the lateness depends on the deadline's time zone."""
        return self.late is None and bool(self.deadlines) and DATE.fullmatch(self.time) is not None

    @property
    def local_time(self) -> datetime | None:
        """The time of submission in Moodle's worksheet, unless the row has its own deadline, which is local, too."""
        if not (self.status and self.submitted) or self.submitted.earliest.tzinfo or self.platform_deadline:
            return None
        return self.submitted.earliest

    @property
    def late_row(self) -> LateRow | None:
        """The `local_time` with Moodle's delay, if the student has submitted late by a known amount."""
        if self.local_time and self.status == "submitted" and self.delay.is_late and self.delay.most is not None:
            return LateRow(self.local_time, self.delay)
        return None

    @property
    def label(self) -> str:
        return self.name or self.email or self.ids[0]

    @property
    def label_with_row(self) -> str:
        return f"{self.label} (row {self.row + 1})"

    @functools.cached_property
    def names(self) -> list[tuple[str, ...]]:
        """The words of the IDs, the e-mail address, the part before its @, and the name in both orders.

        Moodle omits apostrophes in file names: "John OBrien".
        """
        name = " ".join(reversed(self.name.split(", ", 1)))  # "Bos, Ada"; for "Ada Bos, Jr." `self.name` is right
        last_first = " ".join([*words(name)[-1:], *words(name)[:-1]])
        hyphenated = " ".join(reversed(name.rpartition(" ")))  # "Al-Sayed Fatima", not "Sayed Fatima Al"
        names = (self.name, name, re.sub("['\u2019]", "", name), last_first, hyphenated)
        return list(filter(None, map(words, (*self.ids, self.email, self.email.partition("@")[0], *names))))

    @property
    def names_in_files(self) -> set[tuple[str, ...]]:
        """The names, beginning with each of their words. Canvas calls Ada Maria Bos Cruz "boscruzadamaria".

        `labgrade.students.matching.find` ignores them: a middle name would make the beginning of another student's
        ambiguous.
        """
        return {(*name[first:], *name[:first]) for name in self.names for first in range(len(name))}
