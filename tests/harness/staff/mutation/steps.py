"""Run the lab's tests and a hunt on a copy of a solution, in virtual time and in a forked process.

One trial with the paper's rules serves three steps, because the rules only observe: it gives the lab's verdict, the
verdict of `--paper`, and the warnings. All limits count processor time.
"""

from __future__ import annotations

import builtins
import gc
import math
import os
import pickle
import signal
import time
import traceback
import warnings
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, TypeVar, get_args

from labrun.evidence import causes_of
from labrun.hunt.execute import Target
from labrun.hunt.search import Hunt
from labrun.options import Amount
from labrun.record import LAB_WARNING, cause_of, message_of
from labrun.virtual_time import VirtualTrial, no_output, paused_garbage_collector

from .changes import add_probes
from .subject import Copy, Mutant, Subject, test_file

Step = Literal["crash", "lab", "paper", "warning", "hunt", "none"]
STEPS: tuple[Step, ...] = get_args(Step)
"""The ways to catch a change, in the order of preference. A crash is an exception or an endless loop in a lab test."""

CRASHES = ("died", "import", "spin", "memory")  # causes
STALL_FACTOR, STALL_SECONDS = 10, 2.0  # a trial stalls after this multiple of its usual processor time, plus seconds
PROBE = "_mutation_probe"

T = TypeVar("T")


@dataclass(frozen=True)
class Finding:
    """The first step that has caught a change with one seed."""

    step: Step
    test: str = ""
    message: str = ""
    causes: tuple[str, ...] = ()  # the likely causes that a student would see
    scenarios: int = 0  # of the hunt


@dataclass(frozen=True)
class Baseline:
    """A trial of the unchanged solution."""

    test: str
    cpu: float  # s
    lines: set[tuple[Path, int]] = field(repr=False)  # the statements that it executes


class UnchangedFails(Exception):
    """The unchanged solution does not pass a test without warnings, so results for its changes would mean nothing."""


class Stalled(Exception):
    """A forked process has used up its processor time."""


def measure_baselines(subject: Subject, tests: Iterable[str], seed: int) -> list[Baseline]:
    """Run the unchanged solution. Return its trials, the cheapest first. Raises UnchangedFails."""
    files = list(subject.sources)
    probed = {file: add_probes(subject.sources[file], f"{PROBE}[{i}].add") for i, file in enumerate(files)}

    def measure(copy: Copy, test: str) -> Baseline:
        lines: list[set[int]] = [set() for _ in files]
        setattr(builtins, PROBE, lines)
        began = time.process_time()
        finding = _run_test(copy, test, seed)
        if finding.step != "none":
            raise UnchangedFails(f"the unchanged solution does not pass {test} with seed {seed}: {finding.message}")
        reached = {(file, line) for file, numbers in zip(files, lines, strict=True) for line in numbers}
        return Baseline(test, time.process_time() - began, reached)

    with subject.copy(probed) as copy:
        baselines = in_fork(lambda: [measure(copy, test) for test in tests])
    return sorted(baselines, key=lambda baseline: baseline.cpu)


def warm_up(subject: Subject) -> None:
    """Fill the caches of this process, so that each forked one finds the lab compiled."""
    with subject.copy({}) as copy:
        for part in subject.parts:
            _hunt(copy, [part], 0, Amount(scenarios=1))
    gc.collect()
    gc.freeze()


def run_tests(subject: Subject, mutant: Mutant, baselines: Iterable[Baseline], seed: int) -> Finding:
    """Run the lab's tests on a mutant until one fails.

    A trial that never reaches the change is left out, because it would repeat the trial of the unchanged solution.
    """

    def run(copy: Copy) -> Finding:
        best = Finding("none")
        for baseline in _reaching(mutant, baselines):
            signal.setitimer(signal.ITIMER_PROF, STALL_FACTOR * baseline.cpu + STALL_SECONDS)
            best = min(best, _run_test(copy, baseline.test, seed), key=lambda finding: STEPS.index(finding.step))
            if best.step in ("crash", "lab"):
                break
        return best

    with subject.copy({mutant.file: mutant.change.source}) as copy:
        try:
            return in_fork(lambda: run(copy))
        except Stalled:
            return Finding("crash", message=f"a test needs more than {STALL_FACTOR} times its usual processor time")


def run_hunt(subject: Subject, mutant: Mutant, baselines: Iterable[Baseline], seed: int, amount: Amount) -> Finding:
    """Hunt in the parts whose tests reach the change, and in the last part. The parts share the `amount`."""
    parts = sorted({baseline.test[-2:] for baseline in _reaching(mutant, baselines)} | {subject.parts[-1]})
    with subject.copy({mutant.file: mutant.change.source}) as copy:
        return in_fork(lambda: _hunt(copy, parts, seed, amount))


def _reaching(mutant: Mutant, baselines: Iterable[Baseline]) -> Iterator[Baseline]:
    return (baseline for baseline in baselines if (mutant.file, mutant.change.line) in baseline.lines)


def _run_test(copy: Copy, test: str, seed: int) -> Finding:
    lines: list[str] = []
    trial = VirtualTrial(copy.raft, test_file(test), test, seed, lines.append, paper=True, service=copy.service)
    with paused_garbage_collector(), no_output(), warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            trial.run_and_check(repeatable=False)
        except Exception as e:
            cause = cause_of(e)
            if cause in CRASHES:
                return Finding("crash", test, message_of(e))
            trial.repeat_with_journal(e)
            causes = causes_of(trial, caught, trial.rules.broken, e)
            return Finding("paper" if cause == "paper" else "lab", test, message_of(e), causes)
    warned = [
        *trial.rules.warnings,
        *trial.rules.monitor.hints,
        *([trial.busy_loop.message] if trial.busy_loop else []),
        *(line.strip() for line in lines if LAB_WARNING in line),
        *(f"{warning.category.__name__}: {warning.message}" for warning in caught),
    ]
    return Finding("warning", test, warned[0]) if warned else Finding("none")


def _hunt(copy: Copy, parts: list[str], seed: int, amount: Amount) -> Finding:
    """Hunt without shrinking. The part that has used the least processor time runs the next scenario."""
    hunts = {part: Hunt(Target(copy.raft, part, service=copy.service), seed, amount) for part in parts}
    cpu = dict.fromkeys(parts, 0.0)
    scenarios = 0
    while scenarios < (amount.scenarios or math.inf) and sum(cpu.values()) < (amount.seconds or math.inf):
        part = min(parts, key=cpu.__getitem__)
        hunt, began = hunts[part], time.process_time()
        with no_output():
            hunt.try_next()
        cpu[part] += time.process_time() - began
        scenarios += 1
        if message := hunt.found.outcome.message if hunt.found else next(iter(hunt.warnings.values()), ""):
            return Finding("hunt", hunt.target.test, message, scenarios=scenarios)
    return Finding("none", scenarios=scenarios)


def in_fork(function: Callable[[], T]) -> T:
    """Call a function in a forked process, and return or raise what it does. Raises Stalled after SIGPROF."""
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            try:
                result: object = function()
            except Exception as e:
                e.add_note(traceback.format_exc())
                result = e
            with open(writing, "wb") as pipe:
                pickle.dump(result, pipe)
        finally:
            os._exit(0)
    os.close(writing)
    with open(reading, "rb") as pipe:
        data = pipe.read()
    if os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == -signal.SIGPROF:
        raise Stalled
    result = pickle.loads(data)
    if isinstance(result, Exception):
        raise result
    return result
