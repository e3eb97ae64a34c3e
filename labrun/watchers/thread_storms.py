"""Notice that a solution piles up threads or Timers in virtual time, which slows its trial down, and name the line."""

from __future__ import annotations

import functools
import os
import sys
from collections import Counter
from collections.abc import Callable, Sized
from types import FrameType

MIN_THREADS = 1000  # at one time


class ThreadStorm:
    """`threads` are the world's threads that have not ended. `is_own` tells whether a path is the user's."""

    def __init__(self, threads: Sized, is_own: Callable[[str], bool]) -> None:
        self._threads = threads
        self._is_own = functools.cache(is_own)
        self._starts: Counter[str] = Counter()  # during the storm, by "FILE:LINE"

    def note_start(self, ident: int) -> None:
        """Count the line at which the running thread starts another one."""
        if len(self._threads) < MIN_THREADS:
            return
        frame: FrameType | None = sys._getframe(1)
        while frame is not None and not self._is_own(frame.f_code.co_filename):
            if frame.f_globals.get("__name__") == "labrpc":  # a Call starts a thread for its handler
                return
            frame = frame.f_back
        if frame is not None:
            self._starts[f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"] += 1

    def describe(self) -> str:
        """Return a phrase about the storm, or "" if there is none. Any thread may call this."""
        count = len(self._threads)
        starts = self._starts.copy()
        if count < MIN_THREADS or not starts:
            return ""
        ((place, _),) = starts.most_common(1)
        return f"{count} threads; {place} starts the most"
