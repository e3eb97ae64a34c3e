"""Run a failed trial from a grades folder again: in the sandbox, with its output in the terminal."""

import argparse
import shutil
import sys
from dataclasses import replace

from labgrade.base.errors import GradingError
from labgrade.base.scratch import scratch_folder
from labgrade.commands.folder import for_reading
from labgrade.running.launch import Processes
from labgrade.store.course import Course
from labgrade.store.graded_class import GradedClass
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.submission import take
from labgrade.worker.run_folder import RunFolder, Stage
from labrun.record import Record
from labrun.trial_id import TrialKey


def repeat(options: argparse.Namespace) -> None:
    """The files that pytest writes, such as a picture, stay in `NAME/repeated` until the next call."""
    with for_reading(options.out) as course:
        _repeat(course, options.name, options.test, options.more or [])


def _repeat(course: Course, text: str, test: str, options: list[str]) -> None:
    """Repeat the first failed trial of a submission, or of `test` if it is given. `options` are passed to pytest."""
    out, grading, tests = course.out, course.grading, course.folder.settings.tests
    submission = course.find(text).submission
    (graded,) = GradedClass(out, grading, tests, [submission])
    if test not in ("", *tests):
        raise GradingError(f"there is no test {test} among {', '.join(tests)}")
    records = graded.records()
    stage: Stage = "trials"
    failed = [key for key, record in records["trials"].items() if not record.passed and test in ("", key.test)]
    if not failed and not test:
        stage, failed = _failed_scenarios(records)
    if not failed and not test:
        raise GradingError(f"no trial of {graded.name} has failed: specify a test to rerun its first trial")
    test, trial = failed[0] if failed else TrialKey(test, 0)
    if test in grading.hidden:
        print(f"Do not share this output with students: it has the details of the hidden {test}")
    grading = replace(grading, seed=grading.seed + trial)  # as trial 0, because pytest draws only a single trial
    if stage == "trials":
        options = ["--trials=1", *options]
    folder = out / graded.name / "repeated"
    shutil.rmtree(folder, ignore_errors=True)
    processes = Processes(grading, out, course.folder.originals())
    block = Block(Graded(submission, folder.parent), stage, [TrialKey(test, 0)], tests)
    with scratch_folder() as copy:
        take(submission, copy)
        sys.stdout.flush()
        terminal = sys.stdout.fileno()
        with processes.start(block, copy, RunFolder(folder), options, terminal) as process:
            while process.wait(1) is None:
                pass


def _failed_scenarios(records: dict[Stage, dict[TrialKey, Record]]) -> tuple[Stage, list[TrialKey]]:
    """Return the hunts that have a failing scenario, with their stage. Those with harm come first."""
    for stage in ("scenarios", "hunt"):
        failed = [key for key, record in records[stage].items() if record.story]
        if failed:
            return stage, sorted(failed, key=lambda key: not records[stage][key].is_harm)
    return "trials", []
