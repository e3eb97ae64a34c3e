"""Moodle. Paths in this module are those of its source, below mod/assign/."""

from __future__ import annotations

import re
from collections.abc import Sequence

from labgrade.base.spelling import letters
from labgrade.platforms.common import ClassList, ExportName, Gradebook, HandedInFile, Platform, Score, Status

MAX_SECONDS_APART = 60  # between two files of one download

# "Jane Doe_1234567_assignsubmission_file_raft.py"; a student's folder has nothing after "file" or "file_".
# The first number counts, because everything after it is the student's own choice. In a group assignment the name and
# the number are the group's, and "Default group" has no number.
FILE_NAME = re.compile(
    r"(?P<student>[^.].*?)(?:_(?P<id>\d+))?_assignsubmission_(?:file|(?P<text>onlinetext))(?:_(?P<file>.*))?", re.DOTALL
)
TIME = re.compile(r"-|.{0,40}\d{4}.{0,30}\d:\d\d.{0,10}")  # "Friday, 18 December 2026, 9:15 PM", or none
PARENTHESES = re.compile(r"[(\uff08].+[)\uff09]$")  # at the end of a text; Chinese has wide ones

# Texts of a worksheet in several languages, in the form of `letters`
NO_SUBMISSION = re.compile(
    "nosubmission|keineabgabe|pasdetravailremis|sinentrega|geeningestuurdeopdracht|nenhumenvio|naosubmetido"
)
NO = re.compile("no|nein|non|nee|nej|nei|nie|ne|nem|nao|nu|ei|нет|否|いいえ")

COLUMNS = ("Identifier", "Full name", "Grade", "Last modified (grade)")


class Moodle(Platform):
    name, title = "moodle", "Moodle"
    exports_folders = numbers_groups = keeps_full_names = lists_status = lists_groups = True
    list_name = "grading worksheet"
    place_of_maximum = 'the column "Maximum grade"'

    def readings(self, text: str) -> list[ExportName]:
        if not (found := FILE_NAME.fullmatch(text)):
            return []
        number, file = found["id"] or "", found["file"] or ""
        return [ExportName(found["student"], number, False, file, self, text=bool(found["text"]))]

    def came_after(self, new: HandedInFile, old: HandedInFile) -> bool:
        return new.time - old.time > MAX_SECONDS_APART

    def feedback_name(self, student: str, id: str, upload: int) -> str:
        """The number must be the exported file's, even if it is a group's (feedback/file/importziplib.php)."""
        name = " ".join(re.findall(r"[^\W_]+", student)) or "Participant"
        return f"{name}_{id}_assignfeedback_file_feedback.html" if id else ""

    def has_exported(self, table: ClassList) -> bool:
        return {"participant", "status"} <= set(table.columns.values())

    def status(self, table: ClassList, row: int) -> Status:
        """Read the status in the language of the course (gradingtable.php).

        Only a draft has a remark in parentheses: "Draft (not submitted)", "Entwurf (nicht abgegeben)". Without a
        submission there is a dash in "Last modified (submission)", the first of the two titles with parentheses.
        """
        if not (parts := _parts_of_status(table, row)):
            return ""
        times = [table.cell(row, c) for c, title in enumerate(table.titles) if PARENTHESES.search(title)]
        if PARENTHESES.search(parts[0]):
            return "draft"
        if NO_SUBMISSION.fullmatch(letters(parts[0])) or (len(times) == 2 and times[0] == "-"):
            return "no submission"
        return "submitted"

    def is_late(self, table: ClassList, row: int) -> bool | None:
        """Read "Submitted for grading - 2 hours late - Extension granted until: ...".

        A part with a number that is no year is the delay: only extensions have years. Without a submission, this
        part counts the time up to the worksheet's download.
        """
        if self.status(table, row) in ("", "no submission"):
            return None
        return any(
            re.search(r"\d", part) and not re.search(r"\d{4}", part) for part in _parts_of_status(table, row)[1:]
        )

    def maximum_cells(self, table: ClassList, row: int, column: int) -> list[str]:
        return [*table.cells(row, "max"), table.cell(row, column + 1)]

    def is_locked(self, table: ClassList, row: int, column: int) -> bool:
        """The column "Grade can be changed" follows the maximum, or the state of a marking workflow after it."""
        titled = [c for c, title in enumerate(table.titles) if letters(title) == "gradecanbechanged"]
        return any(NO.fullmatch(letters(table.cell(row, c))) for c in titled or (column + 2, column + 3))

    def required_columns(self, table: ClassList, rows: Sequence[int]) -> list[int]:
        """Find "Last modified (grade)", which has another title in each language."""
        grade_titles = tuple(f"({table.titles[c].lower()})" for c, kind in table.columns.items() if kind == "grade")
        by_title = [c for c, title in enumerate(table.titles) if title.lower().endswith(grade_titles)]
        return by_title or [c for c in range(len(table.titles)) if all(TIME.fullmatch(table.cell(r, c)) for r in rows)]

    def gradebook(self, scores: Sequence[Score], maximum: float, assignment: str) -> Gradebook:
        """An offline grading worksheet, for "Upload grading worksheet" (feedback/offline/importgradeslib.php).

        Moodle expects the titles in the language of the person who uploads the file. A dash as the time means that
        there is no grade yet. Moodle skips a grade above the assignment's maximum.
        """
        advice = (
            f"set your language in Moodle to English first, and the assignment's maximum grade to {maximum:g}. For "
            "another maximum or a group assignment, pass the grading worksheet with --roster instead: this file would "
            "have the groups' numbers, which may be other students' numbers"
        )
        return Gradebook(COLUMNS, [[f"Participant {id}", name, points, "-"] for name, id, points in scores], advice)

    def advice_on_zeros(self, students: Sequence[str]) -> list[str]:
        names = ", ".join(dict.fromkeys(students))
        return [f"Moodle 5.2 and later do not import a score of 0: enter it by hand for {names}"] if names else []


def _parts_of_status(table: ClassList, row: int) -> list[str]:
    return [
        part.strip() for cell in table.cells(row, "status")[:1] for part in re.split(r" [-\u2013\u2014](?= |$)", cell)
    ]
