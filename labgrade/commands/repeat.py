"""Run a failed trial from a grades folder again: in the sandbox, with its output in the terminal."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.scratch import scratch_folder
from labgrade.running.launch import Processes
from labgrade.store.graded_class import read_for_rerun
from labgrade.store.grades_folder import disk_errors, read_grading, read_results, read_settings, read_submissions
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.submission import take
from labgrade.worker.run_folder import RunFolder
from labrun.trial_id import Key


def repeat(out: Path, name: str, test: str, options: Sequence[str]) -> None:
    """Repeat the first failed trial of a submission, or of `test` if it is given. `options` are passed to pytest.

    The files that pytest writes, such as a picture, stay in `NAME/repeated` until the next call. Raises GradingError.
    """
    grading, tests = read_grading(out)
    submission = read_for_rerun(out, name)
    if test not in ("", *tests):
        raise GradingError(f"there is no test {test} among {', '.join(tests)}")
    records = read_results(out, submission, read_settings(out)).records()["trials"]
    failed = [key for key, record in records.items() if not record.passed and test in ("", key.test)]
    if not failed and not test:
        raise GradingError(f"no trial of {name} has failed: specify a test to rerun its first trial")
    test, trial = failed[0] if failed else Key(test, 0)
    grading = replace(grading, seed=grading.seed + trial)  # as trial 0, because pytest draws only a single trial
    folder = out / name / "repeated"
    shutil.rmtree(folder, ignore_errors=True)
    processes = Processes(grading, out, [path for s in read_submissions(out).values() for path in s.paths])
    block = Block(Graded(submission, out / name), "trials", [Key(test, 0)], tests)
    with disk_errors(out), scratch_folder() as copy:
        take(submission, copy)
        sys.stdout.flush()
        terminal = sys.stdout.fileno()
        with processes.start(block, copy, RunFolder(folder), ["--trials=1", *options], terminal) as process:
            while process.wait(1) is None:
                pass
