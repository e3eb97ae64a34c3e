"""Run blocks of trials. A block consists of trials of one submission and one stage.

`BlockRunner.run` starts a process for the block (labgrade.running.launch), and another one if trials are left when it
ends. A trial has passed if its record says so; output and exit status do not count. A trial without a record is treated
like this:

- If the process ended during the trial, used too much memory, or made no progress for Grading.limit_of seconds, the
  trial has failed, and a new process continues with the next one. In virtual time these are seconds of CPU time,
  so a busy machine fails no trial. A trial that had ended, and that the judge was only repeating, keeps its result.
- If a judge ended by itself, the submission is not graded: a judge runs no line of the submission, so this is an error
  of the lab or of a course's own test.
- If its test skips itself, the submission is not graded either. The same applies if the test has passed, and the
  teardown of one of its fixtures raises an error.
- If its test is given up (labgrade.running.give_up), the trial fails without running.
- If the grading was stopped, the trial runs when the grading is started again.

If a trial has not passed and a disk is full, no record of its process counts, and the grading stops.
"""

import errno
import os
import shutil
import tempfile
import threading
import time
from pathlib import Path

from labgrade.base.scratch import scratch_folder
from labgrade.running.give_up import tests_to_give_up
from labgrade.running.launch import Processes
from labgrade.sandbox.process import MEGABYTE, Process
from labgrade.store.trial_results import Block, Graded, Unjudged
from labgrade.submissions.submission import take
from labgrade.worker.run_folder import RunFolder, Stage
from labrun.record import Cause
from labwatch.wording import shown, shown_path

SIDE_BY_SIDE = 3  # trials in real time for each processor: their servers sleep most of the time
POLL = 1.0  # s between two looks at a process
POLL_ON_SMALL_MACHINE = 0.1  # s; a small machine runs out of memory sooner
GRACE = 10.0  # s that a process may take longer than its own timeout before it is killed
LAST_SECOND = 1.0  # s to end, for a process that has delivered all its records
BACKSTOP = 10  # s of real time that a virtual trial may take for each second of CPU time that it may use
MAX_START = 600.0  # s to reach the first trial, and for any trial in virtual time, even on a busy machine
JUDGE_START = 3.0  # s of CPU time, in addition, for a judge that prepares the server processes in its first trial
MIN_FREE = 1_000_000  # bytes on the disk; with less, a failure may not be the submission's fault


class BlockRunner:
    """Runs blocks of one grading on this machine, for several threads at once. Cluster has the same methods."""

    has_workers = True

    def __init__(self, processes: Processes, processors: int = 1, side_by_side: int = SIDE_BY_SIDE) -> None:
        self.grading = processes.grading
        self.processes = processes
        self._processors = processors
        self._side_by_side = side_by_side
        self._lock = threading.Lock()  # guards each Graded, and the names of new runs
        self._stop = threading.Event()

    def max_blocks(self, stage: Stage, again: int) -> int:
        """The number of blocks that may run at once. `again` counts the repetitions of the stage."""
        if self.grading.virtual(stage) or again == 1:
            return self._processors
        return self._processors * self._side_by_side if again == 0 else 1

    def stop(self) -> None:
        """Let all blocks end soon."""
        self._stop.set()

    def run(self, block: Block) -> None:
        """Run a block. Raises OSError for an error of the grader's machine."""
        with block.graded.errors_as_trouble():
            while not self._stop.is_set() and not block.graded.trouble:
                self._give_up(block)
                if not block.left:
                    return
                with scratch_folder() as copy:
                    self._run_process(block, copy)

    def _run_process(self, block: Block, copy: Path) -> None:
        """Run trials of the block in one process, until it ends or is killed."""
        submission, folder = block.graded.submission, block.graded.folder
        if self.grading.trusted:
            copy = submission.path.parent  # a trusted solution runs where it is, with the files beside it
        else:
            take(submission, copy)
        run = self._new_run(block.graded)
        with self.processes.start(block, copy, run) as process:
            cause, reason = self._watch(process, block, run)
        self._collect(block, run)
        if run.has_failure or block.left:
            _discard_if_disk_is_full(run)
        can_be_forged = not (self.grading.isolated(block.stage) or self.grading.trusted)
        if run.skips and not can_be_forged:
            skip = next(iter(run.skips.values()))
            raise Unjudged(f"the test {skip.key.test} {skip.reason}")
        left = block.left
        if cause == "not_run" or not left or self._stop.is_set():  # a signal may have ended the process, too
            return
        current = run.current()
        if current is None:  # the submission has not run yet
            raise RuntimeError(f"the process {reason} before the first trial: {process.last_line}")
        if cause == "exit" and self.grading.isolated(block.stage):
            block.graded.log_trouble(process.output.decode(errors="replace"))
            raise RuntimeError(f"the judge {reason} (its output is in {shown_path(folder)}/trouble.log)")
        if current in left:
            message = f"the submission's process {reason}"
        else:  # the process ended between two trials
            current = left[0]
            message = f"the process {reason} before the trial: {shown(process.last_line)}".removesuffix(": ")
        if can_be_forged or not run.add_unexplained(current):
            run.add_failures([current], cause, message)
        self._collect(block, run)

    def _watch(self, process: Process, block: Block, run: RunFolder) -> tuple[Cause, str]:
        """Wait until a process ends or must be killed. Return why ("not_run" if no trial failed), and how it ended."""
        virtual, limit = self.grading.virtual(block.stage), self.grading.limit_of(block.stage)
        memory = self.processes.memory(block.stage)
        longest = max(MAX_START, limit * BACKSTOP) if virtual else limit + GRACE
        begun = since = time.monotonic()
        used = 0.0  # s of CPU time until the latest record
        while process.wait(POLL_ON_SMALL_MACHINE if self.grading.memory_in_all else POLL) is None:
            if self._stop.is_set():
                return "not_run", "was stopped"
            now, usage = time.monotonic(), process.usage()
            if usage.memory > memory:
                return "memory", f"took more than {memory // MEGABYTE} MB of memory"
            if self._collect(block, run):
                used, since = usage.seconds, now
                if tests_to_give_up(block, self.grading.give_up):
                    return "not_run", "was given up"
            if not block.left:
                if now - since > LAST_SECOND:
                    return "", "had delivered all"
            elif virtual and usage.seconds - used > limit + JUDGE_START:
                return "timeout", f"made no progress for {limit:g} s"
            elif now - since > longest:
                if run.current() is not None or now - begun > MAX_START:
                    return "timeout", f"made no progress for {longest:g} s of real time"
                since = now  # the submission has not run yet, so the machine is slow
        return "exit", process.ending

    def adopt(self, block: Block, files: dict[str, bytes]) -> None:
        """Add a run of another machine (`RunFolder.packed`). Raises OSError."""
        run = self._new_run(block.graded)
        run.unpack(files)
        self._collect(block, run)

    def _new_run(self, graded: Graded) -> RunFolder:
        with self._lock:
            graded.runs.mkdir(parents=True, exist_ok=True)
            run = graded.runs / f"{len(list(graded.runs.iterdir())) + 1:04}"
            run.mkdir()
            return RunFolder(run)

    def _collect(self, block: Block, run: RunFolder) -> int:
        """Count the records that a run has written since the last call, and return how many are new."""
        new = 0
        plan = run.plan()
        python = plan.python if plan else ""
        with self._lock:
            for record in run.new_records():
                new += block.graded.add(block.stage, record, python)
                if record.cause == "load":
                    block.busy.add(record.key)
        return new

    def _give_up(self, block: Block) -> None:
        """Record a failure for each trial of the block that is given up."""
        for test, message in tests_to_give_up(block, self.grading.give_up).items():
            trials = [key for key in block.left if key.test == test]
            run = self._new_run(block.graded)
            self.processes.plan(block, run, trials)
            run.add_failures(trials, "not_run", message)
            self._collect(block, run)


def _discard_if_disk_is_full(run: RunFolder) -> None:
    """Discard a run whose process has ended, and raise OSError, if its disk or the temporary folder is full.

    The folders of the run's servers are gone by now, so a submission that has filled them keeps its failures.
    """
    for folder in (str(run.folder), tempfile.gettempdir()):
        usage = shutil.disk_usage(folder)
        if usage.total and usage.free < MIN_FREE:  # a file system without a limit reports zeros
            run.discard()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), folder)
