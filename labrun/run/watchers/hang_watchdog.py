"""Fail a test when a call into the solution does not return.

In Go such a test hangs for ever. Here it fails after PATIENCE seconds, and the message says which call hangs, at which
line, and which thread holds the lock that it waits for. If the harness has found a failure before, such as an exception
in a handler that the call asks again and again, that failure is the verdict.

This module watches trials on real threads. In virtual time the simulated world does it
(labsim.scheduler.hang_detector), with isolated servers the judge (labrun.run.isolated), and for Kill the harness
(labrpc.harness.config).

The harness notes the calls that must return (labrpc.harness.instance). The watchdog counts its looks at them, one a
second, instead of reading a clock. On a busy machine it looks less often, so a correct solution does not fail there. It
reads the threads' stacks only while a call is overdue. From then on, the time at a debugger's prompt does not count.

The test is interrupted if it is inside the call, or waits for a thread with `join`. Otherwise it fails at its next call
of the harness. A test that waits in a loop of its own beyond its time limit is interrupted, too.
"""

import threading
import traceback
from collections.abc import Callable, Container
from functools import lru_cache
from pathlib import Path
from types import FrameType

from labrpc.harness.config import TIMED_OUT
from labrpc.harness.failures import LabFailure
from labrun.harness.open_calls import OpenCall, open_call_at
from labrun.harness.trial import SupervisedTrial
from labrun.installation.code_origin import is_harness, is_library
from labrun.run.watchers.interruption import make_interruptible
from labrun.solution.solutions import Solutions
from labsim.scheduler.spin_watchdog import in_debugger
from labwatch.stacks.frames import copy_frames
from labwatch.stacks.thread_report import describe_hang
from labwatch.stacks.threads import Stacks

__tracebackhide__ = True

PATIENCE = 10.0  # s
INTERVAL = 1.0  # s between two looks
OVERDUE = 0.3  # the share of PATIENCE after which a call is overdue


def calls_into(solutions: Solutions, test: Path) -> Callable[[FrameType], bool]:
    """Return a function that tells whether a frame is a call from the harness or the lab test into the solution."""
    test_file = str(test)

    @lru_cache(maxsize=1024)  # a simulated world asks about each frame of each waiting thread, once a second
    def is_of_solution(file: str) -> bool:
        return file != test_file and solutions.owns(file)

    def is_call(frame: FrameType) -> bool:
        if not is_of_solution(frame.f_code.co_filename) or frame.f_back is None:
            return False
        caller: FrameType | None = frame.f_back
        while caller is not None:  # proxies may lie between the harness and the solution
            if is_of_solution(caller.f_code.co_filename):
                return False
            if call := open_call_at(caller):
                return call.must_return()
            caller = caller.f_back
        return frame.f_back.f_code.co_filename == test_file

    return is_call


def hanging_call(function: str, threads: str) -> LabFailure:
    """Return the failure for a call that has not returned, with a description of the threads that it waits for."""
    return LabFailure(f"{function} has not returned for {PATIENCE:g} s", threads, cause="deadlock", kind="no return")


def _is_debugging() -> bool:
    """Whether any thread is at a debugger's prompt."""
    frames = copy_frames((thread.ident for thread in threading.enumerate()), with_locals=False)
    return any(map(in_debugger, frames.values()))


class Watchdog:
    """Runs a test of the file `test` on real threads, and watches the calls of its trials.

    `references` returns the paths of reference solutions. A thread inside one of them hangs at the user's call.
    """

    def __init__(self, test: Path, references: Callable[[], Container[str]] = frozenset) -> None:
        self._test = str(test)
        self._references = references
        self._trials: list[SupervisedTrial] = []
        self._failure: LabFailure | None = None

    def watch(self, trial: SupervisedTrial) -> None:
        """Watch the calls of a trial that has not started its servers yet."""
        self._trials.append(trial)

    def run(self, test: Callable[[], object]) -> None:
        """Call the test. Raises what the test raises, and LabFailure if a call hangs."""
        runner = make_interruptible(self._raise_if_stuck, self._trials.copy)
        others = set(threading.enumerate())
        over = threading.Event()

        def watch() -> None:
            while not over.wait(INTERVAL):
                self._count_time()
                if hanging := self._hanging():
                    self._fail(hanging[0], others)
                    runner.interrupt()
                elif self._is_out_of_time() and not _is_debugging():
                    self._fail_with(LabFailure(TIMED_OUT, kind="no progress"))
                    runner.interrupt()

        thread = threading.Thread(target=watch, name="lab watchdog", daemon=True)
        thread.start()
        try:
            runner.run(test)
        finally:
            over.set()
            thread.join()
            self._trials, self._failure = [], None  # pytest keeps this object

    def _open_calls(self) -> list[OpenCall]:
        return [call for trial in self._trials for call in trial.open_calls.now()]

    def _count_time(self) -> None:
        calls = self._open_calls()
        is_overdue = any(call.seconds >= OVERDUE * PATIENCE for call in calls)
        if not (is_overdue and _is_debugging()):
            for call in calls:
                call.seconds += INTERVAL

    def _hanging(self) -> list[OpenCall]:
        return [call for call in self._open_calls() if call.seconds > PATIENCE]  # the first look may come at once

    def _fail(self, call: OpenCall, others: set[threading.Thread]) -> None:
        """Fail the test, once. The threads in `others` do not belong to it."""
        if self._failure is None:
            threads = [t for t in threading.enumerate() if t.ident == call.thread or t not in others]
            references = self._references()
            facts = [thread.outside(references) for thread in Stacks(threads).busy()]
            self._fail_with(hanging_call(call.function, describe_hang(call.thread, facts)))

    def _is_out_of_time(self) -> bool:
        """The harness's own waits fail sooner, and know more."""
        return any(trial.overtime() > PATIENCE for trial in self._trials)

    def _fail_with(self, failure: LabFailure) -> None:
        if self._failure is None:
            self._failure = failure
            for trial in self._trials:
                trial.fail_later(self._failure)
                self._failure = trial.failure or self._failure  # an earlier one

    def _raise_if_stuck(self, thread: int, frame: FrameType | None) -> None:
        """Raise the failure if the test's thread is still inside a hanging call, or waits in the test."""
        if self._failure is None or frame is None:
            return
        files = (frame.f_code.co_filename for frame, _ in traceback.walk_stack(frame))
        waits_in = next((file for file in files if not is_library(file)), "")
        if waits_in == self._test or any(call.thread == thread for call in self._hanging()):
            raise self._failure
        if self._is_out_of_time() and not is_harness(waits_in):  # as in a module that helps the test
            raise self._failure
