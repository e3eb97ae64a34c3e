"""Convert a grades folder of version 2.0 in its place. Its copies and its trials stay as they are.

Until `grading.json` has the new format, a stopped conversion begins again, and finds all that it reads unchanged.
"""

import contextlib
import json
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import msgspec

from labgrade.base.dates import write_date
from labgrade.migration.assumptions import decide_as_before
from labgrade.migration.dates import as_downloads
from labgrade.migration.offers import as_uploads, read_offers, save_uploads
from labgrade.results.class_results import ClassResults
from labgrade.store.class_lists import DatedList, ListHistory
from labgrade.store.decisions import Extension
from labgrade.store.extensions import name_in_decision
from labgrade.store.grades_folder import (
    BACKUP_OF_2_0,
    DECISIONS,
    FORMAT,
    INPUTS,
    PRIVATE,
    SCORES,
    SETTINGS,
    GradesFolder,
    Inputs,
    read_json,
    read_settings,
)
from labgrade.students.lookup import Lookup
from labgrade.students.student import Student
from labwatch.wording import listed, shown_path

REASON = "converted from version 2.0"
OLD_INPUTS, OFFERED, OLD_GRADES = "inputs.json", "offered.csv", "grades.json"
PLATFORM_CSV = ("moodle.csv", "canvas.csv")


class _OldGrade(msgspec.Struct):
    name: str
    score: float | None
    digest: str = ""
    withheld: str = ""
    kept: str = ""


def convert_in_place(out: Path) -> list[str]:
    """Convert a locked folder, and return notes. Raises GradingError and OSError."""
    inputs = read_json(out / OLD_INPUTS, Inputs) if (out / OLD_INPUTS).exists() else Inputs()
    folder = GradesFolder(out, read_settings(out), inputs)
    notes = list(_replace_short_lists(folder))
    folder.all_versions = as_downloads(folder.all_versions, folder.lists.kept)
    folder.all_uploads = as_uploads(read_offers(out / OFFERED))
    _withhold_changes(decide_as_before(folder, REASON))

    backup = out / BACKUP_OF_2_0
    backup.mkdir(PRIVATE, exist_ok=True)
    for name in (SETTINGS, DECISIONS, OLD_INPUTS, OFFERED, OLD_GRADES, SCORES, *PLATFORM_CSV):
        if (out / name).exists() and not (backup / name).exists():
            shutil.copy2(out / name, backup / ".part")
            (backup / ".part").rename(backup / name)
    for path in (*(out / INPUTS).glob("[0-9]*.json"), *(out / name for name in PLATFORM_CSV)):
        path.unlink(missing_ok=True)
    save_uploads(folder)
    folder.save()
    folder.settings = replace(folder.settings, format=FORMAT)
    folder.save()
    for name in OLD_INPUTS, OFFERED:
        (out / name).unlink(missing_ok=True)
    return [
        f"{shown_path(out)} is converted to this version's format. The old files are in {shown_path(backup)}",
        *notes,
    ]


def _replace_short_lists(folder: GradesFolder) -> Iterator[str]:
    """Turn each list that 2.0 has taken for a list of extensions into decisions, and yield notes."""
    lists = folder.lists.read().lists
    short_dates = {each.date for position, each in enumerate(lists) if _is_short(each, lists[position + 1 :])}
    history = ListHistory([each for each in lists if each.date not in short_dates])
    if not (short_dates and history.roster):
        return
    folder.lists.kept = [each for each in folder.lists.kept if each.is_groups or each.date not in short_dates]
    lookup, history.lists = Lookup(history.roster), lists
    matched: set[Student] = set()
    for student in history.roster.students:
        rows = [row for row in history.rows_of(student) if row.student.extension]
        matched.update(row.student for row in rows)
        if rows and rows[0].date in short_dates and rows[0].student.extension.dates:
            until = write_date(rows[0].student.extension.dates[-1])
            extension = Extension(name_in_decision(student, lookup), until, reason=REASON)
            if extension not in folder.decisions.of_kind(Extension):
                folder.decisions.add_unsigned(extension)
    for date, roster in lists:
        if date in short_dates and (lost := [x.label for x in roster.students if x.extension and x not in matched]):
            yield f"version 2.0 has ignored these rows of {roster.file}: {listed(lost)}. Grant them with `extend`"


def _is_short(dated: DatedList, older: list[DatedList]) -> bool:
    roster = dated.roster
    if roster.platform or roster.is_gradescopes_table or not any(student.extension for student in roster.students):
        return False
    return any(2 * len(roster.students) < len(each.roster.students) for each in older)


def _withhold_changes(results: ClassResults) -> None:
    """Ask if a score differs from the one that 2.0 has written, or if a question about the files is gone."""
    folder = results.course.folder
    old_grades: list[_OldGrade] = []
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError):  # it is only an output
        old_grades = msgspec.convert(json.loads((folder.out / OLD_GRADES).read_bytes())["submissions"], list[_OldGrade])
    for old in old_grades:
        now = results.grades.get(old.name)
        if now is None or now.digest != old.digest or now.final_score is None:
            continue
        is_about_grade = old.withheld.startswith(("the gradebook has", "the lab's score is", "trials are missing"))
        if old.withheld and not is_about_grade:
            objection, former_score = f"version 2.0 has asked: {old.withheld}", None
        elif old.score is not None and not old.kept and old.score != now.score:
            objection, former_score = "", old.score
        else:
            continue
        for kept in folder.all_versions, folder.corrections:
            for position, s in enumerate(kept):
                if (s.name, s.content) == (old.name, old.digest):
                    kept[position] = replace(s, objection=objection, former_score=former_score)
