"""Postpone Python's garbage collection."""

from __future__ import annotations

import contextlib
import gc
import sys
from collections.abc import Iterator

# The process's own lock, also in virtual time, where taking a simulated lock would change the schedule.
pausing = sys.modules["_thread"].RLock()
"""Hold it around a short pause that must not be cut short by the end of another thread's pause."""


@contextlib.contextmanager
def paused_garbage_collector() -> Iterator[None]:
    """Collect no garbage in a block. A collection takes time, and its finalizers can let other threads run."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
