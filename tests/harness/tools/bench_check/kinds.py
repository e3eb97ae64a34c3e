"""Give each kind of run the same time for each mistake, and count what it finds.

A kind runs until it finds a failure, a data race, a wrong step or a warning, or until its time is over. A part's broad
tests run first, and the scenarios are inspected as in a check. Real threads get one test, as in a check.

For each part and kind, the table has the seconds that the kind has used, the mistakes that it has found, and those that
no other kind has found in its time. A failure of a plain test counts for `race` and `isolated` without a run.
"""

import argparse
import itertools
import multiprocessing
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from labrun import TESTS
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target
from labrun.hunt.search import Hunt
from labrun.installation.labs import PARTS, lab_of_part
from labrun.report.trials_table import table
from labrun.run.hiding import no_output
from labrun.run.isolated.judge import run as isolated
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import TrialSettings
from labrun.session.command_line.options import RACE_SHARE
from labwatch.stacks.frames import paused_garbage_collector

from ..traps.finding import target_for, tests_of
from . import mistakes
from .mistakes import Mistake

MODES: dict[str, dict[str, Any]] = {"tests": {}, "race": {"race_share": RACE_SHARE}, "isolated": {"isolate": True}}
SHORTEST_TESTS = {
    "2A": "TestInitialElection2A",
    "2B": "TestBasicAgree2B",
    "2C": "TestPersist32C",
    "2D": "TestSnapshotInit2D",
    "3A": "TestUnreliableOneKey3A",
    "3B": "TestSnapshotRPC3B",
    "4A": "TestBasic",
    "4B": "TestJoinLeave",
}


class Result(NamedTuple):
    is_found: bool
    seconds: float


def _trials(target: Target, mode: str, first_seed: int) -> Iterator[bool]:
    """Run one test after another, and yield whether each has found something."""
    tests = [test for test in tests_of(target.part) if test not in target.solutions.lab.optional_tests]
    tests.sort(key=lambda test: test not in PARTS[target.part].broad_tests)
    for seed in itertools.count(first_seed):
        for test in tests:
            file = TESTS / PARTS[target.part].file
            settings = TrialSettings(target.solutions, file, test, seed, paper="fail", part=target.part, is_hidden=True)
            with paused_garbage_collector():
                result = run_trial(replace(settings, **MODES[mode]))
            yield result.error is not None or bool(result.rules and result.rules.warnings)


def _scenarios(target: Target, source: str, seed: int) -> Iterator[bool]:
    """Run the scenarios of one source, and yield whether each has found something."""
    symptoms = []
    hunt = Hunt(target, seed, Amount(scenarios=10**9), inspect=lambda outcome: symptoms.extend(outcome.symptoms))
    written = (hunt.try_written(each, lambda: not hunt.found) for each in target.plan.written.values())
    for _ in written if source == "written" else (hunt.try_walk() for _ in itertools.count()):
        yield bool(hunt.found or hunt.warned) or any(text.startswith(("proved", "warning")) for text in symptoms)


def _search(runs: Iterator[bool], seconds: float) -> Result:
    began = time.monotonic()
    with no_output():
        for is_found in runs:
            if is_found or time.monotonic() - began > seconds:
                return Result(is_found, time.monotonic() - began)
    return Result(False, time.monotonic() - began)


def _start_on_real_threads(part: str, solution: Path, folder: str) -> subprocess.Popen[bytes]:
    options = [lab_of_part(part).subject.option, str(solution), "-m", part, "-k", SHORTEST_TESTS[part], "--paper"]
    return subprocess.Popen([sys.executable, "-m", "pytest", *options], cwd=folder, stdout=subprocess.DEVNULL)


def measure(mistake: Mistake, seconds: float, seed: int, *, with_real: bool) -> dict[str, Result]:
    results = {}
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as elsewhere:
        solution = mistake.write(Path(folder))
        real = _start_on_real_threads(mistake.part, solution, elsewhere) if with_real else None
        target = target_for(mistake.part, solution)
        for mode in MODES:
            has_failed = mode != "tests" and results["tests"].is_found
            results[mode] = Result(True, 0.0) if has_failed else _search(_trials(target, mode, seed), seconds)
        isolated.close()
        for source in ("written", "walks"):
            results[source] = _search(_scenarios(target, source, seed), seconds)
        if real:
            _, status, usage = os.wait4(real.pid, 0)
            results["real"] = Result(os.waitstatus_to_exitcode(status) == 1, usage.ru_utime + usage.ru_stime)
    return results


def rows_for(part: str, of_mistakes: list[dict[str, Result]]) -> Iterator[list[str]]:
    for kind in dict.fromkeys(kind for results in of_mistakes for kind in results):
        tried = [results for results in of_mistakes if kind in results]
        found = [results for results in tried if results[kind].is_found]
        alone = [results for results in found if sum(result.is_found for result in results.values()) == 1]
        seconds = sum(results[kind].seconds for results in tried)
        yield [part, kind, f"{seconds:.0f}", f"{len(found)} of {len(tried)}", str(len(alone))]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    mistakes.add_arguments(parser)
    parser.add_argument("--seconds", type=float, default=10, help="for each kind and mistake (default: 10)")
    parser.add_argument("--no-real", action="store_true", help="leave out real threads, which take long to fail")
    parser.add_argument("-n", type=int, default=2, help="number of processes (default: 2)")


def run(options: argparse.Namespace) -> None:
    selected = mistakes.selected_by(options)
    measure_one = partial(measure, seconds=options.seconds, seed=options.seed, with_real=not options.no_real)
    by_part: dict[str, list[dict[str, Result]]] = {}
    with multiprocessing.Pool(options.n, maxtasksperchild=1) as pool:
        for mistake, results in zip(selected, pool.imap(measure_one, selected), strict=True):
            by_part.setdefault(mistake.part, []).append(results)
            found = [f"{kind} {result.seconds:.1f} s" for kind, result in results.items() if result.is_found]
            print(f"{mistake.part} {mistake.name}: {', '.join(found) or 'not found'}", flush=True)
    by_part["all"] = list(itertools.chain(*by_part.values()))
    rows = [row for part in sorted(by_part) for row in rows_for(part, by_part[part])]
    print("\n".join(table([["part", "kind", "seconds", "found", "only by it"], *rows])))
