"""Apply the policy's deadline, `due`, to the rows of a class list.

A student's own due date replaces the policy's, and an extension counts if it is later. A platform's verdict, such as
Moodle's status, already includes the student's own dates. If the policy's deadline gives another delay, the shorter
one counts. Moodle shows local times without their zone, which need not be the zone in which `due` is written.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta, tzinfo

from labgrade.base.dates import FIRST_ZONE, LAST_ZONE
from labgrade.base.delay import Delay
from labgrade.base.spelling import words
from labgrade.students.matches import Matches
from labgrade.students.roster_dates import Submitted, in_zone, minutes_late
from labgrade.students.student import Student
from labgrade.submissions.submission import Submission, Timing


def rows_of(s: Submission, matches: Matches, due: datetime | None) -> list[Student]:
    """Return the rows by which labgrade.students.lateness judges a submission."""
    rows = matches.students.get(s.name, [])
    if due and s.receipt and not rows:  # Gradescope's time needs no class list
        rows = [Student(row=0, name=s.name, ids=(), email="", group="", late=None)]
    judged = []
    for row in rows:
        if row.is_judged_by_platform:
            judged.append(_with_platforms_verdict(row, due))
        elif due and not _keeps_own_deadline(s, row, due):
            judged.append(_with_deadline(row, due))
        else:
            judged.append(row)
    return judged


def is_about(timing: Timing, row: Student) -> bool:
    """Whether a stored timing came from this student's row. Release 1.3 stored only the column Name."""
    if set(row.ids) & set(timing.ids):
        return True
    return sorted_words(row.label) in timing.students or sorted_words(row.name_cell) in timing.students


def sorted_words(name: str) -> str:
    """Return a name in the form of `Timing.students`."""
    return " ".join(sorted(words(name)))


def _keeps_own_deadline(s: Submission, row: Student, due: datetime) -> bool:
    """Whether the student's own deadline from an earlier class list still judges these files.

    It does, unless the row has a new deadline, or the policy's deadline is better for the student.
    """
    known = s.known_timing
    if known is None or known.is_by_policy or not is_about(known, row):
        return False
    if row.deadlines or row.platform_deadline:
        return False
    submitted = Submitted(s.receipt.time, s.receipt.time) if s.receipt and s.receipt.time else row.submitted
    return submitted is None or not known.delay.exceeds(submitted.delay_after([due]))


def _deadlines(row: Student, due: datetime | None, zone: tzinfo | None) -> list[datetime]:
    """Return the dates of which the latest is a student's deadline. Dates without a zone get `zone`."""
    deadlines = list(row.deadlines)
    if row.platform_deadline:
        deadlines.append(row.platform_deadline)
    elif due and not row.has_own_due_date:
        deadlines.append(due)
    return [in_zone(deadline, zone) for deadline in deadlines]


def _with_deadline(row: Student, due: datetime) -> Student:
    deadlines = tuple(_deadlines(row, due, due.tzinfo))
    row = replace(row, deadlines=deadlines, has_due_date=True, is_judged_by_policy=deadlines == (due,))
    if not (row.submitted and row.deadlines):
        return row
    delay = row.submitted.delay_after(row.deadlines)
    return replace(row, late=delay.is_late, delay=delay, judged_by=row.deadlines)


def _with_platforms_verdict(row: Student, due: datetime | None) -> Student:
    """Compare the platform's delay with the dates. labgrade.students.local_times has the zone of Moodle's times."""
    if not (due and due.tzinfo and row.local_time):
        return _with_exact_delay(row, due, due.tzinfo if due else None)
    if row.worksheet_zone is None:  # the first zone is the best one for a punctual student
        return _with_exact_delay(row, due, due.tzinfo if row.late else FIRST_ZONE)

    zone, source = row.worksheet_zone
    if source == "same deadline" and row.late_row:  # the clocks may have changed since the deadline
        zone = row.late_row.fitting_zone(due, preferred=zone) or zone
    other_zones: list[tzinfo] = []
    if source == "guess":
        other_zones = [FIRST_ZONE, LAST_ZONE]
    elif row.worksheet_zone.zone != due.tzinfo:
        other_zones = [due.tzinfo]
    other_delays = tuple(_with_exact_delay(row, due, other).delay for other in other_zones)
    return replace(_with_exact_delay(row, due, zone), delays_in_other_zones=other_delays)


def _with_exact_delay(row: Student, due: datetime | None, zone: tzinfo | None) -> Student:
    """Replace a platform's rounded delay with the one that the dates in `zone` give, unless that one is longer."""
    deadlines = _deadlines(row, due, zone)
    if not (row.submitted and deadlines):
        return row
    submitted = Submitted(in_zone(row.submitted.earliest, zone), in_zone(row.submitted.latest, zone))
    by_dates = submitted.delay_after(deadlines)
    if by_dates.overlaps(row.delay) and by_dates.least == by_dates.most:
        return replace(row, delay=by_dates, judged_by=tuple(deadlines), is_judged_by_policy=deadlines == [due])
    is_in_last_minute = minutes_late(submitted.earliest + timedelta(minutes=1), deadlines) == 1
    if row.delay == Delay.exactly(1) and is_in_last_minute:  # for Moodle, the deadline's own minute is late
        return replace(row, judged_by=tuple(deadlines))
    if not due or row.platform_deadline:
        return row
    if row.delay.exceeds(by_dates):
        shorter = replace(row, late=by_dates.is_late, delay=by_dates, other_delay=row.delay)
        return replace(shorter, judged_by=tuple(deadlines), is_judged_by_policy=deadlines == [due])
    return replace(row, other_delay=by_dates)
