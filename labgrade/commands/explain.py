"""The command `explain`: the reasons for a submission's grade, or for one test with its logs."""

import argparse
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

from labgrade.base.errors import GradingError
from labgrade.base.program import PROGRAM
from labgrade.commands.folder import for_reading
from labgrade.commands.status import notes_on_results
from labgrade.commands.which_half import explain_halves
from labgrade.results.class_results import ClassResults
from labgrade.results.failure_files import take_failure_files
from labgrade.results.grades import Failure
from labgrade.results.notes import notes_on_edited_files
from labgrade.results.texts import describe_grade
from labwatch.wording import listed, shown_path


def explain(options: argparse.Namespace) -> None:
    with for_reading(options.out) as course:
        name, test, tests = course.find(options.name).name, options.test, course.folder.settings.tests
        if name not in course.counting:
            raise GradingError(f"{name} is removed or replaced, and has no grade")
        if test not in ("", *tests):
            raise GradingError(f"there is no test {test} among {', '.join(tests)}")
        for note in (*notes_on_results(course.folder), *notes_on_edited_files(course)):
            print(f"labgrade: {note}", file=sys.stderr)
        results = ClassResults(course)
        print("\n".join(_describe(results, name, test)), flush=True)  # not wrapped: people paste its code and commands
        if options.which_half:
            for line in explain_halves(course, results.trials.submissions[name], test):
                print(line, flush=True)


def _describe(results: ClassResults, name: str, test: str) -> list[str]:
    g, grading = results.grades[name], results.course.grading
    files = take_failure_files(results.trials.submissions[name].folder, g)
    lines = describe_grade(g, grading.scoring, test)
    lines.insert(1, f"mode {grading.mode}, seeds starting at {grading.seed}")
    if hidden := [t.test for t in g.tests if t.is_hidden and test in ("", t.test)]:
        lines.insert(0, f"Do not share this text with students: it has the details of the hidden {listed(hidden)}")
    for failed in (t.test for t in g.tests if t.test in hidden and t.failures):
        command = shlex.join(["repeat", shown_path(results.course.out), name, failed])
        lines.append(f"repeat the hidden test with: {PROGRAM} {command}")
    folder = Path(shown_path(results.course.out / name))
    failures = [failure for t in g.tests if test in ("", t.test) for failure in t.failures if failure.log]
    if failures and not test:
        lines += ["", "logs and pictures of the failures:"]
    for failure in failures:
        lines += _describe_files(folder, failure, files if test else {})
    return lines


def _describe_files(folder: Path, failure: Failure, quoted: Mapping[str, bytes]) -> list[str]:
    """Return the text or else the path of a failure's log, and the path of its picture."""
    lines = [f"  log: {folder / failure.log}"]
    if failure.log in quoted:
        lines = ["", f"----- {failure.log}", quoted[failure.log].decode(errors="replace").rstrip()]
    return [*lines, f"  picture: {folder / failure.picture}"] if failure.picture else lines
