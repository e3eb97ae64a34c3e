"""The column of a class list that takes the scores, and the scale on which they stand there."""

import contextlib
import functools
import math
import re

from labgrade.base.errors import GradingError
from labgrade.students.roster import Roster
from labgrade.students.roster_columns import title_key
from labgrade.students.student import Student


class ScoreColumn:
    """The column that --column names, or that is called `assignment`, or else the only one for scores, or a new one.

    Raises GradingError if the scores could belong into several columns, or a platform's list has no column for them.
    """

    def __init__(self, roster: Roster, assignment: str) -> None:
        self._roster = roster
        self.index = _find_column(roster, assignment)
        self._maximums = {self._own_maximum_cell(student) for student in roster.students} - {""}
        listed_title = "".join(roster.titles[self.index : self.index + 1])
        self.title = listed_title or assignment or "Score"
        self.assignment = roster.platform.assignment_in(listed_title)  # tells it from others; "" if nothing does

    @property
    def exists(self) -> bool:
        """Whether the class list has this column, and therefore shows grades."""
        return self.index < len(self._roster.titles)

    def is_excused(self, student: Student) -> bool:
        return self._roster.cell(student.row, self.index).upper() in ("EX", "EXCUSED", "N/A")

    def grade(self, student: Student) -> str:
        """The grade that the class list has for a student, as `plain_grade` writes it; "" if it has none."""
        return plain_grade(self._without_thousands(self._grade_cell(student)))

    def _grade_cell(self, student: Student) -> str:
        cell = self._roster.cell(student.row, self.index)
        return cell if cell.strip("-") else ""

    def is_equal(self, grade: str, points: float) -> bool:
        """Whether a grade is this number, as far as the class list shows its decimals."""
        try:
            return abs(float(grade) - points) <= self._rounding
        except ValueError:  # a letter, for example
            return False

    @functools.cached_property
    def _rounding(self) -> float:
        """The most by which a listed grade may differ from the uploaded one. Moodle rounds as the course has set."""
        if not self._roster.platform.rounds_grades:
            return 0.0
        cells = map(self._grade_cell, self._roster.students)
        decimals = max((len("".join(re.split("[.,]", cell)[1:])) for cell in cells), default=0)
        return 0.501 * 0.1**decimals

    def is_locked(self, student: Student) -> bool:
        """Whether the platform's import will skip the student's score."""
        return self._roster.platform.is_locked(self._roster, student.row, self.index)

    def maximum(self, student: Student) -> float:
        """The most points that a student can get here; 0 if the class list does not tell, or has no valid number."""
        with contextlib.suppress(ValueError):
            return self._read_maximum(self._maximum_cell(student))
        return 0.0

    def cell(self, student: Student, score: float, max_score: float) -> str:
        """A score on the student's scale, with a decimal comma if the class list has one. Raises ValueError."""
        written = self._maximum_cell(student)
        text = f"{scaled(score, max_score, self._read_maximum(written)):g}"
        written = self._without_thousands(written)
        has_comma = "," in written or ("." not in written and self._roster.separator == ";")
        return text.replace(".", ",") if has_comma else text

    def _maximum_cell(self, student: Student) -> str:
        """An empty cell stands for the maximum that all other students have. Raises ValueError if they differ."""
        own = self._own_maximum_cell(student)
        if not own and len(self._maximums) > 1:
            raise ValueError(f"row {student.row + 1} has no maximum score")
        return own or "".join(self._maximums)

    def _own_maximum_cell(self, student: Student) -> str:
        return next(iter(self._roster.platform.maximum_cells(self._roster, student.row, self.index)), "")

    def _read_maximum(self, written: str) -> float:
        if not written:
            return 0.0
        with contextlib.suppress(ValueError):
            if 0 < (points := float(self._without_thousands(written).replace(",", "."))) < math.inf:  # nor is "nan"
                return points
        raise ValueError(f"{written!r} is not a valid maximum score")

    def _without_thousands(self, number: str) -> str:
        """Moodle and Canvas never separate thousands, so "100,000" is 100 with three decimals there.

        In any other list "1,000" is 1000, and so is "1.000" if semicolons separate the columns, as in countries with a
        decimal comma. "0,500" has decimals.
        """
        separators = "[.,]" if self._roster.separator == ";" else ","
        return number if self._roster.platform else re.sub(rf"(?<!^0){separators}(?=\d{{3}}(?!\d))", "", number)


def plain_grade(cell: str) -> str:
    """Write a number in one way, so that "27,00" equals "27". Any other grade, such as a letter, stays as it is."""
    try:
        return f"{float(cell.replace(',', '.')):.10g}"
    except ValueError:
        return cell


def scaled(points: float, max_score: float, maximum: float) -> float:
    """Convert points of the lab, which gives up to `max_score`, to a scale that ends at `maximum`, unless that is 0."""
    return round(points * maximum / (max_score or 1) if maximum else points, 2)


def _find_column(roster: Roster, assignment: str) -> int:
    titles = roster.titles
    explained = [c for c, title in enumerate(titles) if roster.meanings.columns.get(title_key(title)) == "grade"]
    if assignment and assignment in titles and (not explained or titles.index(assignment) in explained):
        return titles.index(assignment)
    columns, choices = roster.platform.score_columns(roster, assignment)
    columns = explained or columns
    if len(columns) > 1 or (not columns and roster.platform.needs_score_column(roster)):
        names = ", ".join(repr(titles[c]) for c in choices or range(len(titles)))
        raise GradingError(f"{roster.file}: add --column 'TITLE=Score' with the column for the scores: {names}")
    return columns[0] if columns else max(map(len, roster.rows))
