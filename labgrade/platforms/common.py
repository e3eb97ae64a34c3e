"""The interface of a platform, and the values that it takes and returns."""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, tzinfo
from pathlib import Path
from typing import Literal, NamedTuple, Protocol

from labgrade.base.delay import Delay
from labgrade.base.spelling import letters

Status = Literal["", "submitted", "draft", "reopened", "no submission", "unknown"]
"""The state of a student's last attempt: "" if the class list does not tell, "unknown" if its words are unknown."""

NOT_HANDED_IN: tuple[Status, ...] = ("draft", "no submission")


class ClassList(Protocol):
    """The table of a class list (labgrade.students.roster.Roster)."""

    rows: list[list[str]]
    header: int  # the row with the titles
    titles: list[str]
    columns: dict[int, str]  # the kinds of the columns that are understood (labgrade.students.roster_columns)
    unknown: list[int]  # the other columns that have a title
    own_deadline_columns: list[int]  # as `Platform.own_deadline_columns` has found them
    points_possible: list[str]  # Canvas's row with the maximum scores; empty if there is none
    statuses: Mapping[str, Status]  # the staff's explanations, by their texts in the form of `letters`

    def cell(self, row: int, column: int) -> str: ...
    def cells(self, row: int, *kinds: str) -> list[str]: ...


class Platform:
    """A course platform. The defaults describe files and class lists that people have made; that platform is false."""

    name = ""  # in stored files
    title = ""  # in messages
    numbers_uploads = False  # whether each uploaded file has a number of its own, which grows with time
    numbers_groups = False  # whether the number in the name of a group's file is the group's, and not a member's
    marks_late_files = False  # whether a file's name tells that it is late
    keeps_full_names = False  # whether a file's name spells the student's name as people do
    lists_status = False  # whether its class list describes each student's last attempt
    lists_groups = False  # whether its class list has the groups in which students hand in
    rounds_grades = False  # whether its class list may show a grade with fewer decimals than were uploaded
    risk_of_old_list = "the upload may overwrite it"  # if a grade has changed since the class list's download
    user_column = "canvasuserid"  # the title of a class list's column with Canvas's numbers, in the form of `letters`
    list_name = "class list"  # the platform's term
    about_unknown_delay = ""  # a sentence for the question about a late submission's hours
    place_of_maximum = "a column Max points"  # where the class list has the assignment's maximum

    def __bool__(self) -> bool:
        return bool(self.name)

    def __repr__(self) -> str:
        return f"<platform {self.name!r}>"

    # -- exported files

    def readings(self, text: str) -> list[ExportName]:
        """Each way to read a text as the name of an exported file, the most usual first."""
        return []

    def own_name(self, file: str) -> str:
        """The student's name for a file that the platform calls `file`, apart from what it puts before the name."""
        return file

    def repetition(self, file: str) -> int:
        """A number that the platform raises in a file's name whenever a student uploads the same name again."""
        return 0

    def feedback_name(self, student: str, id: str, upload: int) -> str:
        """The name under which the platform finds the submission of a feedback page; "" if there is none."""
        return ""

    # -- class lists

    def has_exported(self, table: ClassList) -> bool:
        """Whether a table is this platform's class list."""
        return False

    def unread_columns(self, table: ClassList) -> tuple[str, list[int]] | None:
        """The English title of a column that this platform's class list needs, and the unknown columns that may be it.

        None if the table lacks no such column, or does not look like this platform's.
        """
        return None

    def own_deadline_columns(self, table: ClassList) -> list[int]:
        """The columns with deadlines that the platform has already applied in its verdict on lateness."""
        return []

    def is_test_student(self, name: str) -> bool:
        """Whether a row is the platform's own."""
        return name == "Student, Test"  # Canvas's, which people copy into their own lists

    def status(self, table: ClassList, row: int) -> Status:
        """Whether a student has handed something in."""
        return ""

    def status_text(self, table: ClassList, row: int) -> str:
        """The words from which `status` is read."""
        return ""

    def time_of_attempt(self, table: ClassList, row: int) -> str:
        """The time of a student's last attempt as the class list writes it; "" if the list lacks it."""
        return "".join(table.cells(row, "submitted")[:1])

    def submitted_at(self, table: ClassList, row: int) -> datetime | None:
        """Read `time_of_attempt` in the platform's own format; None if that is impossible."""
        return None

    def times_of_changes(self, table: ClassList, row: int) -> tuple[datetime | None, datetime | None]:
        """The times at which a student's attempt and its grade have last changed, as far as the row shows them."""
        return None, None

    def own_deadline(self, table: ClassList, row: int) -> datetime | None:
        """The deadline that the platform has applied to a student; None if the row does not show it."""
        return None

    def delay(self, table: ClassList, row: int) -> Delay | None:
        """How late a student was, according to a row without dates; None if the row does not tell."""
        return None

    def score_columns(self, table: ClassList, assignment: str) -> tuple[list[int], list[int]]:
        """The columns that may take this assignment's scores, and all columns with scores."""
        columns = [c for c, kind in table.columns.items() if kind == "grade"]
        return columns, columns

    def assignment_in(self, title: str) -> str:
        """Identify the assignment whose scores a column with this title has; "" if the title does not tell."""
        return letters(title)

    def is_attempt_ungraded(self, table: ClassList, row: int) -> bool:
        """Whether a row shows that nobody has given or cleared a grade since the student has last handed in."""
        return False

    def needs_score_column(self, table: ClassList) -> bool:
        """Whether the scores must go into a column that the class list already has."""
        return bool(self)

    def maximum_cells(self, table: ClassList, row: int, column: int) -> list[str]:
        """The cells that may have a student's maximum for the scores in `column`. The first one counts."""
        return table.cells(row, "max")

    def is_locked(self, table: ClassList, row: int, column: int) -> bool:
        """Whether the platform's import will skip a student's score in `column`."""
        return False

    # -- uploads

    def required_columns(self, table: ClassList, rows: Sequence[int]) -> list[int]:
        """The columns that the import requires, apart from those with known titles. `rows` are the students'."""
        return []

    def upload_order(self, titles: Sequence[str], columns: Sequence[int]) -> list[int]:
        """Sort the columns of an upload as the import needs them."""
        return list(columns)

    def cell_to_upload(self, cell: str, downloaded: datetime, zone: tzinfo | None) -> str:
        """A cell of `required_columns` in a form that the import understands.

        `downloaded` is the date of the class list, and `zone` the zone of its times, if the policy names it.
        """
        return cell

    def advice_on_excused(self, cells: Collection[str]) -> str:
        """Say how the staff can give a score to students who are excused with these cells."""
        return "To give a score, clear the cell, pass the list to `return`, and `accept` the score"

    def advice_on_zeros(self, students: Sequence[str]) -> list[str]:
        """Return advice for the staff about the students who have 0 points."""
        return []


NO_PLATFORM = Platform()


class ExportName(NamedTuple):
    """The facts in the name of an exported file. Any other name is the file's own, and says nothing else."""

    student: str  # or the group
    id: str  # digits, "anon_Ab3xY" from an anonymous assignment in Canvas, or "" for Moodle's default group
    late: bool
    file: str  # the student's own name for it
    platform: Platform = NO_PLATFORM
    upload: int = 0  # Canvas's number for the file: a newer file has a greater one
    text: bool = False  # a text or a link that the student has typed into the platform's page
    is_unusual: bool = False  # whether this reading counts only if the class list supports it

    @classmethod
    def plain(cls, text: str) -> ExportName:
        """Read a name as the file's own."""
        return cls("", "", False, text)

    @property
    def sender(self) -> str:
        """The name and the number, which tell this reading of a file's name from all others."""
        return f"{self.student}_{self.id}"

    @property
    def who(self) -> tuple[Platform, str, str] | None:
        """The student, as an export identifies them; None if the name is no exported file's."""
        return (self.platform, self.id, self.student) if self.platform else None


class HandedInFile(NamedTuple):
    """A file or folder, with the reading of its name that counts."""

    path: Path
    name: ExportName

    @property
    def own_name(self) -> str:
        return self.name.platform.own_name(self.name.file)
