"""`explain --which-half`: run a submission's failed tests of lab 3 again, with each half replaced by the reference.

The submission can read the reference in these runs. So only seeds are shown, and nothing that the runs write is kept.
"""

from __future__ import annotations

import functools
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.scratch import scratch_folder
from labgrade.running.launch import Processes
from labgrade.store.grades_folder import disk_errors, read_grading, read_results, read_settings, read_submissions
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission, take
from labgrade.worker.run_folder import Run
from labrun.lab_files import REFERENCE_RAFT, REFERENCE_SERVICE_FILES
from labrun.labs import DEFAULT_LAB, lab_of_name
from labrun.labs.record import Piece
from labrun.trial_id import Key
from labrun.trials.which_half import TRIALS, compare_pieces


def explain_halves(out: Path, name: str, test: str = "") -> Iterator[str]:
    """Yield a line for each test of lab 3 that a submission has failed, or only for `test`. Raises GradingError."""
    grading, tests = read_grading(out)
    submission = read_submissions(out).get(name)
    if submission is None:
        raise GradingError(f"there is no submission {name} in {out}")
    labs = {name: lab_of_name(name, map(Path, grading.tests), part) for name, part in tests.items()}
    first_failures: dict[str, Key] = {}
    for key, record in sorted(read_results(out, submission, read_settings(out)).records()["trials"].items()):
        has_failed = not record.passed and record.cause != "not_run"
        if has_failed and test in ("", key.test) and labs.get(key.test, DEFAULT_LAB) is not DEFAULT_LAB:
            first_failures.setdefault(key.test, key)
    if not first_failures:
        yield f"--which-half: {name} has failed no trial of {test or 'lab 3'} with a service"
        return
    processes = Processes(replace(grading, mode="sim"), out)
    for key in first_failures.values():
        try:
            with disk_errors(out):
                first_failure_of = functools.partial(_first_failure_of, processes, submission, tests, key)
                verdict = compare_pieces(labs[key.test], first_failure_of)
        except Refused as e:
            raise GradingError(str(e)) from None
        yield f"{key.test}: {verdict}"


def _first_failure_of(
    processes: Processes, submission: Submission, tests: Mapping[str, str], first: Key, half: Piece
) -> int | None:
    """Run trials from `first` on with one half of the submission. Return the first seed that fails, or None."""
    keys = [Key(first.test, first.trial + k) for k in range(TRIALS)]
    with scratch_folder() as copy, scratch_folder() as results:
        take(submission, copy)
        mixed = _replace_other_half(submission, copy, half)
        run = Run(results / "run")
        block = Block(Graded(mixed, results), "trials", keys, tests)
        with processes.start(block, copy, run, ["-x"], subprocess.DEVNULL) as p:
            while p.wait(1) is None:
                pass
        passed = {record.key for record in run.new_records() if record.passed}
    return next((processes.grading.seed + key.trial for key in keys if key not in passed), None)


def _replace_other_half(submission: Submission, copy: Path, kept: Piece) -> Submission:
    """Put the reference for the other half into the copy of a submission. Return the submission that runs it."""
    root = copy / submission.solution.partition("/")[0]
    if not root.is_dir():
        raise Refused(f"{submission.name} is a single file, so it has no service")
    if kept == DEFAULT_LAB.subject:
        for clerk in list(root.rglob("client.py")):
            if clerk.with_name("server.py").exists():
                clerk.unlink()  # the grader takes a folder with both files for the service
    folder = Path(tempfile.mkdtemp(prefix="reference_", dir=root))
    folder.chmod(0o755)  # the submission may run as another user
    for file in REFERENCE_SERVICE_FILES if kept == DEFAULT_LAB.subject else [REFERENCE_RAFT]:
        Path(shutil.copyfile(file, folder / file.name)).chmod(0o644)
    if kept == DEFAULT_LAB.subject:
        return submission
    return replace(submission, solution=(folder / REFERENCE_RAFT.name).relative_to(copy).as_posix())
