"""A student of the class list, and the spellings of the student's name."""

import functools
import re
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from labgrade.base.delay import Delay
from labgrade.base.spelling import words
from labgrade.platforms.common import Status
from labgrade.students.roster_dates import Submitted


class Person(NamedTuple):
    """The identity of a student, who may have a row in the class list for each of her groups."""

    name: str
    ids: tuple[str, ...]
    email: str  # only for a student without IDs


@dataclass(frozen=True)
class OwnDates:
    """A student's cells under Due, or under Extension. The object is false if they are empty."""

    dates: tuple[datetime, ...] = ()
    unread: tuple[str, ...] = ()  # the other cells, each with its place and its problem

    def __bool__(self) -> bool:
        return bool(self.dates or self.unread)


@dataclass(frozen=True)
class Student:
    """A row of the class list."""

    row: int  # its place in the table, from 0
    name: str  # as the class list has it; "" if it has only IDs
    ids: tuple[str, ...]  # also login names
    email: str
    group: str  # "" if the student has none
    participant: str = ""  # Moodle's identifier, such as "Participant 1234", which is also one of the `ids`
    canvas_id: str = ""  # Canvas's number for the user, if the class list is from there; also one of the `ids`
    group_cell: str = ""  # `group`, or a platform's own name for a group that is called "Solo" or the like

    # The student's last attempt
    status: Status = ""
    time: str = ""  # as the class list writes it
    submitted: Submitted | None = None  # `time`, if it can be read
    unread_times: tuple[str, ...] = ()  # otherwise the cell under Submitted, with its place and its problem
    submission: str = ""  # Gradescope's number
    delay: Delay | None = None  # as Moodle or Gradescope states it

    # The student's own deadlines
    due: OwnDates = OwnDates()
    extension: OwnDates = OwnDates()
    platform_deadline: datetime | None = None  # the due date or extension that Moodle shows, in its local time
    has_platforms_due_date: bool = False

    @functools.cached_property
    def who(self) -> Person:
        return Person(self.name, self.ids, "" if self.ids else self.email)

    @functools.cached_property
    def key(self) -> str:
        """Identify the student in stored files. A platform's number outlasts a new name, login and language."""
        return self.canvas_id or re.sub(r"\D", "", self.participant) or next(iter(self.ids), self.email or self.name)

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
