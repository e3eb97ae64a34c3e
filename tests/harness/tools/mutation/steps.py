"""Run the lab's tests on a copy of a solution, in virtual time and in a forked process. Then hunt, as a student does.

One trial with the paper's rules serves three steps, because the rules only observe: it gives the lab's verdict, the
verdict of `--paper`, and the warnings. The limits of the tests count CPU time.
"""

import builtins
import contextlib
import gc
import math
import os
import pickle
import signal
import time
import traceback
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, TypeVar, get_args

from labrun.explain import explain
from labrun.hunt.amount import Amount
from labrun.record import COSTLY, cause_of, message_of
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings
from labrun.stored_finding import LAB_WARNING
from labwatch.stacks.frames import paused_garbage_collector

from .changes import add_probes
from .hunting import hunt
from .subject import Copy, Mutant, Subject, test_file

Step = Literal["crash", "lab", "paper", "warning", "hunt", "none"]
STEPS: tuple[Step, ...] = get_args(Step)
"""The ways to catch a change, in the order of preference. A crash is an exception or an endless loop in a lab test."""

CRASHES = ("died", "import", "spin", "memory")  # causes
MAX_EXTRA_TIME = 60.0  # s that the tests of a change may take longer than those of the unchanged solution
OUT_OF_TIME = "has not ended in time"
PROBE = "_mutation_probe"

T = TypeVar("T")


@dataclass(frozen=True)
class Finding:
    """The first step that has caught a change with one seed."""

    step: Step
    test: str = ""
    message: str = ""
    causes: tuple[str, ...] = ()  # the likely causes
    cpu: float = 0.0  # s until this finding
    is_failure: bool = False  # and not a warning
    output: tuple[str, ...] = ()  # the failure, its facts and its likely causes, as with --sim


@dataclass(frozen=True)
class Baseline:
    """A trial of the unchanged solution."""

    test: str
    cpu: float  # s
    lines: set[tuple[Path, int]] = field(repr=False)  # the statements that it executes


class UnchangedFails(Exception):
    """The unchanged solution does not pass a test without warnings, so results for its changes would mean nothing."""


def measure_baselines(subject: Subject, tests: Iterable[str], seed: int) -> list[Baseline]:
    """Run the unchanged solution. Return its trials, the cheapest first. Raises UnchangedFails.

    A Raft for lab 2 need not pass the tests of lab 3. If it does not, they are left out.
    """
    files = list(subject.sources)
    probed = {file: add_probes(subject.sources[file], f"{PROBE}[{i}].add") for i, file in enumerate(files)}

    def measure(copy: Copy, test: str) -> Iterator[Baseline]:
        lines: list[set[int]] = [set() for _ in files]
        setattr(builtins, PROBE, lines)
        began = time.process_time()
        finding = _run_test(copy, test, seed)
        reached = {(file, line) for file, numbers in zip(files, lines, strict=True) for line in numbers}
        if finding.step == "none":
            yield Baseline(test, time.process_time() - began, reached)
        elif test[-2:] in subject.parts:
            raise UnchangedFails(f"the unchanged solution does not pass {test} with seed {seed}: {finding.message}")

    with subject.copy(probed) as copy:
        baselines = in_fork(baseline for test in tests for baseline in measure(copy, test))
    return sorted(baselines, key=lambda baseline: baseline.cpu)


def warm_up(subject: Subject, test: str) -> None:
    """Fill the caches of this process, so that each forked one finds the lab compiled."""
    with subject.copy({}) as copy:
        _run_test(copy, test, 0)
    gc.collect()
    gc.freeze()


def run_tests(subject: Subject, mutant: Mutant, baselines: Sequence[Baseline], seed: int) -> Finding:
    """Run the lab's tests on a mutant until one fails, or until their time is over. Return the best finding.

    A trial that never reaches the change is left out, because it would repeat the trial of the unchanged solution.
    """
    tests = [baseline.test for baseline in _reaching(mutant, baselines)]

    def run(copy: Copy) -> Iterator[Finding]:
        signal.setitimer(signal.ITIMER_PROF, sum(baseline.cpu for baseline in baselines) + MAX_EXTRA_TIME)
        for test in tests:
            finding = _run_test(copy, test, seed, explain=True)
            yield replace(finding, cpu=time.process_time())
            if finding.step in ("crash", "lab"):
                return

    with subject.copy({mutant.file: mutant.change.source}) as copy:
        findings = in_fork(run(copy))
    best = min(findings, key=lambda finding: STEPS.index(finding.step), default=Finding("none"))
    if best.step == "none" and len(findings) < len(tests):
        return Finding("none", tests[len(findings)], OUT_OF_TIME)
    return best


def run_hunt(subject: Subject, mutant: Mutant, baselines: Iterable[Baseline], seed: int, amount: Amount) -> Finding:
    """Hunt in the parts whose tests reach the change, and in the last part. The parts share the `amount`."""
    reached = {baseline.test[-2:] for baseline in _reaching(mutant, baselines)} | {subject.parts[-1]}
    parts = [part for part in subject.parts if part in reached]
    share = f"{math.ceil(amount.scenarios / len(parts))}x" if amount.scenarios else f"{amount.seconds / len(parts):.1f}"
    with subject.copy({mutant.file: mutant.change.source}) as copy:
        solution = copy.service if subject.is_service else copy.raft
        options = [f"{solution.piece.option}={solution.place}", "-m", " or ".join(parts), f"--seed={seed}"]
        hunted = hunt([*options, f"--hunt={share}"], explains=True)
    if not hunted.finding:
        return Finding("none", cpu=hunted.seconds)
    causes = tuple(hunted.record["causes"])
    output = hunted.finding, *hunted.record["facts"], *causes
    return Finding("hunt", hunted.record["test"], hunted.finding, causes, hunted.seconds, hunted.is_failure, output)


def _reaching(mutant: Mutant, baselines: Iterable[Baseline]) -> Iterator[Baseline]:
    return (baseline for baseline in baselines if (mutant.file, mutant.change.line) in baseline.lines)


def _run_test(copy: Copy, test: str, seed: int, *, explain: bool = False) -> Finding:
    lines: list[str] = []
    settings = TrialSettings(copy.solutions_for(test), test_file(test), test, seed, paper="fail", is_hidden=True)
    with paused_garbage_collector():
        result = run_trial(settings, out=lines.append)
        if result.error is not None:
            return _failure(result, is_explained=explain)
    warned = [
        *result.rules.warnings.values(),
        *result.rules.hints,
        *([result.seen.busy_loop.message(result.source)] if result.seen.busy_loop else []),
        *(line.strip() for line in lines if LAB_WARNING in line),
        *(f"{warning.category.__name__}: {warning.message}" for warning in result.warnings),
    ]
    return Finding("warning", test, warned[0]) if warned else Finding("none")


def _failure(result: TrialResult, *, is_explained: bool) -> Finding:
    error, test = result.error, result.settings.test
    cause = cause_of(error)
    step: Step = "crash" if cause in CRASHES else "paper" if cause == "paper" else "lab"
    if not is_explained:
        return Finding(step, test, message_of(error), is_failure=True)
    found = explain(result, None if cause in COSTLY else LabTest())
    causes = tuple(finding.text for finding in found.causes)
    output = str(error), *found.failure.facts, *causes
    return Finding(step, test, message_of(error), causes, is_failure=True, output=output)


def in_fork[T](items: Iterator[T]) -> list[T]:
    """Run a generator in a forked process, and return its items, or raise what it raises.

    If SIGPROF ends the process, return the items until then.
    """
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            _send(items, writing)
            os._exit(0)
        finally:
            os._exit(1)
    os.close(writing)
    received = []
    with open(reading, "rb") as pipe, contextlib.suppress(EOFError):
        while True:
            received.append(pickle.load(pipe))
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if status not in (0, -signal.SIGPROF):
        raise ChildProcessError(f"a forked process ended with status {status}")
    if received and isinstance(received[-1], Exception):
        raise received[-1]
    return received


def _send(items: Iterator[object], descriptor: int) -> None:
    with open(descriptor, "wb", buffering=0) as pipe:
        try:
            for item in items:
                pickle.dump(item, pipe)
        except Exception as e:
            e.add_note(traceback.format_exc())
            pickle.dump(e, pipe)
