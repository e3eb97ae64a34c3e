"""Write all outputs of a grades folder: the spreadsheets, the pages, and the files to upload."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import replace

from labgrade.base.errors import GradingError
from labgrade.base.scratch import keep_only, update_file
from labgrade.results.agenda import Agenda, make_agenda
from labgrade.results.class_results import ClassResults
from labgrade.results.failure_files import take_failure_files
from labgrade.results.grade_tables import write_grade_tables
from labgrade.results.grades import without_secrets
from labgrade.results.gradescope_results import gradescope_results
from labgrade.results.pages import feedback_page, write_class_pages
from labgrade.results.texts import describe_grade
from labgrade.results.uploads import Upload
from labgrade.store.folder_lock import mark_results_written
from labgrade.store.grades_folder import GROUPS, ROSTER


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

    write_grade_tables(out, grades, course.grading)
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
