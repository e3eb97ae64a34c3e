"""Compare the CPU time of a failing test with that of the same test without the mistake, stage by stage."""

import json
import statistics
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from labrun.report.trials_table import table
from screens import Failure

STAGES = ("trial", "hidden runs", "examining", "rest")

TIME_STAGES = """
import collections, contextlib, functools, pkgutil, time

SECONDS = collections.Counter()
FUNCTIONS = [
    ("trial", "labrun.session.items.judging:Judging", "judge"),
    ("hidden runs", "labrun.explain", "rerun"),
    ("hidden runs", "labrun.session.items.explaining", "rerun"),
    ("examining", "labrun.session.items.explaining", "explain"),
    ("examining", "labrun.explain.reruns", "_points_to_base"),
]

def timed(stage, function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        __tracebackhide__ = True
        began = uncounted()
        try:
            return function(*args, **kwargs)
        finally:
            seconds = uncounted() - began  # without the stages inside this one
            SECONDS[stage] += seconds
    return call

def uncounted():
    return time.process_time() - SECONDS.total()

def pytest_collection_finish():
    for stage, path, name in FUNCTIONS:
        with contextlib.suppress(ImportError, AttributeError):  # not in every version
            owner = pkgutil.resolve_name(path)
            setattr(owner, name, timed(stage, getattr(owner, name)))

def pytest_unconfigure():
    SECONDS["rest"] = uncounted()
    pathlib.Path({file!r}).write_text(json.dumps(SECONDS))
"""
"""A plugin that writes the CPU time of each stage to a file. The rest includes the start of Python and pytest."""


def run_timed(failure: Failure, python: str) -> tuple[Failure, dict[str, float]]:
    """Run a failure in a new interpreter. Return it with its screen, and the CPU seconds of each stage."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "seconds.json")
        done = failure.run(python, TIME_STAGES.format(file=str(file)))
        return done, json.loads(file.read_text())


def print_times(failures: Mapping[str, Failure], pythons: Sequence[str], screens: Path | None) -> None:
    """Print a table for each interpreter. They take turns, so that a change of the machine's speed affects all."""
    rows = {python: [["failure", "passing", *STAGES, "ratio", "first cause"]] for python in pythons}
    ratios: dict[str, list[float]] = {python: [] for python in pythons}
    for name, failure in failures.items():
        for number, python in enumerate(pythons):
            failed, failing_seconds = run_timed(failure, python)
            passed, passing_seconds = run_timed(replace(failure, hunks=()), python)
            if passed.screen or not failed.screen:
                print(f"{name} is left out: its test must fail with the mistake, and pass without it", flush=True)
                break
            passing = sum(passing_seconds.values())
            ratio = sum(failing_seconds.values()) / passing
            ratios[python].append(ratio)
            figures = [passing, *(failing_seconds.get(stage, 0.0) for stage in STAGES), ratio]
            rows[python].append([name, *(f"{figure:.1f}" for figure in figures), failed.kind or "none"])
            if screens:
                screens.mkdir(parents=True, exist_ok=True)
                failed.write(screens / f"{name}.{number}.txt")

    for python in pythons:
        print(f"\nCPU seconds with {python}", *table(rows[python]), sep="\n")
        if ratios[python]:
            print(f"median ratio {statistics.median(ratios[python]):.1f}, highest {max(ratios[python]):.1f}")
