"""Keep the processes of a trial in virtual time on one processor core.

Only one of these processes runs at a time. Switching to a process on another core takes ten times as long.
"""

import contextlib
import os
import random
from collections.abc import Iterator
from pathlib import Path

WORKER_NUMBER = "RAFT_LAB_WORKER"  # the environment variable that numbers the workers of --check
_ANY_CORE = -1
_CORE_FIELD = 36  # position of the current core in /proc/self/stat, from 0 for the field after the process name


@contextlib.contextmanager
def one_core() -> Iterator[int]:
    """Keep this process on one core. Yields the core's number for `use_core`, or -1 if the system cannot do this."""
    core = _ANY_CORE
    with contextlib.suppress(AttributeError, OSError):
        allowed = os.sched_getaffinity(0)  # type: ignore[attr-defined,unused-ignore]  # Linux only
        chosen = _choose(sorted(allowed))
        os.sched_setaffinity(0, {chosen})  # type: ignore[attr-defined,unused-ignore]
        core = chosen
    try:
        yield core
    finally:
        if core != _ANY_CORE:
            os.sched_setaffinity(0, allowed)  # type: ignore[attr-defined,unused-ignore]


def _choose(allowed: list[int]) -> int:
    """Choose the current core. Workers of --check or xdist choose different cores, as long as there are enough."""
    worker = os.environ.get(WORKER_NUMBER) or os.environ.get("PYTEST_XDIST_WORKER", "").removeprefix("gw")
    if worker.isdigit():
        # All workers of a run draw the same `first`, and another run usually draws a different one.
        first = random.Random(os.environ.get("PYTEST_XDIST_TESTRUNUID", os.getppid())).randrange(len(allowed))
        return allowed[(first + int(worker)) % len(allowed)]
    return int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[_CORE_FIELD])


def use_core(core: int) -> None:
    """Move this process to the core that `one_core` has yielded; -1 changes nothing."""
    if core != _ANY_CORE:
        with contextlib.suppress(OSError):  # if this process may not use the core, the trial only takes longer
            os.sched_setaffinity(0, {core})  # type: ignore[attr-defined,unused-ignore]
