"""Write all outputs of a grades folder: the spreadsheets, the pages, and the files to upload."""

import json
import shutil
from collections.abc import Iterator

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
from labgrade.results.upload.contents import NextUpload, copy_to_top, ready_upload
from labgrade.results.upload.steps import UploadSteps
from labgrade.store.folder_lock import mark_results_written
from labgrade.store.grades_folder import FEEDBACK, GROUPS, RESERVED, ROSTER


def publish(results: ClassResults, *, writes_upload: bool = False) -> tuple[Agenda, list[str]]:
    """Return the agenda, and the next steps towards an upload. Raises GradingError and OSError."""
    course, grades = results.course, list(results.grades.values())
    out, folder = course.out, course.folder
    if not grades:
        raise GradingError(f"{out} has no submissions: run `grade` first")
    for name in {s.name for s in folder.all_versions}.difference(course.counting, RESERVED):
        shutil.rmtree(out / name, ignore_errors=True)
    with_feedback = set(results.with_feedback)
    keep_only(out / FEEDBACK, [f"{name}.html" for name in with_feedback])
    for name, page in _write_submissions(results):
        if name in with_feedback:
            update_file(out / FEEDBACK / f"{name}.html", page)
    agenda = make_agenda(results)
    write_class_pages(out, grades, course.grading, agenda)
    write_grade_tables(out, grades, course.grading)
    for name, roster in {ROSTER: course.roster, GROUPS: course.lists.groups}.items():
        if roster:
            update_file(out / name, roster.data)
        else:
            (out / name).unlink(missing_ok=True)

    steps, contents = UploadSteps(results), NextUpload(results)
    if writes_upload and contents:
        upload = contents.write()
        copy_to_top(upload, out)
        lines = steps.after_writing(upload, contents)
    else:
        ready = None if contents else ready_upload(results)
        copy_to_top(ready, out)
        lines = steps.without_writing(contents, ready)
    mark_results_written(out, folder.digest)
    return agenda, lines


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
