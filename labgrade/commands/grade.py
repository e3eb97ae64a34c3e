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

from labgrade.base.wording import shown_path
from labgrade.results.grades import read_grades
from labgrade.results.publish import publish
from labgrade.results.texts import closing_table
from labgrade.results.uploads import ClassResults, return_grades
from labgrade.running.batch import Batch
from labgrade.store.grades_folder import (
    GradesFolder,
    disk_errors,
    is_of_first_release,
    read_grading,
    read_submissions,
    store_submission,
)
from labgrade.store.intake import with_facts
from labgrade.store.kept_roster import keep_roster
from labgrade.store.trial_results import Graded
from labgrade.students.matching import match
from labgrade.students.roster import Roster
from labgrade.students.score_column import ScoreColumn
from labgrade.submissions.submission import Submission


def grade_class(batch: Batch, roster: Roster | None, run: Callable[[Batch], None], notes: Sequence[str] = ()) -> None:
    """Run the missing trials of a batch with `run`, and write the results. Raises GradingError."""
    if roster:
        ScoreColumn(roster, batch.grading.assignment)  # an error comes now, and not after hours
    before = read_submissions(batch.out)
    with closing(batch):
        batch.prepare()
        if roster and keep_roster(batch.out, roster):
            _trust_class_list(batch)
        elif roster and before:
            _mark_newer_than_list(batch, before, roster)
        counts = batch.counts()
        early = match([graded.submission for graded in batch.everybody], roster).questions
        lines = [*notes, *_notes_on(roster, batch), *batch.news, *(early if counts.done < counts.total else ())]
        print(*lines, sep="\n", flush=True)
        try:
            run(batch)
        except KeyboardInterrupt:
            print(f"stopped. The same `grade` command goes on with what is left in {batch.out}", file=sys.stderr)
            raise
        results = _publish(batch, roster)
        shown_rows = {graded.name for graded in (batch.graded if batch.anew else batch.everybody)}
        table = closing_table([g for g in results.grades.values() if g.name in shown_rows], batch.grading, batch.tests)
        print(*table, *return_grades(batch.out, results), sep="\n")
    print(f"in {shown_path(batch.out)}: index.html, grades.csv, grades.json, and a folder for each submission")


def return_class(
    out: Path, roster: Roster | None, changed: Sequence[Submission] = (), is_current: bool = False
) -> None:
    """Write the results again without running a trial. Raises GradingError.

    `changed` are submissions with new decisions. `is_current` says that the class list knows of all submissions.
    """
    if is_of_first_release(out):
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
        with closing(Batch([], grading, out)) as batch:
            batch.read_results(tests)
            if is_current:
                _trust_class_list(batch)
            print(*_notes_on(roster, batch), *return_grades(out, _publish(batch, roster)), sep="\n")
    if roster:
        keep_roster(out, roster)


def _notes_on(roster: Roster | None, batch: Batch) -> list[str]:
    return [*roster.notes, *roster.unknown_columns(batch.grading.assignment)] if roster else []


def _publish(batch: Batch, roster: Roster | None) -> ClassResults:
    """Bring the submissions in line with the class list, and compute and write their grades."""
    matches = match([graded.submission for graded in batch.everybody], roster)
    for graded in batch.everybody:
        s = with_facts(graded.submission, matches)
        if s.late != graded.submission.late:
            print(f"{s.name} counts as {'late' if s.late else 'in time'} from now on")
        _update(batch, graded, s)
    maximums = {}
    if roster:
        column = ScoreColumn(roster, batch.grading.assignment)
        for graded in batch.everybody:
            maximums[graded.name] = column.maximum(matches.students.get(graded.name, roster.students)[0])
    grades = {g.name: g for g in publish(batch, matches, maximums)}
    submissions = {graded.name: graded.submission for graded in batch.everybody if graded.name in grades}
    return ClassResults(batch.grading, submissions, grades, roster, matches)


def _mark_newer_than_list(batch: Batch, before: Mapping[str, Submission], roster: Roster) -> None:
    """Mark the changed submissions. Mark new ones, too, if the list is Moodle's: its "No submission" is never late."""
    for graded in batch.graded:
        s = graded.submission
        is_changed = s.name in before and not s.has_same_files(before[s.name])
        if is_changed or (s.name not in before and roster.platform == "moodle"):
            _update(batch, graded, replace(s, is_newer_than_list=True))


def _trust_class_list(batch: Batch) -> None:
    for graded in batch.everybody:
        _update(batch, graded, replace(graded.submission, is_newer_than_list=False))


def _update(batch: Batch, graded: Graded, s: Submission) -> None:
    if s != graded.submission:
        graded.submission = s
        with disk_errors(batch.out):
            store_submission(batch.out, s)
