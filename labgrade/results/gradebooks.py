"""CSV files with scores to upload: `scores.csv` for a class list, or else `moodle.csv` and `canvas.csv`.

A platform imports every cell that it understands, and an empty one clears a grade or a comment. So these files have
only the columns that identify students and this assignment's score, and only the students who have a score.

`scores.csv` has the encoding, the separator and the titles of the class list. labgrade.platforms describes the others.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file
from labgrade.platforms.common import Platform, Score
from labgrade.results.grades import Grade
from labgrade.students.matches import Matches
from labgrade.students.roster import Roster
from labgrade.students.roster_columns import IDENTIFYING
from labgrade.students.score_column import ScoreColumn, scaled
from labgrade.students.student import Student


def write_csv(file: Path, header: Sequence[str], rows: Iterable[Iterable[object]], encoding: str = "utf-8") -> None:
    """Write a CSV file that spreadsheets can open safely. Raises OSError."""
    text = io.StringIO(newline="")
    writer = csv.writer(text)
    writer.writerow(header)
    writer.writerows([_cell(value) for value in row] for row in rows)
    replace_file(file, text.getvalue().encode(encoding, errors="replace"))


def _cell(value: object) -> str:
    """Return the first line of a value as a harmless cell."""
    return f"{value:g}" if isinstance(value, int | float) else without_formula(str(value).partition("\n")[0])


def without_formula(text: str) -> str:
    """Put a ' before a text that a spreadsheet would read as a formula. Dashes and numbers stay as they are."""
    return f"'{text}" if text.startswith(tuple("=+-@\t\r")) and not re.fullmatch(r"[-+]?[\d.,]*", text) else text


def write_for_platform(
    file: Path, platform: Platform, grades: Sequence[Grade], grading: Grading
) -> tuple[str, list[str]]:
    """Write the grades of submissions from a platform, or remove the file. Raises OSError.

    Return how to upload the file, or "" if there is none; and notes on the scores that the platform will not import.
    """
    scores = [Score(g.student, g.id, scaled(g.score, g.max_score, g.max_in_class_list)) for g in grades]
    maximum = (grades[0].max_in_class_list or grades[0].max_score) if grades else 0
    assignment = grading.assignment or f"{grading.syllabus.title} {grading.parts}".strip()
    table = platform.gradebook(scores, maximum, assignment)
    if table.rows:
        write_csv(file, table.header, table.rows)
    else:
        file.unlink(missing_ok=True)
    zeros = platform.advice_on_zeros([score.student for score in scores if not score.points])
    return table.advice if table.rows else "", list(filter(None, [table.left_out, *zeros]))


def scores_of_students(
    roster: Roster, column: ScoreColumn, matches: Matches, grades: Mapping[str, Grade]
) -> tuple[dict[Student, str], list[str]]:
    """The cell of each student who has a score, and what is left to do by hand. `grades` are those to upload."""
    cells, advice = {}, []
    for student in roster.students:
        names = matches.submissions[student.who]
        found = [grades[name] for name in names if name in grades]
        if not found or column.is_excused(student):
            continue
        if len(found) < len(names) or len({g.score for g in found}) > 1:
            answer = "`remove` the submissions that should not count"
            advice.append(
                f"{student.label_with_row} has no score yet: it could come from {' or '.join(names)}. {answer}"
            )
            continue
        try:
            cells[student] = column.cell(student, found[0].score, found[0].max_score)
        except ValueError as e:
            advice.append(f"{roster.file}: {e}, so scores are missing: {_how_to_set_maximum(roster.platform)}")
    return cells, list(dict.fromkeys(advice))


def _how_to_set_maximum(platform: Platform) -> str:
    """A platform's assignment may have a scale of words, into which no edit of the class list brings a score."""
    if platform:
        return f"give the assignment points on {platform.title}, and pass a new {platform.list_name} to `return`"
    return "write it as a number such as 100, and pass the list to `return`"


def write_scores(file: Path, roster: Roster, column: ScoreColumn, cells: Mapping[Student, str]) -> None:
    """Write the scores in the form of the class list. Raises OSError."""
    identifying = [c for c, kind in roster.columns.items() if kind in (*IDENTIFYING, "required")]
    required = _required_columns(roster)
    kept = roster.platform.upload_order(roster.titles, sorted({*identifying, *required, column.index}))
    rows = [[column.title if c == column.index else roster.cell(roster.header, c) for c in kept]]
    for student, score in cells.items():
        row = {c: roster.cell(student.row, c) for c in kept}
        row |= {c: roster.platform.cell_to_upload(row[c]) or row[c] for c in required}
        rows.append([score if c == column.index else row[c] for c in kept])
    if roster.points_possible:
        rows.insert(1, ["".join(roster.points_possible[c : c + 1]) for c in kept])
    text = io.StringIO(newline="")
    writer = csv.writer(text, delimiter=roster.separator, lineterminator=roster.newline)
    writer.writerows(map(without_formula, row) for row in rows)
    replace_file(file, roster.mark + text.getvalue().encode(roster.encoding, errors="replace"))


def with_unreadable_times(roster: Roster, students: Iterable[Student]) -> list[Student]:
    """Return those of the students whose rows have a time that the platform's import cannot read."""
    required, convert = _required_columns(roster), roster.platform.cell_to_upload
    return [x for x in students if any(convert(roster.cell(x.row, column)) is None for column in required)]


def _required_columns(roster: Roster) -> list[int]:
    return roster.platform.required_columns(roster, [student.row for student in roster.students])
