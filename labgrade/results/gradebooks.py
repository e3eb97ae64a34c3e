"""`scores.csv`, the file with the scores to upload.

A platform imports every cell that it understands, and an empty one clears a grade or a comment. So this file has
only the columns that identify students and this assignment's score, and only the rows that change a grade.

It has the encoding, the separator and the titles of the class list.
"""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import tzinfo
from pathlib import Path

from labgrade.base.scratch import update_file
from labgrade.store.class_lists import DatedList
from labgrade.students.roster_columns import IDENTIFYING
from labgrade.students.score_column import ScoreColumn
from labgrade.students.student import Student


def write_csv(file: Path, header: Sequence[str], rows: Iterable[Iterable[object]], encoding: str = "utf-8") -> None:
    """Write a CSV file that spreadsheets can open safely. Raises OSError."""
    text = io.StringIO(newline="")
    writer = csv.writer(text)
    writer.writerow(header)
    writer.writerows([_cell(value) for value in row] for row in rows)
    update_file(file, text.getvalue().encode(encoding, errors="replace"))


def _cell(value: object) -> str:
    """Return the first line of a value as a harmless cell."""
    return f"{value:g}" if isinstance(value, int | float) else without_formula(str(value).partition("\n")[0])


def without_formula(text: str) -> str:
    """Put a ' before a text that a spreadsheet would read as a formula. Dashes and numbers stay as they are."""
    return f"'{text}" if text.startswith(tuple("=+-@\t\r")) and not re.fullmatch(r"[-+]?[\d.,]*", text) else text


def write_scores(
    file: Path, class_list: DatedList, column: ScoreColumn, cells: Mapping[Student, str], zone: tzinfo | None = None
) -> None:
    """Write the scores in the form of the class list, whose times are in `zone`. Raises OSError."""
    downloaded, roster = class_list
    identifying = [c for c, kind in roster.columns.items() if kind in (*IDENTIFYING, "required")]
    required = roster.platform.required_columns(roster, [student.row for student in roster.students])
    kept = roster.platform.upload_order(roster.titles, sorted({*identifying, *required, column.index}))
    rows = [[column.title if c == column.index else roster.cell(roster.header, c) for c in kept]]
    for student, score in cells.items():
        row = {c: roster.cell(student.row, c) for c in kept}
        row |= {c: roster.platform.cell_to_upload(row[c], downloaded, zone) for c in required}
        rows.append([score if c == column.index else row[c] for c in kept])
    if roster.points_possible:
        rows.insert(1, ["".join(roster.points_possible[c : c + 1]) for c in kept])
    text = io.StringIO(newline="")
    writer = csv.writer(text, delimiter=roster.separator, lineterminator=roster.newline)
    writer.writerows(map(without_formula, row) for row in rows)
    update_file(file, text.getvalue().encode(roster.encoding, errors="replace"))
