"""`grades.csv` and `grades.json`: the results of all submissions, for spreadsheets and scripts."""

import json
from collections.abc import Sequence
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.scratch import update_file
from labgrade.results.gradebooks import write_csv
from labgrade.results.grades import Grade, could_not_be_graded, paper_summary
from labgrade.results.texts import first_failure

SCHEMA = 5  # of grades.json


def write_grade_tables(out: Path, grades: Sequence[Grade], grading: Grading) -> None:
    """Raises OSError."""
    whole = {"schema": SCHEMA, "settings": grading, "submissions": list(map(_as_json, grades))}
    update_file(out / "grades.json", json.dumps(whole, default=vars).encode())
    rows = [_row(g, grading) for g in grades]
    write_csv(out / "grades.csv", list(rows[0]), map(dict.values, rows), "utf-8-sig")


def _as_json(g: Grade) -> dict[str, object]:
    fields = vars(g).copy()
    score = fields.pop("final_score")
    return fields | {"score": score and round(score, 2)}


def _row(g: Grade, grading: Grading) -> dict[str, object]:
    """The cells of grades.csv, by column."""
    row: dict[str, object] = {"submission": g.name, "student": g.student, "id": g.id, "late": "late" if g.late else ""}
    row |= {"score": "" if g.final_score is None else round(g.final_score, 2), "max_score": g.max_score}
    for t in g.tests:
        row |= {f"{t.test} passed": t.passed, f"{t.test} trials": t.trials}
    if grading.paper != "off":
        row["paper"] = paper_summary(g)
    row |= {"look at": "; ".join(g.look), "first failure": first_failure(g), "names": g.names, "graded": g.solution}
    row["withheld"] = g.withheld or "it could not be graded" * could_not_be_graded(g)
    row |= {"hours_late": "" if g.hours_late is None else g.hours_late, "kept": g.kept}
    row["scaled_score"] = "" if g.scaled_score is None else g.scaled_score
    row["scaled_max_score"] = g.scaled_max_score
    row["late_penalty"] = "" if g.withheld else g.penalty  # an answer may change it
    return row
