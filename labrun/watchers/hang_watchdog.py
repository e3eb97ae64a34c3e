"""Fail a test when a call into the solution does not return: GetState, Start, Snapshot or Make.

In Go such a test hangs for ever. Here it fails after PATIENCE seconds, and the message says which call hangs, at which
line, and which thread holds the lock that it waits for.

This module watches trials on real threads. In virtual time the simulated world does it
(labsim.scheduler.hang_detector), with isolated servers the judge (labrun.isolated), and for Kill the harness
(raft.config).

The watchdog counts its looks at the threads, one a second, instead of reading a clock. On a busy machine it looks less
often, so a correct Raft does not fail there. The time at a debugger's prompt does not count.

A signal interrupts the test if it is inside the call, or waits for a thread with `join`. Without signals, or outside of
the main thread, the test fails at its next call of the harness.
"""

from __future__ import annotations

import signal
import sys
import threading
import traceback
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from types import FrameType
from typing import Any

import raft._harness.services
import raft._harness.without_kill
import raft.config
from labrun.solution.locate import Solution
from labsim.scheduler.hang_detector import Patience
from labsim.scheduler.spin_watchdog import in_debugger
from labsim.scheduler.thread_dump import is_library
from raft._harness.thread_report import describe_hang
from raft._harness.threads import Stacks
from raft.config import LabFailure, Trial

__tracebackhide__ = True

PATIENCE = 10.0  # s
INTERVAL = 1.0  # s between two looks at the threads

SIGNAL: Any = getattr(signal, "SIGURG", None) if hasattr(signal, "pthread_kill") else None  # as in Go's runtime


def calls_into(solution: Solution, test: Path) -> Callable[[FrameType], bool]:
    """Return a function that tells whether a frame is a call from the harness or the lab test into the solution."""
    callers = (
        *(str(module.__file__) for module in (raft.config, raft._harness.services, raft._harness.without_kill)),
        str(test),
    )
    owns = lru_cache(maxsize=1024)(solution.owns)

    def is_call(frame: FrameType) -> bool:
        back = frame.f_back
        if back is None or back.f_code.co_filename not in callers:
            return False
        file = frame.f_code.co_filename
        return file not in callers and owns(file) and not raft.config.serves_killed_raft(back)

    return is_call


def hanging_call(function: str, threads: str) -> LabFailure:
    """Return the failure for a call that has not returned, with a description of the threads that it waits for."""
    return LabFailure(f"{function} has not returned for {PATIENCE:g} s", threads, cause="deadlock")


class Watchdog:
    """Watches the calls of a trial on real threads, in a `with` block.

    `trial` returns None until the test creates its servers.
    """

    def __init__(self, solution: Solution, test: Path, trial: Callable[[], Trial | None]) -> None:
        self._is_call = calls_into(solution, test)
        self._test = str(test)
        self._trial = trial
        self._has_signal = SIGNAL is not None and threading.current_thread() is threading.main_thread()
        self._calls: dict[int, Patience] = {}
        self._failure: LabFailure | None = None
        self._hanging: set[FrameType] = set()
        self._before = set(threading.enumerate())
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="lab watchdog", daemon=True)

    def __enter__(self) -> None:
        self._handler = signal.signal(SIGNAL, self._interrupt) if self._has_signal else None
        self._thread.start()

    def __exit__(self, *error: object) -> None:
        self._over.set()
        self._thread.join()
        if self._has_signal:
            signal.signal(SIGNAL, self._handler)

    def _watch(self) -> None:
        time = 0.0
        while not self._over.wait(INTERVAL):
            frames = sys._current_frames()
            if not any(map(in_debugger, frames.values())):
                time += INTERVAL
                self._look(frames, time)
            del frames

    def _look(self, frames: dict[int, FrameType], now: float) -> None:
        trial = self._trial()
        self._hanging = set()
        for ident, frame in frames.items():
            patience = self._calls.get(ident) or Patience(PATIENCE, self._is_call)
            call = patience.look(frame, now)
            self._calls[ident] = patience
            if call is None or trial is None:
                continue
            self._hanging.add(call)
            if self._failure is None:
                self._failure = hanging_call(call.f_code.co_name, self._where(ident))
                trial.fail_later(self._failure)
        for ident in self._calls.keys() - frames.keys():
            del self._calls[ident]
        if sys.platform != "win32" and self._hanging and self._has_signal:
            signal.pthread_kill(threading.main_thread().ident or 0, SIGNAL)

    def _where(self, ident: int) -> str:
        threads = [t for t in threading.enumerate() if t.ident == ident or t not in self._before]
        return describe_hang(ident, Stacks(threads).busy())

    def _interrupt(self, number: int, frame: FrameType | None) -> None:
        """Raise the failure in the main thread, if it is still inside a hanging call, or waits in the test."""
        frames = [frame for frame, _ in traceback.walk_stack(frame)]
        files = (frame.f_code.co_filename for frame in frames)
        waits_in = next((file for file in files if not is_library(file)), "")
        if self._failure is not None and (waits_in == self._test or not self._hanging.isdisjoint(frames)):
            raise self._failure
