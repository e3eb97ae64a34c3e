"""The command `status`: the progress of a grading, read from its files at any time."""

from __future__ import annotations

import fcntl
from contextlib import suppress
from pathlib import Path

from labgrade.base.policy import parts_in_words
from labgrade.running.batch import Batch
from labgrade.running.progress import counts_in_words
from labgrade.store.grades_folder import (
    former_confirm,
    is_of_first_release,
    read_grading,
    read_results,
    read_settings,
    read_submissions,
)
from labgrade.store.trial_results import Graded
from labgrade.worker.run_folder import Run
from labrun.trials_table import counted, table


def status(out: Path) -> list[str]:
    """The lines to print for a grading that runs or has stopped. Raises GradingError if `out` has no grading.

    A table has a row for each unfinished submission, in the order of grading: how many trials have a record, how many
    there are in all, how many failed, and the current trial or the reason why the submission cannot be graded. The
    number of all trials may still grow, because a part is hunted only after one of its tests has passed.
    """
    known = read_settings(out)
    if is_of_first_release(out):
        g, names, is_done = known["settings"], known["submissions"], (out / "grades.json").exists()
        return [
            f"{out}: part {g['parts']}, {g['trials']} trials from seed {g['seed']} on, {g['mode']}, "
            "by an older release",
            f"{counted(len(names), 'submission')}, {'all done' if is_done else 'not finished'}: {', '.join(names)}",
            "`explain` shows the grades" if is_done else "the same `grade` command grades them again",
        ]
    grading, tests = read_grading(out)
    batch = Batch([], grading, out)
    batch.tests = tests
    submissions = [s for s in read_submissions(out).values() if not s.removed]
    batch.graded = [read_results(out, s, former_confirm(known)) for s in submissions]
    running = _is_running(out)
    rows, finished = [["submission", "trials", "failed", ""]], 0
    for graded in batch.graded:
        done, passed, total = batch.counts(graded)
        if done < total or graded.trouble:
            remark = graded.trouble or (_current_trial(graded) if running else "")
            rows.append([graded.name, f"{done}/{total}", str(done - passed), remark])
        finished += done == total
    return [
        f"{out}: {parts_in_words(tests)}, {counted(grading.all_trials, 'trial')} from seed {grading.seed} on, "
        f"{grading.mode}; {'running' if running else 'not running'}",
        f"{counts_in_words(batch.counts())}; {finished} of {len(batch.graded)} submissions are done",
        *(["", *table(rows)] if len(rows) > 1 else []),
    ]


def _current_trial(graded: Graded) -> str:
    """The trial that the latest process has recorded as running, or "" if there is none."""
    last = max(graded.runs.glob("*"), default=None)
    key = Run(last).current() if last else None
    return f"{key.test}, trial {key.trial}" if key else ""


def _is_running(out: Path) -> bool:
    """Whether a grading holds the lock of the folder."""
    try:
        with suppress(FileNotFoundError), (out / "lock").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    return False
