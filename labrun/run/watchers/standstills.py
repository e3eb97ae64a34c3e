"""Notice when a busy machine does not let a trial in real time run. Then a correct solution may fail.

labrun.run.busy_machine draws the conclusion.
"""

import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

STEP = 0.02  # s for which a thread sleeps again and again
MIN_STANDSTILL = 0.05  # s by which it must be late
STARVED_SHARE = 0.05  # of a core; a process that gets less during a standstill is starved
STARVED_SWITCH_INTERVAL = 0.05  # s
CALM_STEPS = 10  # in which the process was not starved, after which the usual switch interval returns


@contextmanager
def noted_standstills() -> Iterator[list[tuple[float, float]]]:
    """Yield a list, and add the begin and end (s, monotonic) of each period in which this process stood still."""
    found: list[tuple[float, float]] = []
    over = threading.Event()

    def watch() -> None:
        switch_interval = _SwitchInterval()
        now, used = time.monotonic(), time.process_time()
        while not over.is_set():
            over.wait(STEP)
            before, used_before = now, used
            now, used = time.monotonic(), time.process_time()
            duration, computed = now - before, used - used_before
            if is_standstill(duration, computed):
                found.append((before, now))
            # A process that gets more may have a busy loop, which would then delay its other threads for longer.
            switch_interval.adapt(is_starved=is_standstill(duration, computed) and computed < STARVED_SHARE * duration)
        switch_interval.restore()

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


class _SwitchInterval:
    """Python's switch interval, which is longer while the process is starved.

    Each thread that waits for the GIL wakes once in each interval, usually every 5 ms. On a busy machine dozens of
    threads wait. Their wake-ups take the processor from the thread that has the GIL, so that even more threads wait.
    """

    def __init__(self) -> None:
        self._usual: float | None = None  # None unless the interval is lengthened
        self._calm_steps = 0

    def adapt(self, *, is_starved: bool) -> None:
        """Count one step of the watching thread."""
        self._calm_steps = 0 if is_starved else self._calm_steps + 1
        if is_starved:
            self._usual = self._usual or sys.getswitchinterval()
            sys.setswitchinterval(max(self._usual, STARVED_SWITCH_INTERVAL))
        elif self._calm_steps >= CALM_STEPS:
            self.restore()

    def restore(self) -> None:
        if self._usual is not None:
            sys.setswitchinterval(self._usual)
            self._usual = None
