"""CSV files with scores to upload: `scores.csv` for a class list, or else `moodle.csv` and `canvas.csv`.

A platform imports every cell that it understands, and an empty one clears a grade or a comment. So these files have
only the columns that identify students and this assignment's score, and only the students who have a score.

`moodle.csv` is an offline grading worksheet for an assignment's "Upload grading worksheet". Moodle needs the columns
`Identifier`, `Grade` and `Last modified (grade)`, and expects their names in the language of the person who uploads the
file (mod/assign/feedback/offline/importgradeslib.php). The identifier is "Participant 1234", with the number from the
names of exported files. In a group assignment this is the group's number, which the import does not know. A dash as the
time means that there is no grade yet. Moodle skips a grade above the assignment's maximum.

`canvas.csv` is for the Gradebook's "Import". Its columns are `Student`, `ID`, `SIS User ID`, `SIS Login ID`, `Section`
and the assignment's name, if possible with its number in parentheses. The second row begins with `Points Possible`
(lib/gradebook_importer.rb). Canvas finds a student by `ID`, the first number in the names of exported files. The names
of anonymous submissions have no such number.

`scores.csv` has the encoding, the separator and the titles of the class list.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.scratch import replace_file
from labgrade.results.grades import Grade
from labgrade.students.matching import Matches
from labgrade.students.roster import Roster, Student
from labgrade.students.roster_columns import IDENTIFYING
from labgrade.students.score_column import ScoreColumn, scaled

MOODLE = ("Identifier", "Full name", "Grade", "Last modified (grade)")
CANVAS = ("Student", "ID", "SIS User ID", "SIS Login ID", "Section")
MOODLE_TIME = re.compile(r"-|.{0,40}\d{4}.{0,30}\d:\d\d.{0,10}")  # "Friday, 18 December 2026, 9:15 PM", or none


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


def write_moodle(file: Path, grades: Sequence[Grade]) -> list[str]:
    """Write the grades of submissions from Moodle, or remove the file. Return what to do there. Raises OSError."""
    if not grades:
        file.unlink(missing_ok=True)
        return []
    write_csv(file, MOODLE, [[f"Participant {g.id}", g.student, _score(g), "-"] for g in grades])
    return [
        f"upload {file}: set your language in Moodle to English first, and the assignment's maximum grade to "
        f"{_max_score(grades[0]):g}. For a group assignment, pass the grading worksheet with --roster instead: this "
        "file would have the groups' numbers, which may be other students' numbers"
    ]


def write_canvas(file: Path, grades: Sequence[Grade], grading: Grading) -> list[str]:
    """Write the grades of submissions from Canvas, or remove the file. Return what to do there. Raises OSError."""
    named, advice = [g for g in grades if g.id.isdigit()], []
    if named:
        points = ["    Points Possible", "", "", "", "", _max_score(named[0])]
        header = [*CANVAS, grading.assignment or f"Raft lab {grading.parts}".strip()]
        write_csv(file, header, [points, *([g.student, g.id, "", "", "", _score(g)] for g in named)])
        advice.append(f"upload {file} to Canvas. For a group assignment, pass --roster and --groups instead")
    else:
        file.unlink(missing_ok=True)
    if anonymous := len(grades) - len(named):
        advice.append(
            f"Canvas cannot import grades of anonymous submissions: enter {anonymous} from grades.csv by hand"
        )
    return advice


def _score(g: Grade) -> float:
    return scaled(g.score, g.max_score, g.max_in_class_list)


def _max_score(g: Grade) -> float:
    return g.max_in_class_list or g.max_score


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
            advice.append(f"{student.label_with_row} has no score yet: it may be that of {' or '.join(names)}")
            continue
        try:
            cells[student] = column.cell(student, found[0].score, found[0].max_score)
        except ValueError as e:
            advice.append(
                f"{roster.file}: {e}, so scores are missing: write it like 100, and pass the list to `return`"
            )
    return cells, list(dict.fromkeys(advice))


def write_scores(file: Path, roster: Roster, column: ScoreColumn, cells: Mapping[Student, str]) -> None:
    """Write the scores in the form of the class list. Raises OSError."""
    kept = sorted({*_identifying_columns(roster), column.index})
    scores = {roster.header: column.title} | {student.row: cell for student, cell in cells.items()}
    rows = [[score if c == column.index else roster.cell(row, c) for c in kept] for row, score in scores.items()]
    if roster.points_possible:
        rows.insert(1, ["".join(roster.points_possible[c : c + 1]) for c in kept])
    text = io.StringIO(newline="")
    writer = csv.writer(text, delimiter=roster.separator, lineterminator=roster.newline)
    writer.writerows(map(without_formula, row) for row in rows)
    replace_file(file, roster.mark + text.getvalue().encode(roster.encoding, errors="replace"))


def _identifying_columns(roster: Roster) -> list[int]:
    """The columns that identify students, and the others that the platform's import requires."""
    columns = [c for c, kind in roster.columns.items() if kind in (*IDENTIFYING, "required")]
    if roster.platform != "moodle":
        return columns
    # "Last modified (grade)" has another title in each language
    grade_titles = tuple(f"({roster.titles[c].lower()})" for c, kind in roster.columns.items() if kind == "grade")
    by_title = [c for c, title in enumerate(roster.titles) if title.lower().endswith(grade_titles)]
    by_content = [
        c
        for c in range(len(roster.titles))
        if all(MOODLE_TIME.fullmatch(roster.cell(x.row, c)) for x in roster.students)
    ]
    return [*columns, *(by_title or by_content)]
