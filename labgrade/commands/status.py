"""The command `status`: the progress of a grading, its questions and its decisions, computed at any time."""

import argparse
import shlex

from labgrade.base.program import PROGRAM
from labgrade.base.terminal import show
from labgrade.commands.folder import for_reading
from labgrade.results.agenda import make_agenda, section
from labgrade.results.class_results import ClassResults, read_trials
from labgrade.results.decision_table import DecisionRow
from labgrade.results.input_table import list_inputs
from labgrade.running.progress import counts_in_words
from labgrade.store.folder_lock import are_results_behind, are_results_from, is_locked
from labgrade.store.graded_class import GradedClass
from labgrade.store.grades_folder import DECISIONS, GradesFolder
from labgrade.store.trial_results import Graded
from labgrade.worker.run_folder import RunFolder
from labrun.report.trials_table import table
from labwatch.wording import shown_path


def status(options: argparse.Namespace) -> None:
    with for_reading(options.out) as course:
        trials, is_running = read_trials(course), is_locked(course.out)
        show(*_describe_progress(trials, is_running))
        if is_running:
            return
        results = ClassResults(course, trials)
        agenda = make_agenda(results)
        inputs = []
        for row in list_inputs(course.folder):
            if row.id not in course.decisions.undone:
                inputs.append(f"{row.id}  {row.date.astimezone():%Y-%m-%d %H:%M}  {row.text}")
        out = shlex.quote(shown_path(course.out))
        show(
            *section(f"inputs and uploads; to take one back, run `{PROGRAM} undo {out} ID`", inputs),
            *section(
                f"decisions; to undo one, delete its entry in {shown_path(course.out / DECISIONS)}",
                list(map(_describe_decision, agenda.decisions)),
            ),
            *section("notes", [*agenda.notes, *notes_on_results(course.folder)]),
            *section("the upload replaces these grades", agenda.replacements),
            *section("questions", agenda.questions),
        )


def _describe_decision(row: DecisionRow) -> str:
    text = f"line {row.line}, {row.student}: {row.text}"
    if row.ended:
        text += f" (ended: {row.ended})"
    return f"{text} ({row.signature})" if row.signature else text


def _describe_progress(trials: GradedClass, is_running: bool) -> list[str]:
    """Return a summary, and a table with a row for each unfinished submission.

    The number of all trials may still grow, because a part is hunted only after one of its tests has passed.
    """
    grading, everybody = trials.grading, list(trials)
    rows, finished = [["submission", "trials", "failed", ""]], 0
    for graded in everybody:
        done, passed, total = trials.counts([graded])
        if done < total or graded.trouble:
            state = graded.trouble or (_current_trial(graded) if is_running else "")
            rows.append([graded.name, f"{done}/{total}", str(done - passed), state])
        finished += done == total
    return [
        f"{shown_path(trials.out)}: {grading.syllabus.in_words(trials.tests.values())}, "
        f"{grading.describe_trials(trials.tests)} starting at seed {grading.seed}, "
        f"{grading.mode}; {'running' if is_running else 'not running'}",
        f"{counts_in_words(trials.counts(everybody))}; {finished} of {len(everybody)} submissions are done",
        *(["", *table(rows)] if len(rows) > 1 else []),
    ]


def _current_trial(graded: Graded) -> str:
    """The trial that the latest process has recorded as running, or "" if there is none."""
    last = max(graded.runs.glob("*"), default=None)
    key = RunFolder(last).current() if last else None
    return f"{key.test}, trial {key.trial}" if key else ""


def notes_on_results(folder: GradesFolder) -> list[str]:
    """Warn if the pages and uploads lack an edit of the decisions, or the inputs of an unfinished command."""
    out = folder.out
    if are_results_behind(out):
        if is_locked(out):
            return ["the results are not up to date until the running command ends"]
        return ["the results are not up to date, because a command did not finish: rerun it before you upload"]
    if not are_results_from(out, folder.digest):
        command = f"{PROGRAM} return {shlex.quote(shown_path(out))}"
        return [f"{DECISIONS} or an input has changed. Before you upload, run `{command}`"]
    return []
