"""Let pytest-timeout's method `thread` fail one lab test, as its method `signal` does.

The method `thread` is the default on Windows. It ends the whole process, so the run would lose its report, its table
and all later tests. This timer interrupts the test instead, and ends the process only if that has no effect.
"""

import _thread
import signal
import threading
from types import FrameType, TracebackType
from typing import Any

import pytest

from labrun.installation import pytest_internals
from labrun.record import cause_of

__tracebackhide__ = True

GRACE = 60.0  # s for an interrupted test to end; its clean-up waits for Kill and for the solution's threads

# The method `thread` leaves SIGALRM to the user. Windows never sends SIGTERM to a process.
_SIGNAL = getattr(signal, "SIGVTALRM", signal.SIGTERM)

_RUNNING: pytest.StashKey[_Timer] = pytest.StashKey()
_SETTINGS = pytest.StashKey[Any]()


def start(item: pytest.Item, settings: Any) -> bool:
    """Start the timer for an item, given pytest-timeout's settings. Return False if that plugin must use its own."""
    item.stash[_SETTINGS] = settings
    if settings.method != "thread" or threading.current_thread() is not threading.main_thread():
        return False
    item.stash[_RUNNING] = _Timer(item, settings)
    return True


def stop(item: pytest.Item) -> None:
    """Stop the item's timer, with either method."""
    if _SETTINGS in item.stash:
        item.ihook.pytest_timeout_cancel_timer(item=item)


def restart(item: pytest.Item) -> None:
    """Give an item its whole time again, with either method."""
    if _SETTINGS in item.stash:
        stop(item)
        item.ihook.pytest_timeout_set_timer(item=item, settings=item.stash[_SETTINGS])


def cancel(item: pytest.Item) -> None:
    """Stop the item's timer, if it has one."""
    if _RUNNING in item.stash:
        item.stash[_RUNNING].cancel()
        del item.stash[_RUNNING]


def timeout_behind(error: BaseException) -> BaseException | None:
    """Return the failure of pytest-timeout that `error` is or follows from, ready for pytest's report; or None.

    Both methods raise it at any instruction. Inside `Condition.wait`, for example, it causes a RuntimeError.
    """
    seen = set()
    found: BaseException | None = error
    while found is not None and id(found) not in seen:
        if isinstance(found, pytest.fail.Exception) and cause_of(found) == "timeout":
            return found.with_traceback(_with_line_numbers(found.__traceback__))
        seen.add(id(found))
        found = found.__context__ if found.__cause__ is None else found.__cause__
    return None


def _with_line_numbers(tb: TracebackType | None) -> TracebackType | None:
    """Copy a traceback. A jump at the end of a loop may have no line number, which would crash pytest."""
    entries = []
    while tb is not None:
        entries.append(tb)
        tb = tb.tb_next
    for entry in reversed(entries):
        tb = TracebackType(tb, entry.tb_frame, entry.tb_lasti, entry.tb_lineno or entry.tb_frame.f_code.co_firstlineno)
    return tb


class _Timer:
    """A thread that interrupts the main thread at the time limit."""

    def __init__(self, item: pytest.Item, settings: Any) -> None:
        self._item = item
        self._settings = settings
        self._cancelled = threading.Event()
        self._handler_before = signal.signal(_SIGNAL, self._fail)
        self._thread = threading.Thread(target=self._wait, name="lab time limit", daemon=True)
        self._thread.start()

    def cancel(self) -> None:
        self._cancelled.set()
        self._thread.join()
        signal.signal(_SIGNAL, self._handler_before)

    def _wait(self) -> None:
        if self._cancelled.wait(self._settings.timeout):
            return
        if hasattr(signal, "pthread_kill"):
            signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)  # also ends a wait for a lock
        else:
            _thread.interrupt_main(_SIGNAL)
        if not self._cancelled.wait(GRACE):
            pytest_internals.exit_by_timeout(self._item, self._settings)

    def _fail(self, number: int, frame: FrameType | None) -> None:
        if not self._cancelled.is_set():
            pytest_internals.fail_by_timeout(self._item, self._settings)
