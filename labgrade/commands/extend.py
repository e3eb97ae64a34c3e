"""The command `extend`: grant an extension to one student, or to the students in a file."""

import argparse
import contextlib
from pathlib import Path

from labgrade.base.dates import write_date
from labgrade.base.delay import describe_deadline
from labgrade.base.errors import GradingError
from labgrade.commands.folder import for_changing, save_and_publish
from labgrade.store.class_lists import read_list
from labgrade.store.course import Course
from labgrade.store.decisions import Extension
from labgrade.store.extensions import name_in_decision, read_extension
from labgrade.students.lookup import Lookup
from labgrade.students.roster import Roster
from labgrade.students.roster_dates import in_zone
from labgrade.students.student import Student
from labwatch.wording import listed, one_line, shown


def extend(options: argparse.Namespace) -> None:
    is_for_one = bool(options.name and options.date)
    has_both_forms = options.file and options.name
    if has_both_forms or not (is_for_one or options.file):
        raise GradingError("extend requires either a student and a date, or --file")
    with for_changing(options.out) as folder:
        course = Course(folder)
        if not course.roster:
            raise GradingError("an extension needs a class list: pass one to `return` with --roster")
        lookup = Lookup(course.roster)
        if options.file:
            dates = _read_file(options.file, course, lookup)
        else:
            until = write_date(read_extension(" ".join(options.date)))
            dates = dict.fromkeys(_students_called(options.name, course, lookup), until)
        news, due = [], course.grading.deadline
        for student, until in dates.items():
            last = course.extensions.of(course.lists.rows_of(student))
            if not (last and last.until == until):  # the staff may pass a growing file again
                folder.decisions.add(Extension(name_in_decision(student, lookup), until))
            deadline = in_zone(read_extension(until), due.tzinfo if due else None)
            news.append(f"{student.label} has an extension until {describe_deadline([deadline])}")
        about = {name for student in dates for name in course.matches.submissions[student.who]}
        save_and_publish(course.updated(), news, about)


def _students_called(text: str, course: Course, lookup: Lookup) -> list[Student]:
    """A student may get an extension before she hands in. Any other NAME stands for all students of a submission."""
    called = list({student.who: student for student in lookup.called(text)}.values())
    if len(called) > 1:
        raise GradingError(f"several students are called {one_line(text)}: specify an ID or an e-mail address")
    if called:
        return called
    with contextlib.suppress(GradingError):
        if students := course.matches.students.get(course.find(text).name):
            return students
    raise GradingError(f"{one_line(text)} matches nobody in the class list: specify a full name, an ID or an address")


def _read_file(file: Path, course: Course, lookup: Lookup) -> dict[Student, str]:
    """Return each student's date. Raises GradingError for a row that has no clear student, or no clear date."""
    table = Roster(read_list(file), file.name, course.decisions.meanings)
    dates: dict[Student, str] = {}
    problems = []
    for row in table.students:
        cells = row.extension or row.due
        if not cells:
            continue
        students = lookup.students_in_row(row)
        if cells.unread:
            problems.append(f"cannot read {cells.unread[0]}")
        elif not students:
            problems.append(f"{row.label_with_row} matches no single student of the class list")
        elif dates.setdefault(students[0], until := write_date(cells.dates[-1])) != until:
            problems.append(f"{row.label_with_row} has another date in an earlier row")
    if problems:
        raise GradingError(f"{table.file}: {listed(problems, show=shown)}. Correct the file. Nothing has changed")
    if not dates:
        raise GradingError(f"{table.file} has no dates in a column named Extension")
    return dates
