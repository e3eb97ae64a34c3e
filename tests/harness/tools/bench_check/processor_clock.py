"""A pytest plugin that lets --check and its workers plan by processor time, and that ends the check for the benchmark.

It works with release 3e1d70c, too, and so imports nothing else from this checkout. Trials on real threads keep the real
clock.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import json
import os
import signal
import sys
import time
from collections.abc import Generator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

SETTINGS = "BENCH_CHECK"  # the environment variable with the cap, the cores, and the file for the result
SET_CHILD_SUBREAPER = 36  # of prctl
MAX_IDLE = 10  # pauses in a row in which no process computes, before the runner looks for outcomes
TICK = os.sysconf("SC_CLK_TCK")


def seconds_of(pid: int | str) -> float:
    """Return the processor time of a process and all its descendants, also of those that have ended."""
    with contextlib.suppress(OSError):  # it has just ended
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        times = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
        return sum(map(int, times)) / TICK + sum(map(seconds_of, children))
    return 0.0


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("--check") is not None:
        config.pluginmanager.register(CheckClock(**json.loads(os.environ[SETTINGS])))
    else:
        config.pluginmanager.register(WorkerClock())


class CheckClock:
    """Replaces the runner's module `time`. A second passes when each core could have computed for a second."""

    def __init__(self, cap: float, cores: int, result: str) -> None:
        self._cap, self._cores, self._result = cap, cores, Path(result)
        self._seconds = 0.0
        self._waiting = 0.0  # processor time in `sleep`, which grows with the machine's load
        self._ending = ""  # why this plugin has ended the check
        self._runner: Any = None
        ctypes.CDLL(None).prctl(SET_CHILD_SUBREAPER, 1)  # so the children of a killed worker still count
        signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self) -> Generator[None, object, object]:
        module: Any = sys.modules["labrun.check.runner"]
        run = module.Runner.run

        def run_and_remember(runner: Any, seconds: float) -> None:
            self._runner = runner
            run(runner, seconds)

        module.time, module.Runner.run = self, run_and_remember
        return (yield)

    def _measure(self) -> float:
        self._seconds = max(self._seconds, seconds_of(os.getpid()) - self._waiting)
        return self._seconds

    def monotonic(self) -> float:
        return (self._seconds or self._measure()) / self._cores

    def sleep(self, seconds: float) -> None:
        """Wait until the workers have computed for `seconds`, or have stopped computing."""
        self._ending = self._ending or self._reason_to_end()
        if self._ending:
            signal.raise_signal(signal.SIGINT)
        until, idle = self._seconds + seconds * self._cores, 0
        while self._seconds < until and idle < MAX_IDLE:
            began, before = time.process_time(), self._seconds
            time.sleep(seconds)
            idle = 0 if self._measure() > before else idle + 1
            self._waiting += time.process_time() - began

    def _reason_to_end(self) -> str:
        results = self._runner.results
        if results.findings:
            return ""
        inspected = [finding for record in getattr(results, "inspected", ()) for finding in record.findings]
        if any(finding.certainty == "proved" for finding in inspected):
            return "wrong step"
        if inspected or results.warnings:
            return "warning"
        return "cap" if self._seconds >= self._cap else ""

    def pytest_unconfigure(self) -> None:
        if self._runner is None:
            return
        findings = self._runner.results.findings
        ending = self._ending or (f"failure in {findings[0].check}" if findings else "cap")
        efforts = getattr(self._runner.results, "efforts", {})
        by_check = {check: round(sum(e.seconds for e in tests.values()), 1) for check, tests in efforts.items()}
        result = {"seconds": round(self._measure(), 1), "ending": ending, "by_check": by_check}
        self._result.write_text(json.dumps(result))


class WorkerClock:
    """Lets a hunt last for seconds of processor time, and reports the processor time of a trial as its duration."""

    def __init__(self) -> None:
        self._began = 0.0

    def pytest_runtest_setup(self) -> None:
        self._began = seconds_of(os.getpid())
        search: Any = sys.modules.get("labrun.hunt.search")
        if search is not None and search.time is time:
            search.time = SimpleNamespace(monotonic=time.process_time, process_time=time.process_time)
            initialise = search.Hunt.__init__

            @functools.wraps(initialise)
            def begin_now(*args: Any, **kwargs: Any) -> None:
                initialise(*args, **kwargs, began=time.process_time())

            search.Hunt.__init__ = begin_now

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        if any(item.config.getoption(option) for option in ("--sim", "--race", "--hunt")):
            call.duration = max(seconds_of(os.getpid()) - self._began, 1 / TICK)
        return (yield)
