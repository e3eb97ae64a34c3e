"""Canvas. Paths in this module are those of its source.

Canvas joins a name, the user's number, the upload's number and the student's name for the file with underscores, so a
name can have several readings (labgrade.students.readings). Without a class list, the grader also asks about a file
whose own name begins with a number, such as `2026_raft.py`. A name without a letter, as in `7_3456_7890_raft.py`, may
be a date. It counts as a Canvas name only if it contains LATE, or if the class list supports this reading.

If a student uploads `messages.py` again, Canvas calls it `messages-1.py`, and after `-7` it appends a UUID. The grader
removes both suffixes, so that the student's files can import each other.
"""

import re
from collections.abc import Collection, Sequence

from labgrade.base.spelling import letters
from labgrade.platforms.common import ClassList, ExportName, Platform

# "doejane_LATE_12345_67890_raft.zip" (lib/content_zipper.rb): the name of the student or the group, whether it is late,
# the user's ID, the attachment's ID, and the student's name for the file. Each upload has a new attachment ID, of at
# least four digits. This tells Canvas's names from names such as "lab_2024_12_ann.py".
AFTER_STUDENT = re.compile(r"(?P<late>_LATE)?_(?P<id>[1-9]\d*)_(?P<upload>[1-9]\d{3,})_(?P<file>.+)", re.DOTALL)
# "LATE_anon_Ab3xY_67890_raft.zip", if the assignment is graded anonymously.
ANONYMOUS = re.compile(r"(?P<late>LATE_)?(?P<id>anon_[A-Za-z0-9]{5})_(?P<upload>[1-9]\d{3,})_(?P<file>.+)", re.DOTALL)
# "doejane_LATE_12345_text.html" and "anon_Ab3xY_link.html": a text entry or a website's URL has no attachment.
TYPED = re.compile(
    r"(?:(?P<student>[^\s.]+?)_)??(?P<late>LATE_)?(?P<id>[1-9]\d*|anon_[A-Za-z0-9]{5})_(?P<file>(?:text|link)\.html)"
)
# Canvas makes a file's name unique with -1 to -7, and after that with a UUID (app/models/attachment.rb). A long
# number is the student's own, as in the backup "raft-20261201.py".
UNIQUE_ENDING = re.compile(r"-([1-9]\d?|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})(?=(\.\w+)*$)")
ASSIGNMENT_NUMBER = re.compile(r"\s*\(\d+\)$")  # ends the title of an assignment's column: "Raft (4711)"
STUDENT_COLUMNS = (
    *("LastName", "FirstName", "Student", "ID", "SIS User ID", "SIS Login ID"),
    *("Integration ID", "Root Account", "Section"),
)


class Canvas(Platform):
    name, title = "canvas", "Canvas"
    numbers_uploads = marks_late_files = True
    user_column = "id"
    list_name = "gradebook"
    about_unknown_delay = (
        "Canvas only marks files as LATE, but it can deduct points for each day itself: set Late Policies in the "
        "Gradebook's settings, and remove late_penalty from the policy"
    )
    place_of_maximum = 'the row "Points Possible"'

    def readings(self, text: str) -> list[ExportName]:
        """A group's name may end in a number, and a student's name for a file may begin with one.

        So "team_12_3456_7890_raft.py" is from the user 3456 of "Team_12", or from the user 12 of "Team". Two kinds of
        name are unusual. A name without a letter may be a date, as in "2026_12_2501_ada.py". And Canvas removes the
        underscores around a number inside a name, though not if a space stands between them.
        """
        anonymous = ANONYMOUS.fullmatch(text)
        found = [self._reading("", anonymous)] if anonymous else []
        for underscore in re.finditer("_", text):
            student = text[: underscore.start()]
            if re.search(r"[\s.]", student) or "LATE" in student.split("_"):
                break
            if rest := AFTER_STUDENT.fullmatch(text, underscore.start()):
                may_be_date = not rest["late"] and not re.search(r"[^\W\d_]", student)
                is_unusual = bool(anonymous or may_be_date or re.search(r"_\d+_", student))
                found.append(self._reading(student, rest)._replace(is_unusual=is_unusual))
        typed = TYPED.fullmatch(text)
        if typed and not anonymous and "_LATE_" not in (typed["student"] or ""):
            name = ExportName(typed["student"] or "", typed["id"], bool(typed["late"]), typed["file"], self, text=True)
            found.append(name._replace(is_unusual=not name.student and name.id.isdigit()))
        return found

    def _reading(self, student: str, found: re.Match[str]) -> ExportName:
        return ExportName(student, found["id"], bool(found["late"]), found["file"], self, int(found["upload"]))

    def own_name(self, file: str) -> str:
        return UNIQUE_ENDING.sub("", file)

    def repetition(self, file: str) -> int:
        ending = UNIQUE_ENDING.search(file)
        if ending is None:
            return 0
        return int(ending[1]) if ending[1].isdigit() else 100  # a UUID comes after all numbers

    def feedback_name(self, student: str, id: str, upload: int) -> str:
        """The first two numbers must be the user's, and that of a file in the user's last attempt.

        "Re-Upload Submissions" gives the page to every member of the user's group (app/models/abstract_assignment.rb).
        """
        if not upload:
            return ""
        name = re.sub(r"^(\d*)$", r"group\1", letters(student))
        return f"{name}_{id}_{upload}_feedback.html" if id.isdigit() else f"{id}_{upload}_feedback.html"

    def has_exported(self, table: ClassList) -> bool:
        """People delete the row "Points Possible" before they sort a gradebook. Its titles remain."""
        titles = set(table.titles)
        has_gradebooks_titles = {"ID", "Section"} <= titles and {"SIS User ID", "SIS Login ID"} & titles
        return bool(table.points_possible or has_gradebooks_titles)

    def is_test_student(self, name: str) -> bool:
        return name in ("Student, Test", "Test Student", "studenttest")  # in one column, in two, and in a file's name

    def score_columns(self, table: ClassList, assignment: str) -> tuple[list[int], list[int]]:
        columns = [c for c, title in enumerate(table.titles) if ASSIGNMENT_NUMBER.search(title)]
        fitting = [c for c in columns if assignment in ("", ASSIGNMENT_NUMBER.sub("", table.titles[c]))]
        if len(fitting) == 1 or self.needs_score_column(table):
            return fitting, columns
        return super().score_columns(table, assignment)

    def assignment_in(self, title: str) -> str:
        """An assignment keeps its number if it is renamed."""
        number = ASSIGNMENT_NUMBER.search(title)
        return number[0].strip() if number else ""

    def upload_order(self, titles: Sequence[str], columns: Sequence[int]) -> list[int]:
        """The import recognises the student's columns only at their usual places (lib/gradebook_importer.rb)."""
        first = [c for title in STUDENT_COLUMNS for c in columns if titles[c : c + 1] == [title]]
        return first + [column for column in columns if column not in first]

    def needs_score_column(self, table: ClassList) -> bool:
        """A gradebook that somebody has edited may get a new column, like any other table."""
        return bool(table.points_possible)

    def maximum_cells(self, table: ClassList, row: int, column: int) -> list[str]:
        return [*table.points_possible[column : column + 1], *table.cells(row, "max")]

    def advice_on_excused(self, cells: Collection[str]) -> str:
        if "N/A" not in cells:
            return super().advice_on_excused(cells)
        return (
            "Canvas also writes N/A if an assignment is not assigned to a student, or is anonymous and not posted. "
            "To give a score, change that on Canvas, and pass a new gradebook to `return`"
        )
