"""Stop a trial in this process that takes far more memory than the grader allows.

One thread watches the memory of the process. While it grows past the limit, each thread measures its own CPU time at
each line. One that computes for the solution raises a MemoryError, so the trial fails as it does in the grader, with
the line. Windows has no limit.
"""

import functools
import mmap
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType

__tracebackhide__ = True

MAX_MEGABYTES = 1500  # by which a trial may grow. By default, the grader allows 1024 MB for each server
INTERVAL = 0.25  # s between two looks
SHORT_INTERVAL = 0.02  # s, past the limit
MAX_COMPUTING = 0.01  # s of CPU time that a thread may use while the memory grows past the limit

_NOT_INTERRUPTED = ("labrpc", "labrun", "labsim", "labwatch")  # an exception there would damage the trial's records


class MemoryLimitError(MemoryError):
    def __str__(self) -> str:
        return f"the trial has taken more than {MAX_MEGABYTES} MB; does a loop fill a list for ever?"


class _Stopper:
    """Between `start` and `stop`, raises MemoryLimitError in each thread that computes for the solution."""

    def __init__(self) -> None:
        self._tool: int | None = None  # of sys.monitoring
        self._owns: Callable[[str], bool] | None = None
        self._began: dict[int, float] = {}  # by thread: its CPU time at its first line since `start`

    def start(self, owns: Callable[[str], bool]) -> None:
        monitoring = sys.monitoring
        self._owns = owns
        if self._tool is None:
            self._tool = next(tool for tool in (3, 4, 5, 2, 1, 0) if monitoring.get_tool(tool) is None)
            monitoring.use_tool_id(self._tool, "lab memory limit")
        events = monitoring.events.LINE, monitoring.events.JUMP  # a loop may have only one line
        for event in events:  # each time, because a hidden run removes all callbacks when it begins
            monitoring.register_callback(self._tool, event, self._see_step)
        monitoring.set_events(self._tool, sum(events))

    def stop(self) -> None:
        if self._tool is not None:
            sys.monitoring.set_events(self._tool, 0)
            sys.monitoring.free_tool_id(self._tool)
            self._tool, self._owns, self._began = None, None, {}

    def _see_step(self, *event: object) -> None:
        thread, used, owns = threading.get_ident(), time.thread_time(), self._owns
        has_computed = used - self._began.setdefault(thread, used) > MAX_COMPUTING
        if has_computed and owns and _runs_solution(sys._getframe(1), owns):
            self._began[thread] = used  # its `finally` blocks must run
            raise MemoryLimitError


class _Watcher:
    def __init__(self) -> None:
        self.trial: tuple[int, Callable[[str], bool]] | None = None  # the limit in bytes, and `owns`
        self._thread: threading.Thread | None = None
        self._stopper = _Stopper()

    def start(self) -> None:
        if self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._watch, name="lab memory limit", daemon=True)
            self._thread.start()

    def _watch(self) -> None:
        before = 0
        while True:
            trial, used = self.trial, _resident_bytes()
            is_over = trial is not None and used > trial[0]
            if trial and is_over and used > before:  # threads that have run since the last growth are innocent
                self._stopper.start(trial[1])
            else:
                self._stopper.stop()
            before = used
            del trial  # a finished trial must leave nothing in memory
            time.sleep(SHORT_INTERVAL if is_over else INTERVAL)


_watcher = _Watcher()


@contextmanager
def memory_limited(owns: Callable[[str], bool]) -> Iterator[None]:
    """Limit the memory during a trial. `owns` tells whether a file belongs to the solution."""
    if sys.platform != "win32":
        _watcher.trial = _resident_bytes() + MAX_MEGABYTES * 1_000_000, functools.cache(owns)
        _watcher.start()
    try:
        yield
    finally:
        _watcher.trial = None


def _runs_solution(frame: FrameType, owns: Callable[[str], bool]) -> bool:
    """Whether a thread runs the solution's code, or a library for it."""
    for caller, _ in traceback.walk_stack(frame):
        if owns(caller.f_code.co_filename):
            return True
        if caller.f_globals.get("__name__", "").partition(".")[0] in _NOT_INTERRUPTED:
            break
    return False


def _resident_bytes() -> int:
    """macOS tells only the peak so far."""
    if sys.platform == "linux":
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * mmap.PAGESIZE
    if sys.platform == "win32":
        return 0
    import resource

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
