"""Stop a trial in this process that takes far more memory than the grader allows.

One thread watches the memory of the process. Past the limit, it raises a MemoryError in the solution's running threads,
so the trial fails as it does in the grader, with the line. Windows has no limit.
"""

from __future__ import annotations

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

from labrpc.harness.stacks.frames import copy_frames
from labrpc.harness.stacks.leaks import raise_in_threads
from labrun.run.watchers.busy_loops import may_be_waiting

MAX_MEGABYTES = 1500  # by which a trial may grow. By default, the grader allows 1024 MB for each server
INTERVAL = 0.25  # s between two looks
SHORT_INTERVAL = 0.02  # s, past the limit

_NOT_INTERRUPTED = ("labrpc", "labrun", "labsim", "labwatch")  # an exception there would damage the trial's records


class MemoryLimitError(MemoryError):
    def __str__(self) -> str:
        return f"the trial has taken more than {MAX_MEGABYTES} MB; does a loop fill a list for ever?"


class _Watcher:
    def __init__(self) -> None:
        self.trial: tuple[int, Callable[[str], bool]] | None = None  # the limit in bytes, and `owns`
        self._thread: threading.Thread | None = None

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
                _interrupt(trial[1])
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


def _interrupt(owns: Callable[[str], bool]) -> None:
    threads = threading.enumerate()
    frames = copy_frames((thread.ident for thread in threads), with_locals=False)
    running = [thread for thread in threads if _is_running(frames.get(thread.ident or 0), owns)]
    raise_in_threads(running, MemoryLimitError)


def _is_running(frame: FrameType | None, owns: Callable[[str], bool]) -> bool:
    """Whether a thread runs the solution's code, or a library for it, and does not wait."""
    if frame is None or may_be_waiting(frame):
        return False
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
