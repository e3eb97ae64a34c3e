"""The commands that change the results of a class: grade, regrade and return.

Each one ends by computing all grades again from the records of the trials, the class list and the staff's decisions,
and by writing every page and upload. So these files never disagree with each other.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from labgrade.base.policy import Grading
from labgrade.base.wording import shown_path
from labgrade.results.grades import read_grades
from labgrade.results.pages.rendering import load_templates
from labgrade.results.publish import publish
from labgrade.results.texts import closing_table
from labgrade.results.uploads import ClassResults, return_grades
from labgrade.running.batch import Batch, open_batch
from labgrade.store import old_releases
from labgrade.store.graded_class import GradedClass, open_class
from labgrade.store.grades_folder import (
    GradesFolder,
    disk_errors,
    read_grading,
    read_settings,
    read_submissions,
    store_submission,
)
from labgrade.store.intake import with_facts
from labgrade.store.kept_roster import keep_roster
from labgrade.students.matching import match
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.submissions.submission import Submission


def grade_class(
    folder: GradesFolder,
    submissions: Sequence[Submission],
    grading: Grading,
    roster: Roster | None,
    run: Callable[[Batch], None],
    notes: Sequence[str] = (),
) -> None:
    """Run the missing trials of some submissions with `run`, and write the class's results. Raises GradingError."""
    load_templates()  # errors come now, and not after hours
    if roster:
        ScoreColumn(roster, grading.assignment)
    out, before = folder.out, read_submissions(folder.out)
    with open_batch(folder, submissions, grading, roster) as batch:
        graded_class = batch.graded_class
        if roster and keep_roster(out, roster):
            _trust_class_list(graded_class)
        elif roster and before:
            _mark_newer_than_list(batch, before, roster)
        counts = batch.counts()
        early = graded_class.matches.questions if counts.done < counts.total else ()
        print(*notes, *_notes_on_class_list(graded_class), *batch.news(), *early, sep="\n", flush=True)
        try:
            run(batch)
        except KeyboardInterrupt:
            print(f"stopped. The same `grade` command goes on with what is left in {out}", file=sys.stderr)
            raise
        results = _publish(graded_class)
        shown_rows = {graded.name for graded in (batch.graded if folder.anew else graded_class)}
        table = closing_table([g for g in results.grades.values() if g.name in shown_rows], grading, graded_class.tests)
        print(*table, *return_grades(out, results), sep="\n")
    print(f"in {shown_path(out)}: index.html, grades.csv, grades.json, and a folder for each submission")


def return_class(
    out: Path, roster: Roster | None, changed: Sequence[Submission] = (), is_current: bool = False
) -> None:
    """Write the results again without running a trial. Raises GradingError.

    `changed` are submissions with new decisions. `is_current` says that the class list knows of all submissions.
    """
    load_templates()
    if old_releases.is_first_release(read_settings(out)):
        grades, grading = read_grades(out)
        submissions = {name: Submission(Path(g.path), name) for name, g in grades.items()}
        results = ClassResults(grading, submissions, grades, roster, match(submissions.values(), roster))
        print(*return_grades(out, results), sep="\n")
    else:
        grading, tests = read_grading(out)
        if roster:
            ScoreColumn(roster, grading.assignment)  # an error comes before anything changes
        with closing(GradesFolder(out)) as folder, disk_errors(out):
            folder.hold()
            for s in changed:
                store_submission(out, s)
        with open_class(GradesFolder(out), grading, tests, roster) as graded_class:
            if is_current:
                _trust_class_list(graded_class)
            print(*_notes_on_class_list(graded_class), *return_grades(out, _publish(graded_class)), sep="\n")
    if roster:
        keep_roster(out, roster)


def _notes_on_class_list(graded_class: GradedClass) -> list[str]:
    roster = graded_class.roster
    return [*roster.notes, *roster.unknown_columns(graded_class.grading.assignment)] if roster else []


def _publish(graded_class: GradedClass) -> ClassResults:
    """Bring the submissions in line with the class list, and compute and write their grades."""
    for graded in graded_class:
        s = with_facts(graded.submission, graded_class.matches)
        if s.late != graded.submission.late:
            print(f"{s.name} counts as {'late' if s.late else 'in time'} from now on")
        graded_class.update(s)
    grades = {g.name: g for g in publish(graded_class)}
    submissions = {name: graded_class.submissions[name].submission for name in grades}
    return ClassResults(graded_class.grading, submissions, grades, graded_class.roster, graded_class.matches)


def _mark_newer_than_list(batch: Batch, before: Mapping[str, Submission], roster: Roster) -> None:
    """Mark the changed submissions. Mark new ones, too, if the list is Moodle's: its "No submission" is never late."""
    for graded in batch.graded:
        s = graded.submission
        is_changed = s.name in before and not s.has_same_files(before[s.name])
        if is_changed or (s.name not in before and roster.platform.lists_status):
            batch.graded_class.update(replace(s, is_newer_than_list=True))


def _trust_class_list(graded_class: GradedClass) -> None:
    for graded in graded_class:
        graded_class.update(replace(graded.submission, is_newer_than_list=False))
