"""Moodle. Paths in this module are those of its source, below mod/assign/."""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo

from labgrade.base.dates import LAST_ZONE, both_instants
from labgrade.base.delay import ON_TIME, Delay
from labgrade.base.spelling import letters
from labgrade.platforms.common import ClassList, ExportName, Platform, Status
from labgrade.platforms.moodle_statuses import STATUSES
from labgrade.platforms.moodle_times import is_written_by_moodle, read_duration, read_time

# "Jane Doe_1234567_assignsubmission_file_raft.py"; a student's folder has nothing after "file" or "file_".
# The first number counts, because everything after it is the student's own choice. In a group assignment the name and
# the number are the group's, and "Default group" has no number.
FILE_NAME = re.compile(
    r"(?P<student>[^.].*?)(?:_(?P<id>\d+))?_assignsubmission_(?:file|(?P<text>onlinetext))(?:_(?P<file>.*))?", re.DOTALL
)
TIME = re.compile(r"-|.{0,40}\d{4}.{0,30}\d[:.]\d\d.{0,10}")  # "Friday, 18 December 2026, 9:15 PM", or none
PARENTHESES = re.compile(r"[(\uff08].+[)\uff09]$")  # at the end of a text; Chinese has wide ones

LETTER = re.compile(r"[^\W\d_]")
DATE = re.compile(r"\d{4}|\d[-:./]\d")  # a part of a date or of a time of day, which no duration has

# "No" in several languages, in the form of `letters`
NO = re.compile("no|nein|non|nee|nej|nei|nie|ne|nem|nao|nu|ei|нет|否|いいえ")


class Moodle(Platform):
    name, title = "moodle", "Moodle"
    numbers_groups = keeps_full_names = lists_status = lists_groups = rounds_grades = True
    risk_of_old_list = (
        "Moodle skips that row, even if your last upload has made the change; and with automatic attempts, the upload "
        "may use up a reopened attempt"
    )
    list_name = "grading worksheet"
    about_unknown_delay = 'In Moodle\'s status, "1 day late" means anything from exactly 24 hours to nearly 25'
    place_of_maximum = 'the column "Maximum grade"'

    def readings(self, text: str) -> list[ExportName]:
        if not (found := FILE_NAME.fullmatch(text)):
            return []
        number, file = found["id"] or "", found["file"] or ""
        return [ExportName(found["student"], number, False, file, self, text=bool(found["text"]))]

    def feedback_name(self, student: str, id: str, upload: int) -> str:
        """The number must be the exported file's, even if it is a group's (feedback/file/importziplib.php)."""
        name = " ".join(re.findall(r"[^\W_]+", student)) or "Participant"
        return f"{name}_{id}_assignfeedback_file_feedback.html" if id else ""

    def has_exported(self, table: ClassList) -> bool:
        return {"participant", "status"} <= set(table.columns.values())

    def unread_columns(self, table: ClassList) -> tuple[str, list[int]] | None:
        """Return "Status" or "Name" if a worksheet has no known title for it, with the columns that may contain it."""
        if not _looks_like_worksheet(table):
            return None
        candidates = _unknown_text_columns(table)
        column_by_kind = {kind: column for column, kind in table.columns.items()}
        if "status" not in column_by_kind:
            return ("Status", candidates) if candidates else None
        if "name" in column_by_kind or "last" in column_by_kind:
            return None
        # The names come before the status. The worksheet of an anonymous assignment has none.
        name_candidates = [column for column in candidates if column < column_by_kind["status"]]
        return ("Name", name_candidates) if name_candidates else None

    def own_deadline_columns(self, table: ClassList) -> list[int]:
        """One override gives the worksheet a column with each student's due date (gradingtable.php).

        Moodle writes these dates with their weekdays. A column in which the staff has entered dates still counts.
        """
        own = []
        for column in (c for c, kind in table.columns.items() if kind == "due"):
            cells = [table.cell(row, column) for row in range(table.header + 1, len(table.rows))]
            if all(is_written_by_moodle(cell) for cell in cells if cell.strip("-")):
                own.append(column)
        return own

    def status(self, table: ClassList, row: int) -> Status:
        """Read the status in the language of the course (gradingtable.php).

        Two statuses show in any language. Only a draft has a suffix in parentheses: "Draft (not submitted)", "Entwurf
        (nicht abgegeben)". Without a submission there is a dash in place of its time.
        """
        if not (text := self.status_text(table, row)):
            return ""
        if status := table.statuses.get(letters(text)) or STATUSES.get(letters(text)):
            return status
        if PARENTHESES.search(text):
            return "draft"
        return "no submission" if self.time_of_attempt(table, row) == "-" else "unknown"

    def status_text(self, table: ClassList, row: int) -> str:
        """The first part of the cell, unless the assignment takes no files.

        Then the cell may begin with an extension, or with the state of a marking workflow, which a column repeats.
        """
        first = "".join(_parts_of_status(table, row)[:1])
        is_workflow = any(table.cell(row, c) == first for c in table.unknown)
        return "" if is_workflow or DATE.search(first) else first

    def time_of_attempt(self, table: ClassList, row: int) -> str:
        columns = _columns_with_times(table)
        return table.cell(row, columns[0]) if len(columns) == 2 else super().time_of_attempt(table, row)

    def is_attempt_ungraded(self, table: ClassList, row: int) -> bool:
        """A worksheet has only the grade of the last attempt. A cleared grade has the time when it was cleared.

        Uploaded feedback gives an attempt an empty grade with the attempt's own time (`get_user_grade` in
        locallib.php). For a reopened attempt, that is the time of the reopening.
        """
        columns = _columns_with_times(table)
        if len(columns) != 2:
            return False
        submitted, graded = (table.cell(row, column) for column in columns)
        if graded in ("-", submitted):
            return not table.cells(row, "grade")
        submitted_at, graded_at = read_time(submitted), read_time(graded)
        return submitted_at is not None and graded_at is not None and graded_at < submitted_at

    def assignment_in(self, title: str) -> str:
        """All worksheets have the same title, but a student has another identifier in each assignment."""
        return ""

    def submitted_at(self, table: ClassList, row: int) -> datetime | None:
        return read_time(self.time_of_attempt(table, row))

    def times_of_changes(self, table: ClassList, row: int) -> tuple[datetime | None, datetime | None]:
        columns = _columns_with_times(table)
        if len(columns) != 2:
            return None, None
        submitted, graded = (read_time(table.cell(row, column)) for column in columns)
        return submitted, graded

    def own_deadline(self, table: ClassList, row: int) -> datetime | None:
        """An extension ends the status, and takes precedence over the due date."""
        due_dates = [table.cell(row, column) for column in table.own_deadline_columns]
        for text in (*_parts_of_status(table, row), *due_dates):
            if time := read_time(text):
                return time
        return None

    def delay(self, table: ClassList, row: int) -> Delay | None:
        """Read "Submitted for grading - 2 hours late - Graded - Extension granted until: ...".

        The delay is the second part, and the only one with a number and without a date. Other statuses have such a
        part, too, but it is about no file: it counts up to the reopening, or up to the worksheet's download.
        """
        if self.status(table, row) not in ("submitted", "draft"):
            return None
        second = "".join(_parts_of_status(table, row)[1:2])
        return read_duration(second) if re.search(r"\d", second) and not DATE.search(second) else ON_TIME

    def maximum_cells(self, table: ClassList, row: int, column: int) -> list[str]:
        return [*table.cells(row, "max"), table.cell(row, column + 1)]

    def is_locked(self, table: ClassList, row: int, column: int) -> bool:
        """The column "Grade can be changed" follows the maximum, or the state of a marking workflow after it."""
        titled = [c for c, title in enumerate(table.titles) if letters(title) == "gradecanbechanged"]
        return any(NO.fullmatch(letters(table.cell(row, c))) for c in titled or (column + 2, column + 3))

    def required_columns(self, table: ClassList, rows: Sequence[int]) -> list[int]:
        """Find "Last modified (grade)", which has a different title in each language.

        If no title names the grade, return every column that contains only times and dashes.
        """
        if title_matches := _columns_named_after_grade(table):
            return title_matches
        time_columns = []
        for column in range(len(table.titles)):
            if all(TIME.fullmatch(table.cell(row, column)) for row in rows):
                time_columns.append(column)
        return time_columns

    def cell_to_upload(self, cell: str, downloaded: datetime, zone: tzinfo | None) -> str:
        """Write "Last modified (grade)" with an offset, because the import would read it in the site's zone.

        Moodle skips a row whose grade has changed more than a minute after this time (feedback/offline/locallib.php).
        Any time from the grading to the download separates the changes that the worksheet shows from later ones.
        """
        if not re.search(r"\d", cell):  # a dash: there is no grade yet
            return cell
        limit = downloaded
        if time := read_time(cell):
            latest = both_instants(time.replace(tzinfo=zone or LAST_ZONE))[-1]
            limit = latest if zone else min(latest, downloaded)  # the staff may have passed it much later
        return limit.astimezone(UTC).isoformat(timespec="seconds")

    def advice_on_zeros(self, students: Sequence[str]) -> list[str]:
        names = ", ".join(dict.fromkeys(students))
        return [f"Moodle 5.2 and later do not import a score of 0: enter it by hand for {names}"] if names else []


def _looks_like_worksheet(table: ClassList) -> bool:
    """Whether a table begins with Moodle's identifiers, or has them elsewhere and also Moodle's two time columns."""
    if table.columns.get(0) == "participant":
        return True
    return "participant" in table.columns.values() and len(_columns_with_times(table)) == 2


def _unknown_text_columns(table: ClassList) -> list[int]:
    """Find the columns with an unknown title and a letter in some cell."""
    time_columns = _columns_with_times(table)
    rows = range(table.header + 1, len(table.rows))
    text_columns = []
    for column in table.unknown:
        if column in time_columns:  # times contain letters, too: "Friday, 18 December 2026"
            continue
        if any(LETTER.search(table.cell(row, column)) for row in rows):
            text_columns.append(column)
    return text_columns


def _columns_with_times(table: ClassList) -> list[int]:
    """Find "Last modified (submission)" and "Last modified (grade)", the only titles that end with parentheses."""
    columns = [c for c, title in enumerate(table.titles) if PARENTHESES.search(title)]
    times_of_grade = _columns_named_after_grade(table)
    return sorted(columns, key=lambda column: column in times_of_grade)


def _columns_named_after_grade(table: ClassList) -> list[int]:
    """Find the titles that end with the grade column's title in parentheses."""
    grade_columns = [column for column, kind in table.columns.items() if kind == "grade"]
    endings = tuple(f"({table.titles[column].lower()})" for column in grade_columns)
    return [column for column, title in enumerate(table.titles) if title.lower().endswith(endings)]


def _parts_of_status(table: ClassList, row: int) -> list[str]:
    cell = "".join(table.cells(row, "status")[:1])
    return [part.strip() for part in re.split(r" [-\u2013\u2014](?= |$)", cell)]
