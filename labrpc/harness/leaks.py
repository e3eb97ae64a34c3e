"""Wait for the threads of a solution after Kill, warn about those that remain, and end them."""

from __future__ import annotations

import contextlib
import ctypes
import threading
import time
import traceback
import warnings
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any

from labrpc.harness.frames import copy_frames
from labrpc.harness.threads import Place, Stacks

__tracebackhide__ = True

Running = Callable[[], list["threading.Thread"]]
"""A function that returns the test's running threads. It is called again and again while they end."""


class LeakWarning(UserWarning):
    """A thread of the solution still runs after Kill."""


class Crashed(SystemExit):
    """Ends a thread of a server that has crashed."""


def threads_using(objects: Iterable[object]) -> list[threading.Thread]:
    """Return the other threads that have one of the objects in a local variable."""
    ids = set(map(id, objects))
    others = [thread for thread in threading.enumerate() if thread is not threading.current_thread()]
    frames = copy_frames(thread.ident for thread in others)

    def uses(thread: threading.Thread) -> bool:
        frame = frames.get(thread.ident or 0)
        stack = traceback.walk_stack(frame) if frame else ()
        return any(id(value) in ids for frame, _ in stack for value in frame.f_locals.values())

    return list(filter(uses, others))


def end_waits(threads: Collection[threading.Thread]) -> None:
    """Raise Crashed in each of the threads that waits for a Condition, as Events, Queues and Timers do."""
    frames = copy_frames(thread.ident for thread in threads)
    for thread in threads:
        frame = frames.get(thread.ident or 0)
        if frame and frame.f_code.co_qualname == "Condition.wait" and "waiter" in frame.f_locals:
            _end_wait(thread, frame.f_locals["self"], frame.f_locals["waiter"])


def _end_wait(thread: threading.Thread, condition: Any, waiter: Any) -> None:
    """Wake one thread in Condition.wait, and raise Crashed when it has the lock again. Other threads go on waiting."""
    acquire_again = condition._acquire_restore

    def acquire_and_end(state: object) -> None:
        acquire_again(state)
        if threading.current_thread() is thread:
            raise Crashed

    condition._acquire_restore = acquire_and_end
    with contextlib.suppress(ValueError, RuntimeError):  # the thread has just been notified
        condition._waiters.remove(waiter)
        waiter.release()


def wait_for_threads(running: Running, patience: float, limit: float) -> list[threading.Thread]:
    """Wait until all threads have ended, or none has ended for `patience` seconds. Return the threads that still run.

    On a busy machine hundreds of threads may need time to wake up, so each end of a thread starts the wait again. The
    total wait is at most `limit` seconds. Threads started through `_thread` cannot be joined, and are left out.
    """

    def joinable() -> list[threading.Thread]:
        return [t for t in running() if not isinstance(t, threading._DummyThread)]

    threads = joinable()
    last = time.monotonic() + limit
    deadline = time.monotonic() + patience
    while threads and (rest := min(deadline, last) - time.monotonic()) > 0:
        threads[0].join(min(rest, 0.05))  # a short wait, because another thread may end first
        before, threads = threads, joinable()
        if len(threads) < len(before):
            deadline = time.monotonic() + patience
    return threads


def warn_of_leaks(leaked: list[threading.Thread]) -> Iterator[str]:
    """Give a LeakWarning for each line at which threads still run, and yield a line for the log.

    Only the log names the threads. A warning's text depends on nothing but its line of code, so that pytest and the
    grader show it once for all tests.
    """
    stacks = Stacks(leaked)
    by_place: dict[Place, list[threading.Thread]] = {}
    for thread in leaked:
        place = stacks.place(thread)
        if place is None:
            continue  # it has just ended
        if place.function == "_worker" and place.file.endswith("thread.py"):
            continue  # an idle thread of a ThreadPoolExecutor, which ends when nothing refers to its pool
        by_place.setdefault(place, []).append(thread)
    for place, threads in by_place.items():
        others = f" (and {len(threads) - 1} others)" if len(threads) > 1 else ""
        yield f"LEAK thread {stacks.name(threads[0])!r}{others} {place}"
        advice = "Let every loop of a thread look at killed(), and Kill wake each thread that waits"
        message = f"a thread still runs after Kill, {place}. {advice}"
        warnings.warn_explicit(message, LeakWarning, place.file, place.line)


def end_threads(threads: list[threading.Thread], running: Running) -> list[threading.Thread]:
    """Raise SystemExit in the threads, and return those that still run.

    A thread that waits for a lock does not notice the exception before it has the lock.
    """
    for thread in threads:
        # The harness raises the exception, so it must not be reported as the student's.
        thread._invoke_excepthook = lambda thread: None  # type: ignore[attr-defined]
    for _ in range(3):  # a thread may catch the first exception
        _raise_system_exit(threads)
        threads = wait_for_threads(running, 0.1, 1.0)
    return threads


def _raise_system_exit(threads: list[threading.Thread]) -> None:
    """Raise SystemExit in each thread, at its next step of Python code.

    CPython 3.11 under a debugger or coverage: while an exception is pending for a thread that waits forever, the next
    call of a Python function hangs, in any thread, until one thread takes delivery of such an exception. So this thread
    raises one in itself, and calls no Python function before.
    """
    raise_in = ctypes.pythonapi.PyThreadState_SetAsyncExc
    idents = [ctypes.c_ulong(thread.ident or 0) for thread in (*threads, threading.current_thread())]
    try:
        for ident in idents:
            raise_in(ident, ctypes.py_object(SystemExit))
    except SystemExit:
        pass
