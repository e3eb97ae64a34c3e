"""`explain --which-half`: run failed tests again with one piece of a submission, and the references for the others.

The course's own solutions take the place of the lab's references. The submission can read them in these runs. So only
seeds are shown, and nothing that the runs write is kept.
"""

import functools
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from labgrade.base.course_solutions import copy_solution, find_solution, named_pieces
from labgrade.base.errors import GradingError
from labgrade.base.scratch import scratch_folder
from labgrade.running.launch import Processes
from labgrade.store.course import Course
from labgrade.store.grades_folder import disk_errors
from labgrade.store.trial_results import Block, Graded
from labgrade.submissions.find_solution import Work
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import Submission, take
from labgrade.worker.run_folder import RunFolder
from labrun.explain.which_half import TRIALS, compare_pieces
from labrun.installation.description import Piece
from labrun.solution.locate import Solution
from labrun.trial_id import TrialKey


def explain_halves(course: Course, graded: Graded, test: str = "") -> Iterator[str]:
    """Yield a line for each failed test that needs several pieces, or only for `test`. Raises GradingError."""
    out, grading, tests = course.out, course.grading, course.folder.settings.tests
    name, submission = graded.name, graded.submission
    labs = {name: grading.lab_of(name, part) for name, part in tests.items()}
    first_failures: dict[str, TrialKey] = {}
    for key, record in sorted(graded.records()["trials"].items()):
        has_failed = not record.passed and record.cause != "not_run"
        if has_failed and test in ("", key.test) and key.test in labs and len(labs[key.test].pieces) > 1:
            first_failures.setdefault(key.test, key)
    if not first_failures:
        first, *later = grading.syllabus.labs
        if not later:
            raise GradingError(f"--which-half does not apply to {first.name}, whose solution has one piece")
        last = next((lab for lab in reversed(later) if lab in labs.values()), later[0])
        yield f"--which-half: {name} has failed no trial of {test or last.name} with a {last.subject.name}"
        return
    try:
        solutions = [find_solution(grading, piece) for piece in grading.syllabus.pieces]
    except GradingError as e:
        raise GradingError(f"{e}. If it has moved, correct the policy, and run `grade` again") from None
    processes = Processes(replace(grading, mode="sim"), out)
    for key in first_failures.values():
        try:
            with disk_errors(out):
                first_failure_of = functools.partial(_first_failure_of, processes, submission, solutions, tests, key)
                verdict = compare_pieces(labs[key.test], first_failure_of, named_pieces(grading))
        except Refused as e:
            raise GradingError(str(e)) from None
        yield f"{key.test}: {verdict}"


def _first_failure_of(
    processes: Processes,
    submission: Submission,
    solutions: Sequence[Solution],
    tests: Mapping[str, str],
    first: TrialKey,
    half: Piece,
) -> int | None:
    """Run trials from `first` on with one half of the submission. Return the first seed that fails, or None."""
    keys = [TrialKey(first.test, first.trial + k) for k in range(TRIALS)]
    with scratch_folder() as copy, scratch_folder() as results:
        take(submission, copy)
        others = set(processes.grading.lab_of(first.test, tests[first.test]).pieces) - {half}
        mixed = _replace_others(submission, copy, [solution for solution in solutions if solution.piece in others])
        run = RunFolder(results / "run")
        block = Block(Graded(mixed, results), "trials", keys, tests)
        with processes.start(block, copy, run, ["-x"], subprocess.DEVNULL) as p:
            while p.wait(1) is None:
                pass
        passed = {record.key for record in run.new_records() if record.passed}
    return next((processes.grading.seed + key.trial for key in keys if key not in passed), None)


def _replace_others(submission: Submission, copy: Path, others: Sequence[Solution]) -> Submission:
    """Put solutions of some pieces into the copy of a submission. Return the submission that runs them."""
    root = copy / submission.solution.partition("/")[0]
    if not root.is_dir():
        raise Refused(f"{submission.name} is a single file, so its pieces cannot be tested separately")
    for other in others:
        piece, to = other.piece, Path(tempfile.mkdtemp(prefix="reference_", dir=root))
        if piece == submission.piece:
            submission = replace(submission, solution=copy_solution(other, to).relative_to(copy).as_posix())
        else:
            work = Work((copy_solution(other, to).relative_to(root).as_posix(),))
            submission = replace(submission, work={**submission.work, piece.key: work})
    return submission
