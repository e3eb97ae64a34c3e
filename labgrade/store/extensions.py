"""The extensions that the staff has granted by decisions."""

from collections.abc import Sequence
from datetime import datetime

from labgrade.base.dates import AmbiguousDateError, read_due
from labgrade.base.errors import GradingError
from labgrade.store.class_lists import ListHistory, Row
from labgrade.store.decisions import Decisions, Extension
from labgrade.students.lookup import Lookup
from labgrade.students.student import Person, Student
from labwatch.wording import listed, one_line


class Extensions:
    """Each student's last extension. Raises GradingError for an entry that matches nobody, or has no clear date."""

    def __init__(self, decisions: Decisions, lists: ListHistory) -> None:
        self._entries = decisions.of_kind(Extension)
        self._positions: dict[tuple[datetime, Person], int] = {}  # by the date of a list, and its student
        lines = {each: line for line, each in decisions.with_lines() if isinstance(each, Extension)}
        for position, each in enumerate(self._entries):
            try:
                read_extension(each.until)
                date, student = find_student(each.student, lists)
            except GradingError as e:
                raise decisions.error(lines[each], str(e)) if each in lines else e from None
            self._positions[date, student.who] = position

    def of(self, rows: Sequence[Row]) -> Extension | None:
        """`rows` are one student's, in all class lists."""
        keys = [(row.date, row.student.who) for row in rows]
        positions = [self._positions[key] for key in keys if key in self._positions]
        return self._entries[max(positions)] if positions else None


def read_extension(text: str) -> datetime:
    """Raises GradingError."""
    try:
        return read_due(" ".join(text.split()))
    except AmbiguousDateError as e:
        raise GradingError(f"{one_line(text)!r}: {e}. Write the year first, as in 2026-12-07 23:59") from None
    except ValueError as e:
        raise GradingError(f"{one_line(text)!r}: {e}. Write a date like 2026-12-07 23:59") from None


def find_student(text: str, lists: ListHistory) -> tuple[datetime, Student]:
    """Return the only student with an ID, address or name, and the date of her list. Raises GradingError.

    An earlier list counts, too: since the decision, she may have left the course, or a namesake may have joined it.
    """
    if not lists.roster:
        raise GradingError("an extension needs a class list: pass one to `return` with --roster")
    for date, roster in lists.lists:
        found = Lookup(roster).called(text)
        if len({student.who for student in found}) == 1:
            return date, found[0]
    who = listed([x.label_with_row for x in Lookup(lists.roster).called(text)]) or "nobody in the class list"
    raise GradingError(f"{one_line(text)} matches {who}: specify the student's full ID, e-mail address or name")


def name_in_decision(student: Student, lookup: Lookup) -> str:
    """Return a text that names only this student, and prefer one that people can read."""
    for text in (student.name, student.email, *student.ids):
        if text and {each.who for each in lookup.called(text)} == {student.who}:
            return text
    return student.key
