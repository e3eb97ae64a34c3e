"""A test's clock, log and failures, also those that other threads find."""

from __future__ import annotations

import threading
import time
import traceback
import types
from typing import NoReturn

from labrpc.harness.check_events import Checks
from labrpc.harness.failures import FailureKind, LabFailure
from labrpc.harness.observer import complete
from labrpc.harness.stacks.leaks import Crashed
from labrpc.harness.stacks.threads import describe_exception, innermost_line, server_at
from labrpc.harness.trial import BaseTrial, Step, StepKind

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

LONG_PAUSE = 0.5  # s from which the observer learns of a pause of the test


class Supervisor:
    """The base of Config that knows no servers. It is threading.excepthook until clean-up."""

    _callers: tuple[str, ...] = ("labrpc.harness.group", "labrpc.harness.instance")
    """The modules that call the solution's methods."""

    def __init__(self, trial: BaseTrial) -> None:
        self._trial = trial
        self._t0 = time.monotonic()
        self._threads_before = set(threading.enumerate())
        self._finished = False  # whether clean-up has begun
        self._reported: BaseException | None = None  # the last failure that the observer was told of
        self._excepthook_before = threading.excepthook
        threading.excepthook = self._thread_died
        self._test_thread = threading.get_ident()
        self._observer = trial.complete_observer = complete(trial.observer)  # a caller may have replaced it
        self._checks = Checks(trial.observer)

    def seconds(self) -> float:
        """Return the time since the cluster was created."""
        return time.monotonic() - self._t0

    def print(self, line: str) -> None:
        """Print a line of the test."""
        self._trial.out(line)

    def fail(self, message: str, facts: str = "", *, kind: FailureKind = "", cause: str = "") -> NoReturn:
        """End the test with the lab's message and the facts of this run, like Fatalf in Go."""
        when = f"at {self.seconds():.2f} s"
        failure = LabFailure(message, f"{facts} {when}" if facts else when, cause=cause, kind=kind)
        self._log(f"FAILED {failure}", "failure")
        self._report(failure, background=False)
        raise failure

    def check(self) -> None:
        """Raise the first failure that was found in the background, if there is one."""
        if self._trial.failure is not None:
            raise self._trial.failure

    def sleep(self, seconds: float) -> None:
        """Pause. A failure in the background ends the pause and is raised."""
        if seconds < LONG_PAUSE:
            self._trial.failed.wait(seconds)
        else:
            with self._checks.step(f"sleep {seconds:.3g} s"):
                self._trial.failed.wait(seconds)
        self.check()

    def _note(self, event: str, kind: StepKind = "", server: int | None = None) -> None:
        """Add a line to the log, and show it to the observer."""
        self._log(event, kind, server)
        self._observer.noted(event)

    def _log(self, event: str, kind: StepKind, server: int | None = None) -> None:
        self._trial.events.append(Step(self.seconds(), event, kind, server))

    def _report(self, failure: BaseException, *, background: bool) -> None:
        """Inform the observer of a failure, once."""
        if failure is not self._reported:
            self._reported = failure
            text = str(failure) if isinstance(failure, LabFailure) else describe_exception(failure)
            self._observer.failed(text, background)

    def _fail_later(self, failure: LabFailure) -> None:
        self._log(f"FAILED in the background: {failure}", "failure")
        self._report(failure, background=True)
        self._trial.fail_later(failure)

    def _thread_died(self, args: threading.ExceptHookArgs) -> None:
        """Handle an exception that ended a thread. This is threading.excepthook until clean-up."""
        thread, e = args.thread, args.exc_value
        if thread in self._threads_before:
            self._excepthook_before(args)
            return
        if isinstance(e, Crashed):
            return
        name = thread.name if thread else "unknown"
        if isinstance(e, SystemExit):
            # As always in Python, it ends only its thread. A method that the harness calls must not do this.
            modules = {frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(args.exc_traceback)}
            if not modules.isdisjoint(self._callers) and not self._finished and self._trial.failure is None:
                error = f"thread {name!r} called sys.exit({e.code!r}), which ends the whole program in the lab"
                self._fail_later(LabFailure(error, innermost_line(args.exc_traceback), cause="exit"))
        elif isinstance(e, LabFailure):
            self._fail_later(e)
        elif e is not None and (self._trial.failure is None or self._trial.failure.__cause__ is not e):
            what, where = describe_exception(e), innermost_line(args.exc_traceback)
            server = self._server_of(args.exc_traceback)
            self._observer.died(server, name, what, where)
            failure = LabFailure(
                f"thread {name!r} died: {what}",
                f"{self._where_is(server)}{where}, at {self.seconds():.2f} s",
                cause="memory" if isinstance(e, MemoryError) else "died",
            )
            failure.__cause__ = e
            self._fail_later(failure)

    def _where_is(self, server: int | None) -> str:
        """Return the words that tell a server from those with the same `me`, if there are any."""
        return ""

    def _threads(self) -> list[threading.Thread]:
        """Return the running threads that were started during this test."""
        return [t for t in threading.enumerate() if t not in self._threads_before]

    def _server_of(self, tb: types.TracebackType | None) -> int | None:
        """Return the server in whose code an exception was raised, or None if it is unknown."""
        frames = [frame for frame, _ in traceback.walk_tb(tb)]
        return server_at(frames[-1]) if frames else None
