"""The autograder for Gradescope: the zip for "Configure Autograder", and the program that grades a submission there.

`make_zip` writes the zip. It contains `setup.sh`, `run_autograder`, the lab and its grader without solutions (`lab/`),
and the policy with the course's own tests or the public files of its own lab (`course/`).

Gradescope unpacks it into /autograder/source and runs setup.sh once. For each submission it runs run_autograder as root
in a new container, which calls `main`. By default this may take ten minutes, 768 MB of memory and half a CPU.

`main` first writes a result that says "not finished", in case Gradescope ends the container. Then it runs the first
trial of each test, the second one of each, and so on, until the time is up. The other trials have the cause `not_run`.
By default they count as failed; otherwise a slow solution would be tested less often.

If some tests hang, the others still run: each trial in virtual time has a share of the time, and if all trials of a
test must pass, the test ends with the first one that hangs. Trials in real time run side by side, because they mostly
wait. Containers rarely allow namespaces, so the sandbox is usually `user` (labgrade.sandbox).

For a container with other limits, pass them to `make_zip`. The environment variables AUTOGRADER_SECONDS and
AUTOGRADER_MEMORY (in MB) take precedence, and AUTOGRADER_ROOT (/autograder) lets you try the autograder elsewhere.
"""

import json
import os
import sys
import time
import zipfile
from collections.abc import Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import msgspec

from labgrade.base.container import MEMORY, SECONDS, SIDE_BY_SIDE, Container
from labgrade.base.course_solutions import check_not_revealed
from labgrade.base.dates import both_instants, write_date
from labgrade.base.errors import GradingError
from labgrade.base.policy import DUE_EXAMPLE, Grading
from labgrade.base.scratch import replace_file, scratch_folder, stopping_on_signals
from labgrade.base.selection import collect
from labgrade.handout.lab_copy import TEMPLATES, copy_files, write_autograder
from labgrade.results.grades import grade
from labgrade.results.gradescope_results import gradescope_results
from labgrade.running.batch import open_batch
from labgrade.running.block_runner import BlockRunner
from labgrade.students.autograder_timing import note_on_deadlines, timing_on_gradescope
from labgrade.submissions.submission import look


def make_zip(file: Path, grading: Grading, seconds: int = SECONDS, memory: int = MEMORY) -> None:
    """Write the autograder's zip, for a container with this time limit and this many MB. Raises GradingError."""
    grading.refuse_unsupported_python()
    grading = _with_offset_in_due(grading)
    scripts = {"setup.sh": _setup_script(grading), "run_autograder": (TEMPLATES / "run_autograder").read_text()}
    try:
        with scratch_folder() as scratch:
            lab = scratch / "lab"
            write_autograder(lab, grading.course_files().values())
            copy_files(grading.course_files(), scratch / "course")  # only for the check
            check_not_revealed(grading, scratch, "the autograder")
            with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as whole:
                for name, script in scripts.items():
                    runnable = zipfile.ZipInfo(name)
                    runnable.external_attr = 0o100755 << 16
                    whole.writestr(runnable, script)
                policy = asdict(grading.without_solutions().moved_to(Path()))
                whole.writestr("course/policy.json", json.dumps(policy, indent=1))
                whole.writestr("course/container.json", json.dumps({"seconds": seconds, "memory": memory}))
                for name, path in grading.course_files().items():
                    whole.write(path, f"course/{name}")
                for path in sorted(path for path in lab.rglob("*") if path.is_file()):
                    whole.write(path, path.relative_to(scratch))
    except OSError as e:
        raise GradingError(f"{e.filename or file}: {e.strerror or e}") from None


def _with_offset_in_due(grading: Grading) -> Grading:
    """Replace the name of the deadline's zone, because the container may have no database of zones."""
    if grading.deadline is None:
        return grading
    if grading.deadline.tzinfo is None:
        raise GradingError(f'due = "{grading.due}": the autograder needs the time zone, as in {DUE_EXAMPLE}')
    _, with_offset = both_instants(grading.deadline)
    return replace(grading, due=write_date(with_offset))


def _setup_script(grading: Grading) -> str:
    """Return the text of setup.sh, which installs the course's Python."""
    return (TEMPLATES / "setup.sh").read_text().replace("@PYTHON@", grading.python_in_effect)


def main(root: Path) -> int:
    """Grade the submission below `root`. Always return 0."""
    began = time.monotonic()
    results = root / "results" / "results.json"
    results.parent.mkdir(exist_ok=True)
    unfinished = "Grading did not finish within the time limit: submit again, or ask the staff"
    replace_file(results, json.dumps({"score": 0, "output": unfinished}).encode())
    try:
        found = _graded(root, began)
    except (GradingError, OSError) as e:
        print(f"labgrade: {e}", file=sys.stderr)  # Gradescope shows it to the staff
        found = {
            "score": 0,
            "output": "The submission could not be graded: ask the staff",
            "stdout_visibility": "hidden",
        }
    replace_file(results, json.dumps(found | {"execution_time": round(time.monotonic() - began)}, indent=1).encode())
    return 0


def _graded(root: Path, began: float) -> dict[str, Any]:
    container = json.loads((root / "source/course/container.json").read_text())
    seconds = int(os.environ.get("AUTOGRADER_SECONDS", container["seconds"]))
    memory = int(os.environ.get("AUTOGRADER_MEMORY", container["memory"]))
    end = began + Container(seconds, memory).seconds_for_trials
    policy = msgspec.json.decode((root / "source/course/policy.json").read_bytes(), type=Grading)
    policy = Container(seconds, memory).fit(policy.moved_to(root / "source/course"))
    _protect(policy.hidden_files())
    (submission,) = look([root / "submission"], piece=policy.syllabus.piece)
    metadata = root / "submission_metadata.json"
    lateness = timing_on_gradescope(metadata, policy.deadline)
    if policy.late_penalty and (note := note_on_deadlines(metadata, policy.deadline)):
        print(note)  # Gradescope shows it to the staff
    tests = collect(policy)
    with scratch_folder() as out:
        batch = open_batch(out, [submission], policy, tests, has_secrets=False)
        print(*batch.news(), sep="\n", flush=True)
        runner = BlockRunner(batch.processes, side_by_side=SIDE_BY_SIDE)
        if policy.harm_cost:  # the scenarios find more than further trials, which may not fit
            batch.run(runner, lambda: None, ["trials", "scenarios"], lambda: time.monotonic() > end, rounds=1)
        # A part may earn its first points only in a later trial, and then still needs its scenarios.
        batch.run(runner, lambda: None, ["trials", "scenarios"], lambda: time.monotonic() > end)
        (graded,) = batch.graded_class
        g = grade(batch.graded_class, graded, lateness)
        return gradescope_results(replace(g, final_score=g.score), policy.scoring)  # nobody can answer a question here


def _protect(files: Sequence[Path]) -> None:
    """Keep files and their bytecode from the users of the sandbox. Without Landlock, it has no other means."""
    for file in files:
        file.chmod(0o600)
        file.with_name("__pycache__").mkdir(exist_ok=True)
        file.with_name("__pycache__").chmod(0o700)


if __name__ == "__main__":  # run_autograder starts it
    with stopping_on_signals():
        sys.exit(main(Path(sys.argv[1]).absolute()))
