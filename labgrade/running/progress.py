"""Run a batch with a line that shows its progress."""

import shutil
import sys
import time
from contextlib import closing, nullcontext

from labgrade.running.batch import Batch
from labgrade.running.block_runner import BlockRunner
from labgrade.running.cluster import ClusterRunner
from labgrade.store.graded_class import Counts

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
        text = counts_in_words(counts) + (f", {rate:.1f} per second" if rate else "")
        if rate and counts.done < counts.total:
            seconds = int((counts.total - counts.done) / rate)
            text += f", {seconds // 60}:{seconds % 60:02} left"
        if not self._batch.has_workers:
            text = f"the cluster has no worker: can the workers reach the scheduler? {text}"
        elif self._batch.current:
            text += f"; now {', '.join(self._batch.current[:SHOWN])}"
        if self._terminal:
            text = f"\r\x1b[K{text[: shutil.get_terminal_size().columns - 1]}"
        print(text, end="" if self._terminal and not last else "\n", file=sys.stderr, flush=True)


def run(batch: Batch, processes: int, cluster: str | None = None) -> None:
    """Run a batch with a progress line."""
    runner = BlockRunner(batch.processes, processes)
    line = Progress(batch)
    try:
        with closing(ClusterRunner(cluster, runner)) if cluster else nullcontext(runner) as engine:
            batch.run(engine, line.show)
    finally:
        line.show(last=True)


def counts_in_words(counts: Counts) -> str:
    return f"{counts.done} of {counts.total} trials, {counts.passed} passed, {counts.done - counts.passed} failed"
