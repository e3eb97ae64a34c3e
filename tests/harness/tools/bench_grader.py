"""Measure the grader's overhead, excluding the time spent in trials.

    python -m tests.harness.tools.bench_grader

The benchmark grades classes of 100, 1,000 and 2,000 complete Rafts, and a class of 1,000 submissions the size of the
skeleton, with 5 trials per 2A test. It also grades 100 submissions with 50 trials per test.

The trial records are prepared in advance, so the trial processes exit immediately. The remaining time is the grader's
own work: examining and copying submissions, starting and monitoring processes, reading records, computing scores and
writing the output files. Each class is graded in a separate process, which prints the grader's CPU time per
submission and its peak memory. The time to parse one submission is printed as a baseline for comparing machines.
"""

from __future__ import annotations

import argparse
import ast
import functools
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labgrade import __main__
from labgrade.running import batch
from labgrade.sandbox.kinds import Sandbox
from labgrade.sandbox.process import Process
from labrun import HOME
from labrun.record import Record, to_line
from labrun.report import RECORDS
from labrun.worker.exchange import OPTION, Task

TESTS = ["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"]
WHOLE = Path(__file__).parents[1] / "staff" / "solutions" / "styles" / "ticker.py"
SMALL = HOME / "raft" / "skeleton.py"
really_start = Sandbox.start


def start(sandbox: Sandbox, target: str, arguments: Sequence[str] = (), **options: Any) -> Process:
    """Replaces Sandbox.start: write the records of passed trials, and start a process that ends at once."""
    if target == "pytest:main":
        box = next(Path(word.partition("=")[2]) for word in arguments if word.startswith(f"{OPTION}="))
        os.mkdir(f"{box}/report")
        with open(f"{box}/report/{RECORDS}", "wb") as file:
            file.writelines(passed(*key) for key in Task.read(box).todo)
    return really_start(sandbox, "sys:exit", **options)


@functools.cache  # this is not the grader's work
def passed(test: str, trial: int) -> bytes:
    record = Record(
        nodeid=f"test_2a.py::{test}[trial{trial}]",
        test=test,
        trial=trial,
        seed=trial,
        mode="virtual",
        outcome="passed",
        seconds=3.1,
        servers=3,
        rpcs=42,
        bytes=1680,
        commands=0,
        repeat=f"pytest -m 2A -k {test} --raft raft.py --sim --seed {trial}",
        lines=(f"Test (2A): {test} ...", "  ... Passed --   3.1  3   42    1680    0"),
    )
    return to_line(record) + b"\n"


def parsed(source: str) -> float:
    """Return the CPU time to parse the source once, in ms."""
    began = time.process_time()
    for _ in range(50):
        ast.parse(source)
    return (time.process_time() - began) * 20


def grade(submissions: int, trials: int, file: Path = WHOLE) -> None:
    source = file.read_text()
    Sandbox.start = start  # type: ignore[method-assign, assignment]
    batch.collect = lambda grading: dict.fromkeys(TESTS, "2A")
    with tempfile.TemporaryDirectory(prefix="bench-") as scratch:
        Path(scratch).chmod(0o755)
        folder = Path(scratch, "in")
        folder.mkdir()
        for number in range(submissions):
            (folder / f"s{number:04}.py").write_text(f"{source}\n# {number}\n")
        before = resource.getrusage(resource.RUSAGE_SELF)
        everybody = sorted(map(str, folder.iterdir()))
        how = ["--sim", "--trials", str(trials), "--confirm", "0", "--seed", "1", "-n", "2", "--out", f"{scratch}/out"]
        assert __main__.main(["grade", *everybody, *how]) == 0
        after = resource.getrusage(resource.RUSAGE_SELF)
        seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        print(
            f"{submissions:5} submissions of {source.count(chr(10))} lines, {trials:2} trials of each test: {1000 * seconds / submissions:.1f} ms of CPU "
            f"each, {after.ru_maxrss / 1024:.0f} MB at most; to parse one takes {parsed(source):.1f} ms",
            file=sys.stderr,
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("submissions", nargs="?", type=int, help="grade only one class, of this size")
    parser.add_argument("trials", nargs="?", type=int, default=5, help="trials per test for that class (default: 5)")
    parser.add_argument(
        "file", nargs="?", type=Path, default=WHOLE, help="the Raft to submit (default: a complete one)"
    )
    options = parser.parse_args()
    if options.submissions is not None:
        grade(options.submissions, options.trials, options.file)
        return
    for arguments in ((100, 5), (1000, 5), (2000, 5), (1000, 5, SMALL), (100, 50)):
        command = [sys.executable, "-m", __spec__.name, *map(str, arguments)]
        done = subprocess.run(command, capture_output=True, text=True, check=True)
        print(done.stderr.strip().splitlines()[-1], flush=True)


if __name__ == "__main__":
    main()
