"""The progress of a grading: a line while it runs, and a table read from its files at any time."""

from __future__ import annotations

import fcntl
import shutil
import sys
import time
from contextlib import closing, nullcontext, suppress
from pathlib import Path

from labgrade.batch import Batch, Counts
from labgrade.block_runner import Runner
from labgrade.cluster import Cluster
from labgrade.graded import Graded
from labgrade.grades_folder import (
    former_confirm,
    is_of_first_release,
    read_grading,
    read_results,
    read_settings,
    read_submissions,
)
from labgrade.policy import parts_in_words
from labgrade.protocol import Run
from labrun.trials_table import counted, table

SHOWN = 3  # submissions that the line names


class Progress:
    """One line, which is rewritten on a terminal. Elsewhere a new line appears every ten seconds."""

    def __init__(self, batch: Batch) -> None:
        self._batch = batch
        self._stage = batch.stage
        self._start = self._stage_start = time.monotonic(), batch.counts().done
        self._terminal = sys.stderr.isatty()
        self._pause = 0.5 if self._terminal else 10.0  # s
        self._next = time.monotonic() + self._pause

    def show(self, last: bool = False) -> None:
        now = time.monotonic()
        if not last and now < self._next:
            return
        counts = self._batch.counts()
        if self._stage != self._batch.stage:  # its trials take another time
            self._stage, self._stage_start = self._batch.stage, (now, counts.done)
        self._next = now + max(self._pause, 100 * (time.monotonic() - now))  # counting takes long for a large class
        began, before = self._start if last else self._stage_start
        rate = (counts.done - before) / max(now - began, 0.001)
        text = _in_words(counts) + (f", {rate:.1f} a second" if rate else "")
        if rate and counts.done < counts.total:
            seconds = int((counts.total - counts.done) / rate)
            text += f", {seconds // 60}:{seconds % 60:02} left"
        if self._batch.current:
            text += f"; now {', '.join(self._batch.current[:SHOWN])}"
        if self._terminal:
            text = f"\r\x1b[K{text[: shutil.get_terminal_size().columns - 1]}"
        print(text, end="" if self._terminal and not last else "\n", file=sys.stderr, flush=True)


def run(batch: Batch, processes: int, cluster: str | None = None) -> None:
    """Run a batch with a progress line."""
    runner = Runner(batch.processes, processes)
    line = Progress(batch)
    try:
        with closing(Cluster(cluster, runner)) if cluster else nullcontext(runner) as engine:
            batch.run(engine, line.show)
    finally:
        line.show(last=True)


def _in_words(counts: Counts) -> str:
    return f"{counts.done} of {counts.total} trials, {counts.passed} passed, {counts.done - counts.passed} failed"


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
        f"{_in_words(batch.counts())}; {finished} of {len(batch.graded)} submissions are done",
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
