"""Class lists: Moodle's grading worksheet, Canvas's gradebook, or any table with names and IDs or e-mail addresses.

The table is a text file in any usual encoding, with any usual separator, and may have a title above its header.
"""

import csv
import functools
import io
import itertools
import re
from collections import Counter
from collections.abc import Mapping

lazy import charset_normalizer  # the autograder does without it

from labgrade.base.dates import END_OF_DAY, Dates
from labgrade.base.delay import Delay
from labgrade.base.errors import GradingError
from labgrade.base.spelling import letters, words
from labgrade.platforms import PLATFORMS
from labgrade.platforms.common import NO_PLATFORM, Status
from labgrade.students.meanings import NO_MEANINGS, Meanings
from labgrade.students.no_group import means_no_group
from labgrade.students.roster_columns import EMAIL, IDENTIFYING, IGNORE, UNDERSTOOD, find_header
from labgrade.students.roster_dates import Submitted, means_no_date, read_delay
from labgrade.students.student import OwnDates, Student
from labgrade.students.student_index import StudentIndex
from labwatch.wording import listed, shown

MAX_MEGABYTES, MAX_ROWS, MAX_COLUMNS = 20, 50_000, 5_000
ENCODINGS = ["utf_8", "utf_16", "utf_16_le", "utf_16_be", "cp1252"]  # with all encodings, the library garbles names
SEPARATORS = ",;\t|"
NAME = 200  # characters of a name that are kept
SUMMARY = re.compile(
    "(class|course|grand|overall)?(total|sum|average|mean|median|maximum|minimum|standarddeviation|summe|mittelwert|"
    "durchschnitt|moyenne|somme|promedio|suma|media|somma|gemiddelde|totaal)s?(score|grade|mark|point)?s?"
)
"""The label of a row that is no student's, in the form of `letters`."""


class Roster:
    """A class list with the form of its file. Raises GradingError if it cannot be read."""

    def __init__(self, data: bytes, file: str, meanings: Meanings = NO_MEANINGS) -> None:
        self.data = data
        self.meanings = meanings
        self.statuses: Mapping[str, Status] = meanings.statuses
        self.file = shown(file, NAME)
        self.notes: list[str] = []
        text = self._decode(data)
        self.newline = next((end for end in ("\r\n", "\n", "\r") if end in text), "\n")
        self.separator = max(SEPARATORS, key=lambda separator: _plausibility(_parse(text, separator), meanings))
        self.rows = _parse(text, self.separator)
        if len(self.rows) > MAX_ROWS or max(map(len, self.rows), default=0) > MAX_COLUMNS:
            limit = f"{MAX_ROWS:,} rows" if len(self.rows) > MAX_ROWS else f"{MAX_COLUMNS:,} columns"
            raise GradingError(f"{self.file} has more than {limit}, too many for a course: is it the right file?")
        self._check_quotes(text)
        self.header, self.columns, _ = find_header(self.rows, meanings.columns)
        kinds = set(self.columns.values())
        if not (IDENTIFYING - {"first"}) & kinds:
            answer = "add a header, or identify a column with --column 'TITLE=Name'"
            raise GradingError(f"{self.file} has no column named Name, ID or Email: {answer}")
        self.titles = [cell.strip() for cell in self.rows[self.header]]
        self.unknown = [c for c, title in enumerate(self.titles) if title and c not in self.columns]
        self.points_possible = next((row for row in self.rows if ["Points", "Possible"] in map(str.split, row)), [])
        self.platform = next((platform for platform in PLATFORMS if platform.has_exported(self)), NO_PLATFORM)
        self.own_deadline_columns = self.platform.own_deadline_columns(self)
        for column in self.own_deadline_columns:
            self.columns[column] = IGNORE
        is_group_set = not self.platform and self.platform.user_column in map(letters, self.titles)  # from Canvas
        self._has_platforms_groups = self.platform.lists_groups or is_group_set
        # Whether members share a score. Any other list may have the groups of tutorials in its column Group.
        self.is_group_work = self.platform.lists_groups or "group" in meanings.columns.values()
        rows = range(self.header + 1, len(self.rows))
        self._dates = Dates(cell for row in rows for cell in self.cells(row, "submitted", "due", "extension"))
        self.set_students([student for row in rows if (student := self._student(row))])
        if not self.students:
            raise GradingError(f"{self.file} has a header but no students")
        self.notes += [*self._notes_on_groups(), *self._notes_on_similar_rows(), *self._notes_on_dates()]

    @property
    def is_gradescopes_table(self) -> bool:
        return not self.platform and {"submission", "lateness"} <= set(self.columns.values())

    def set_students(self, students: list[Student]) -> None:
        """Replace the students, and the index that all searches in this list share."""
        self.students = students
        self.index = StudentIndex(students)

    def with_key(self, key: str) -> list[Student]:
        """The rows of the student with this `Student.key`. Another list may have given her another one."""
        return self.index.by_key.get(key) or self.index.by_identifier.get(key, [])

    def unknown_columns(self, assignment: str) -> list[str]:
        """A note about the columns that are not understood, if there are any. Platforms have many of their own."""
        unknown = [repr(self.titles[c]) for c in self.unknown if self.titles[c] != assignment]
        if self.platform or not unknown:
            return []
        advice = f"The grader understands {UNDERSTOOD}; use --column 'TITLE=MEANING' for other titles"
        return [f"{self.file}: ignored the unknown columns {listed(unknown)}. {advice}"]

    def _notes_on_groups(self) -> list[str]:
        """Name the words that several students have in the column Group, and that make no group."""
        counts = Counter(self._group_cell(student.row) for student in self.students if not student.group_cell)
        shared = listed([repr(cell) for cell, count in counts.items() if cell and count > 1])
        if not shared:
            return []
        return [
            f"{self.file}: students with {shared} in the column Group have no group; "
            "if a real group has this name, rename it"
        ]

    def _notes_on_similar_rows(self) -> list[str]:
        """Say how the grader reads rows that may or may not mean the same student or group."""
        notes = []
        rows_by_name = Counter(student.name for student in self.students if not (student.ids or student.email))
        if names := [name for name, count in rows_by_name.items() if count > 1]:
            notes.append(f"{self.file}: rows with the same name count as one student ({listed(names)}); add IDs")
        groups = sorted({student.group for student in self.students})
        spellings = Counter(map(str.casefold, groups))
        if similar := [repr(group) for group in groups if spellings[group.casefold()] > 1]:
            notes.append(
                f"{self.file}: {listed(similar)} count as different groups; spell each group's name consistently"
            )
        return notes

    def _notes_on_dates(self) -> list[str]:
        """Name the cells that should be dates. labgrade.students.lateness asks if a score depends on one."""
        cells = dict.fromkeys(
            cell for x in self.students for cell in (*x.due.unread, *x.extension.unread, *x.unread_times)
        )
        if not cells:
            return []
        return [f"{self.file}: cannot read {listed(list(cells), show=shown)}; write dates like 2026-12-31 23:59"]

    def _decode(self, data: bytes) -> str:
        if data.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
            raise GradingError(f"{self.file} is a workbook: save it as CSV (UTF-8)")

        # At the default threshold, version 3.3 takes a list with many accents for garbage
        readings = charset_normalizer.from_bytes(data, cp_isolation=ENCODINGS, threshold=0.5)
        found = min(readings, key=lambda reading: reading.encoding == "cp1252", default=None)  # it fits any bytes
        if found is None:
            raise GradingError(f"{self.file} is not a text in a known encoding: save it as CSV (UTF-8)")
        self.encoding = "utf_8_sig" if found.bom and found.encoding == "utf_8" else found.encoding
        return str(found).removeprefix("ï»¿")  # UTF-8's mark, if an editor has added a line in cp1252

    def _check_quotes(self, text: str) -> None:
        """Refuse a quotation mark that is never closed: its cell would swallow the students below it."""
        try:
            list(csv.reader(io.StringIO(text, newline=""), delimiter=self.separator, strict=True))
        except csv.Error as e:
            if "unexpected end of data" in str(e):
                raise GradingError(f'{self.file}, row {len(self.rows)}: a " is never closed: remove it') from None

    def cell(self, row: int, column: int) -> str:
        """The text of a cell; "" if the row ends before it."""
        return "".join(self.rows[row][column : column + 1]).strip()

    def cells(self, row: int, *kinds: str) -> list[str]:
        """The cells in the columns of some kinds that contain a letter or digit."""
        found = [" ".join(self.cell(row, c).split()) for c, kind in self.columns.items() if kind in kinds]
        return [shown(cell, NAME) for cell in found if words(cell)]

    def _student(self, row: int) -> Student | None:
        ids = list(map(_without_decimals, self.cells(row, "id", "participant")))
        emails = self.cells(row, "email")
        name = self._name(row)
        whole = " ".join([name, *ids, *emails]).strip()
        if not whole or name == "Points Possible" or self.platform.is_test_student(name):
            return None
        if SUMMARY.fullmatch(letters(whole)):
            return None
        canvas_ids = [self.cell(row, c) for c in self.columns if letters(self.titles[c]) == self.platform.user_column]
        group = self._group_cell(row)
        return Student(
            row=row,
            name=name,
            ids=tuple(ids),
            email=next(iter([*emails, *filter(EMAIL.fullmatch, ids)]), ""),
            group="" if means_no_group(group) else group,
            group_cell=group if self._has_platforms_groups or not means_no_group(group) else "",
            participant="".join(self.cells(row, "participant")[:1]),
            canvas_id=_without_decimals("".join(canvas_ids[:1])),
            status=self.platform.status(self, row),
            time=self.platform.time_of_attempt(self, row),
            submitted=self._submitted(row),
            unread_times=self._read_dates(row, "submitted").unread,
            submission=_without_decimals("".join(self.cells(row, "submission")[:1])),
            delay=self._platforms_delay(row),
            due=self._read_dates(row, "due"),
            extension=self._read_dates(row, "extension"),
            platform_deadline=self.platform.own_deadline(self, row),
            has_platforms_due_date=any(self.cell(row, column).strip("-") for column in self.own_deadline_columns),
        )

    def _name(self, row: int) -> str:
        """Beside only a first name, the column Name may have the last name, and the other way round."""
        name = self.cells(row, "name")[:1]
        first = self.cells(row, "first")
        last = self.cells(row, "last")
        if name and self._has_whole_names:
            return name[0]
        return " ".join([*first, *name, *last])

    @functools.cached_property
    def _has_whole_names(self) -> bool:
        """Whether the column Name repeats the other columns of names. Most rows decide, because some have nicknames."""
        if {"first", "last"} <= set(self.columns.values()):
            return True
        repeats = []
        for row in range(self.header + 1, len(self.rows)):
            name = set(words(" ".join(self.cells(row, "name")[:1])))
            part = set(words(" ".join(self.cells(row, "first", "last"))))
            if name and part:
                repeats.append(part <= name)
        return 2 * sum(repeats) >= len(repeats)

    def _group_cell(self, row: int) -> str:
        """A group's name need not have a letter or digit, but a dash or the like is an empty cell."""
        cells = [" ".join(self.cell(row, c).split()) for c, kind in self.columns.items() if kind == "group"]
        return next((shown(cell, NAME) for cell in cells if cell.strip("-\u2013\u2014?./_ ")), "")

    def _date_cells(self, row: int, *kinds: str) -> list[str]:
        """A cell without a digit, such as "-" or "none", contains no date."""
        return [cell for cell in self.cells(row, *kinds) if re.search(r"\d", cell)]

    def _read_dates(self, row: int, kind: str) -> OwnDates:
        dates = []
        unread = []
        for column in (c for c in self.columns if self.columns[c] == kind):
            cell = " ".join(self.cell(row, column).split())
            try:
                dates.append(self._dates.read(cell))
            except ValueError as e:
                if not means_no_date(cell):
                    unread.append(f"{shown(cell, NAME)!r} under {self.titles[column]} in row {row + 1} ({e})")
        return OwnDates(tuple(dates), tuple(unread))

    def _submitted(self, row: int) -> Submitted | None:
        """Read Moodle's time of submission or the column Submitted; None if the row has no readable time."""
        if time := self.platform.submitted_at(self, row):
            return Submitted(time, time)
        cell = "".join(self._date_cells(row, "submitted")[:1])
        try:
            return Submitted(self._dates.read(cell, (0, 0)), self._dates.read(cell, END_OF_DAY))
        except ValueError:
            return None

    def _platforms_delay(self, row: int) -> Delay | None:
        """Return the delay in Gradescope's column Lateness or in Moodle's status; None if the row has neither."""
        if cells := self._date_cells(row, "lateness"):
            return read_delay(cells[0])
        return self.platform.delay(self, row)


def _without_decimals(id: str) -> str:
    """Spreadsheets may write the ID 1001 as 1001.0."""
    return re.sub(r"^(\d+)[.,]0+$", r"\1", id)


def _parse(text: str, separator: str) -> list[list[str]]:
    """Split a text into cells. A table beyond the limits is cut off after its first row or column too many."""
    csv.field_size_limit(max(len(text), csv.field_size_limit()))  # Moodle's "Online text" can have any length
    rows = csv.reader(io.StringIO(text, newline=""), delimiter=separator)
    return [row[: MAX_COLUMNS + 1] for row in itertools.islice(rows, MAX_ROWS + 1)]


def _plausibility(table: list[list[str]], meanings: Meanings) -> tuple[int, int, bool]:
    """Rank the tables that different separators give: by their known columns, then by whether all rows fit them."""
    header = find_header(table, meanings.columns)
    return header.named, len(header.kinds), all(len(row) <= len(table[header.row]) for row in table)
