"""Write all outputs of a grades folder: the spreadsheets, the pages, and the files to upload."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import replace

from labgrade.base.errors import GradingError
from labgrade.base.policy import Grading
from labgrade.base.scratch import keep_only, update_file
from labgrade.results.agenda import Agenda, make_agenda
from labgrade.results.class_results import ClassResults
from labgrade.results.failure_files import take_failure_files
from labgrade.results.gradebooks import write_csv
from labgrade.results.grades import Grade, could_not_be_graded, paper_summary, without_secrets
from labgrade.results.gradescope_results import gradescope_results
from labgrade.results.pages import feedback_page, write_class_pages
from labgrade.results.texts import describe_grade, first_failure
from labgrade.results.uploads import Upload
from labgrade.store.folder_lock import mark_results_written
from labgrade.store.grades_folder import GROUPS, ROSTER

SCHEMA = 5  # of grades.json


def publish(results: ClassResults) -> tuple[Agenda, list[str]]:
    """Return the agenda, and a line for each file to upload. Raises GradingError and OSError."""
    course, grades = results.course, list(results.grades.values())
    out = course.out
    if not grades:
        raise GradingError(f"{out} has no submissions: run `grade` first")
    for name in course.everybody.keys() - course.counting.keys():
        shutil.rmtree(out / name, ignore_errors=True)
    upload = Upload(results)
    upload.write_scores()
    upload.write_feedback(_write_submissions(results))
    agenda = make_agenda(results)
    agenda = replace(agenda, notes=[*agenda.notes, *upload.notes])
    write_class_pages(out, grades, course.grading, agenda)

    whole = {"schema": SCHEMA, "settings": course.grading, "submissions": list(map(_as_json, grades))}
    update_file(out / "grades.json", json.dumps(whole, default=vars).encode())
    rows = [_row(g, course.grading) for g in grades]
    write_csv(out / "grades.csv", list(rows[0]), map(dict.values, rows), "utf-8-sig")
    for name, roster in {ROSTER: course.roster, GROUPS: course.lists.groups}.items():
        if roster:
            update_file(out / name, roster.data)
    mark_results_written(out)
    return agenda, upload.files


def _write_submissions(results: ClassResults) -> Iterator[tuple[str, bytes]]:
    """Write the folder of each submission, and yield its page. All pages of a class may not fit into memory."""
    grading = results.course.grading
    for name, g in results.grades.items():
        folder = results.course.out / name
        folder.mkdir(exist_ok=True)
        files = take_failure_files(results.trials.submissions[name].folder, g)
        for kind in ("logs", "pictures"):
            if own := [file.removeprefix(f"{kind}/") for file in files if file.startswith(f"{kind}/")]:
                keep_only(folder / kind, own)
            elif (folder / kind).exists():
                shutil.rmtree(folder / kind)
        page = feedback_page(g, grading, files)
        text = "\n".join(describe_grade(without_secrets(g), grading.scoring))
        files["results.json"] = json.dumps(gradescope_results(g, grading.scoring)).encode()
        files["feedback.txt"] = f"{text}\n".encode(errors="replace")
        files["feedback.html"] = page
        for file, data in files.items():
            update_file(folder / file, data)
        yield name, page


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
    return row | {"hours_late": "" if g.hours_late is None else g.hours_late, "kept": g.kept}
