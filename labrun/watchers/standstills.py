"""Notice when a busy machine does not let a trial in real time run. Then a correct Raft may fail.

labrun.trials.busy_machine draws the conclusion.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

STEP = 0.02  # s for which a thread sleeps again and again
MIN_STANDSTILL = 0.05  # s by which it must be late


@contextmanager
def noted_standstills() -> Iterator[list[tuple[float, float]]]:
    """Yield a list, and add the begin and end (s, monotonic) of each period in which this process stood still."""
    found: list[tuple[float, float]] = []
    over = threading.Event()

    def watch() -> None:
        now, used = time.monotonic(), time.process_time()
        while not over.is_set():
            over.wait(STEP)
            before, used_before = now, used
            now, used = time.monotonic(), time.process_time()
            if is_standstill(now - before, used - used_before):
                found.append((before, now))

    thread = threading.Thread(target=watch, name="lab standstills", daemon=True)
    thread.start()
    try:
        yield found
    finally:
        over.set()
        thread.join()


def is_standstill(duration: float, computed: float) -> bool:
    """Whether the machine delayed a sleep of STEP, in which this process computed for `computed` seconds.

    A solution that computes delays other threads, too, and then the machine is not to blame.
    """
    return duration > STEP + MIN_STANDSTILL and computed < duration / 2
