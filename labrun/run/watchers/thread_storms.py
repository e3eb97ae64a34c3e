"""Notice that a solution piles up threads or Timers in virtual time, which slows its trial down, and name the line."""

import functools
import os
import sys
from collections import Counter
from collections.abc import Callable
from types import FrameType

from labsim.scheduler.simulated_thread import SimThread

MIN_THREADS = 1000  # at one time
SHARE_OF_TIMERS = 0.1  # with so many Timers, the other threads are their effect


class ThreadStorm:
    """`threads` are the world's threads that have not ended. `is_own` tells whether a path is the user's."""

    def __init__(self, threads: dict[int, SimThread], is_own: Callable[[str], bool]) -> None:
        self._threads = threads
        self._is_own = functools.cache(is_own)
        self._places: dict[int, str] = {}  # "FILE:LINE", for each thread that was started during the storm

    def note_start(self, ident: int) -> None:
        """Keep the line at which the running thread starts another one."""
        if len(self._threads) < MIN_THREADS:
            return
        frame: FrameType | None = sys._getframe(1)
        while frame is not None and not self._is_own(frame.f_code.co_filename):
            if frame.f_globals.get("__name__") == "labrpc":  # a Call starts a thread for its handler
                return
            frame = frame.f_back
        if frame is not None:
            self._places[ident] = f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"

    def describe(self) -> str:
        """Return a phrase about the storm, or "" if there is none. Any thread may call this."""
        threads = self._threads.copy()
        known = [ident for ident in threads if ident in self._places]
        if len(threads) < MIN_THREADS or not known:
            return ""
        # By name, because a world has its own module `threading`.
        timers = [ident for ident in known if type(threads[ident].python).__name__ == "Timer"]
        kind, piled_up = ("Timers", timers) if len(timers) >= SHARE_OF_TIMERS * len(known) else ("them", known)
        ((place, _),) = Counter(self._places[ident] for ident in piled_up).most_common(1)
        return f"{len(threads)} threads; {place} keeps starting {kind}"
