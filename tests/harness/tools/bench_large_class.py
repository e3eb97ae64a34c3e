"""Benchmark the grader's commands on a large class.

    python -m tests.harness.tools.bench_large_class

The class is a generated Moodle download with a grading worksheet. Each student submits a distinct, complete Raft;
some submissions are zipped, some are late, and some fail a test. Trials are faked and start no processes, so the
figures cover only the grader's own work. Each command runs in a fresh process. With `--beside PYTHON`, each command
also runs with the grader installed for that interpreter, for comparison.
"""

import argparse
import contextlib
import csv
import os
import random
import resource
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labgrade import __main__
from labgrade.running.launch import Processes
from labrun.record import Record, to_line

RAFT = Path(__file__).parents[1] / "staff" / "solutions" / "styles" / "ticker.py"
TESTS = ["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"]
POLICY = '[tool.labgrade]\nmode = "sim"\ntrials = 5\nseed = 1\nlate_penalty = 0.25\n'
HEADER = (
    "Identifier,Full name,Email address,Status,Grade,Maximum grade,Grade can be changed,"
    "Last modified (submission),Last modified (grade),Feedback comments"
)
TIME = "Friday, 18 December 2026, 9:15 PM"
SYLLABLES = [consonant + vowel for consonant in "bdfgklmnprst" for vowel in "aeiou"]
ZIPPED, FAILING, LATE = 0.25, 0.2, 0.1  # shares of the class
LOG = "0.605 s  server 0 -> server 1  RequestVote(Term=2, CandidateId=0)\n" * 100
RECORDS = "records.jsonl"  # not imported, because its module differs between versions
MEASURE = "--measure"  # the first argument of a process that runs one command


def write_class(folder: Path, size: int) -> str:
    """Write the download, the worksheet and the policy. Return the e-mail address of a student."""
    rng = random.Random(1)
    raft = RAFT.read_text()
    (folder / "in").mkdir()
    rows = [HEADER.split(",")]
    for number in range(10_000, 10_000 + size):
        name = f"{random_word(rng, 2)} {random_word(rng, 3)}"
        # The search for copies ignores names and comments, so each Raft needs an expression of its own
        operations = f"{number:b}".replace("0", " + x").replace("1", " * x")
        code = f"{raft}\n\ndef checksum(x):\n    return x{operations}\n"
        if rng.random() < FAILING:
            code += f"# fails {rng.choice(TESTS)}\n"
        file = folder / "in" / f"{name}_{number}_assignsubmission_file_raft.py"
        if rng.random() < ZIPPED:
            with zipfile.ZipFile(file.with_suffix(".zip"), "w", zipfile.ZIP_DEFLATED) as archive:
                archive.writestr("lab/raft.py", code)
        else:
            file.write_text(code)
        status = "Submitted for grading"
        if rng.random() < LATE:
            status += " - 2 hours late"
        email = f"s{number}@uni.example"
        rows.append([f"Participant {number}", name, email, status, "", "100.00", "Yes", TIME, "-", ""])
    with (folder / "class.csv").open("w", newline="") as worksheet:
        csv.writer(worksheet).writerows(rows)
    (folder / "policy.toml").write_text(POLICY)
    return email


def random_word(rng: random.Random, syllables: int) -> str:
    return "".join(rng.choices(SYLLABLES, k=syllables)).title()


class EndedProcess:
    """A process that has ended. A MagicMock would take more time and memory than the grader's work on it."""

    ending = "ended"

    def wait(self, seconds: float) -> int:
        return 0


def choose_no_sandbox(processes: Processes, grading: Any, *arguments: Any, **options: Any) -> None:
    processes.grading = grading
    processes.line = "no sandbox, because no process is started"


def write_records(processes: Processes, block: Any, copy: Path, run: Any) -> contextlib.nullcontext[EndedProcess]:
    """Replaces Processes.start. A trial fails if the solution's file names its test."""
    code = (copy / block.graded.submission.solution).read_text()
    processes.plan(block, run, block.left, str(copy))
    report = run.box / "report"
    (report / "logs").mkdir(parents=True)
    with (report / RECORDS).open("wb") as file:
        for test, trial in block.left:
            record = Record(
                nodeid=f"{test}[trial{trial}]", test=test, trial=trial, seed=trial, mode="virtual", outcome="passed"
            )
            if test in code:
                log = f"logs/{test}-{trial}.log"
                (report / log).write_text(LOG)
                repeat = f"pytest -m 2A -k {test} --raft raft.py --sim --seed {trial}"
                message = "expected one leader, got none"
                record = record.changed(outcome="failed", cause="lab", message=message, repeat=repeat, log=log)
            file.write(to_line(record) + b"\n")
    return contextlib.nullcontext(EndedProcess())


def measure(command: Sequence[str]) -> int:
    """Run a command of the grader in this process, and print the CPU time and the peak memory."""
    Processes.__init__ = choose_no_sandbox  # type: ignore[method-assign, assignment]
    Processes.start = write_records  # type: ignore[method-assign, assignment]
    for name, module in sys.modules.items():  # the modules that import it differ between versions
        if name.startswith("labgrade.") and hasattr(module, "collect"):
            module.collect = lambda grading: dict.fromkeys(TESTS, "2A")
    with open(os.devnull, "w") as nowhere, contextlib.redirect_stdout(nowhere):
        status = __main__.main(command)
    usage = resource.getrusage(resource.RUSAGE_SELF)
    print(f"{usage.ru_utime + usage.ru_stime:7.1f} s of CPU {usage.ru_maxrss / 1024:5.0f} MB", end="")
    return status


def compare(folder: Path, size: int, pythons: Sequence[str]) -> None:
    """Run each command with each Python in turn, so that a change in the machine's load affects all of them."""
    student = write_class(folder, size)
    files = sorted(f"in/{file}" for file in os.listdir(folder / "in"))
    grade = ["grade", *files, "--out", "{out}", "--policy", "policy.toml", "--roster", "class.csv"]
    commands = {
        "first grade": grade,
        "second grade": grade,
        "return --late": ["return", "{out}", "--late", student],
        "regrade NAME": ["regrade", "{out}", student],
    }
    for title, command in commands.items():
        for number, python in enumerate(pythons):
            arguments = [argument.format(out=f"out{number}") for argument in command]
            began = time.monotonic()
            process = subprocess.run(
                [python, __file__, MEASURE, *arguments], cwd=folder, capture_output=True, text=True, check=False
            )
            seconds = time.monotonic() - began
            if process.returncode:
                sys.exit(f"{title} failed with {python}:\n{process.stderr}")
            print(f"{size:5} students  {title:14}{seconds:7.1f} s{process.stdout}  {python}", flush=True)
    uploads = {file.read_text() for file in folder.glob("out*/scores.csv")}
    assert len(uploads) == 1, "the graders disagree"
    assert len(uploads.pop().splitlines()) == 1 + size, "some students have no score"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "sizes",
        nargs="*",
        type=int,
        default=[200, 2000],
        metavar="STUDENTS",
        help="class sizes (default: 200 and 2000)",
    )
    parser.add_argument("--beside", action="append", type=os.path.abspath, default=[], metavar="PYTHON")
    options = parser.parse_args()
    for size in options.sizes:
        with tempfile.TemporaryDirectory(prefix="bench-") as scratch:
            compare(Path(scratch), size, [sys.executable, *options.beside])


if __name__ == "__main__":
    if sys.argv[1:2] == [MEASURE]:
        sys.exit(measure(sys.argv[2:]))
    main()
