"""The judge's handling of reports from server processes: exceptions, warnings, output, and facts for diagnoses."""

import builtins
import sys
import warnings
from collections.abc import Callable
from typing import Any

import labgob
from labrpc.harness.failures import LabFailure
from labrpc.harness.trial import LogLine, LogLineKind
from labrun.harness.trial import SupervisedTrial
from labrun.run.isolated.protocol import frames as wire
from labrun.run.watchers.busy_loops import BusyLoop
from labsim.race.report import Race
from labwatch.source.lines import CallSite, Line
from labwatch.stacks.leaks import LeakWarning
from labwatch.stacks.thread_shortage import MESSAGE as NO_THREAD

MAX_RACES = 1000  # The judge drops a trial's further races, so that they cannot fill its memory. The value is a guess.


class ProcessDied(LabFailure):
    """The process of a server ended by itself, or had to be ended."""

    cause = "died"


class RemoteTraceback(Exception):
    """The traceback of an exception in another process."""

    def __init__(self, traceback: str, remote_place: str = "") -> None:
        super().__init__(traceback)
        self.remote_place = remote_place  # the solution's innermost line, as in "in GetState, raft.py:110"


class Reports:
    """Collects the reports of one trial, and passes its failures on to the harness.

    `now` is the world's clock. `name_of` returns the name of a process in messages, given its number.
    """

    def __init__(self, trial: SupervisedTrial, now: Callable[[], float], name_of: Callable[[int], str]) -> None:
        self.observer = trial.observer
        self.name_of = name_of
        self.races: list[Race] = []
        self.locked_call: CallSite | None = None  # the first that a server has reported
        self.busy_loop: BusyLoop | None = None  # the first that a server has reported
        self.self_deadlocks: list[wire.OwnLock] = []
        self._trial = trial
        self._now = now
        self._began = 0.0
        self._leaks: set[str] = set()  # the LeakWarnings so far

    def begin_test(self) -> None:
        """All servers have been loaded. Times in messages count from now, because loading takes real time."""
        self._began = self._now()

    @property
    def first_failure(self) -> LabFailure | None:
        """The failure that the next method of Config raises. Its class may be the world's copy of LabFailure."""
        return self._trial.failure

    # --- These methods may wait for a lock. So a thread must call them: the scheduler cannot wait. ---

    def fail(self, failure: LabFailure) -> None:
        """Keep a failure, which the next method of Config raises."""
        self._note(f"FAILED in the background: {failure}", "failure")
        self.observer.failed(str(failure), background=True)
        self._trial.fail_later(failure)

    def thread_died(self, me: int, frame: wire.Died) -> None:
        self.observer.died(me, frame.thread, frame.what, frame.where)
        failure = LabFailure(
            f"thread '{frame.thread}' died: {frame.what}",
            f"{self.name_of(me)}, {frame.where}, at {self._now() - self._began:.2f} s",
            cause="memory" if frame.what.startswith(("MemoryError", f"RuntimeError: {NO_THREAD}")) else "died",
        )
        failure.__cause__ = RemoteTraceback(frame.traceback, frame.where)
        self.fail(failure)

    def warn(self, me: int, frame: wire.Complaint) -> None:
        """Repeat a warning of a server's process in this process."""
        name = self.name_of(me)
        category: Any = vars(builtins).get(frame.category)
        is_known = isinstance(category, type) and issubclass(category, Warning)
        warning: Warning = (category if is_known else UserWarning)(frame.message)
        if frame.category == "LabgobWarning":
            warning = labgob.LabgobWarning(frame.message, frame.kind, frame.cls, frame.field)
        elif frame.category == "LeakWarning":
            self._note(f"LEAK {name}: {frame.message}")
            if frame.message in self._leaks:
                return
            self._leaks.add(frame.message)
            warning, name = LeakWarning(frame.message), "isolated servers"  # one warning for all of them
        # Python shows the line of a warning if it can read the file, and must not read one that a submission names.
        file = f"<{name}: {frame.filename}>" if frame.filename else f"<{name}>"
        try:
            warnings.warn_explicit(warning, type(warning), file, frame.line)
        except Warning as e:  # -W error
            self.fail(LabFailure(f"{type(e).__name__}: {e}", f"{file}:{frame.line}"))

    def _note(self, event: str, kind: LogLineKind = "") -> None:
        self._trial.events.append(LogLine(self._now() - self._began, event, kind))

    # --- may also be called by the scheduler ---

    def print(self, me: int, line: str) -> None:
        """Print a line of a server's output."""
        self.observer.printed(me, line)
        encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
        print(f"{self.name_of(me)}: {line}".encode(encoding, "backslashreplace").decode(encoding))

    def add_locked_call(self, me: int, frame: wire.LockedCall) -> None:
        self.locked_call = self.locked_call or CallSite(frame.method, Line(*frame.place), me, frame.locks)

    def add_busy_loop(self, frame: wire.BusyLoop) -> None:
        self.busy_loop = self.busy_loop or BusyLoop(*frame.place)

    def add_race(self, frame: wire.RaceReport, private_folder: str) -> None:
        """Keep a race. Raises FrameError. See wire.sanitized for `private_folder`."""
        if len(self.races) < MAX_RACES:
            race = wire.decode(wire.decoder(Race), frame.race)
            if not (race.first.stack and race.second.stack):
                raise wire.FrameError("a race without a place")
            self.races.append(wire.sanitized(race, private_folder))
