"""Keep a hidden run out of the solution's log: out of its files, and out of pytest's handlers for `logging`.

The solution still formats and writes each line, because a run that skipped these steps would take another course.
"""

from __future__ import annotations

import builtins
import functools
import io
import logging
import os
import sys
import traceback
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

__tracebackhide__ = True


@contextmanager
def logs_discarded() -> Iterator[None]:
    """Discard what simulated worlds write to logs. A world that is open already needs the new `builtins.open`."""
    with ExitStack() as restore:
        open_file = _LogDiscarder().open
        for module in (builtins, io):
            restore.callback(setattr, module, "open", module.open)
            vars(module)["open"] = open_file
        for handler in logging.root.handlers:  # they receive the records of each world's root logger
            if "emit" not in vars(handler):
                restore.callback(delattr, handler, "emit")
                vars(handler)["emit"] = functools.partial(_format_only, handler)
        yield


def _format_only(handler: logging.Handler, record: logging.LogRecord) -> None:
    """Format a record if the handler would: that calls `__str__` of the solution's objects, which may take a lock."""
    if isinstance(handler, logging.StreamHandler):
        try:
            handler.format(record)
        except Exception:
            handler.handleError(record)


class _LogDiscarder:
    """Opens files as `open` does, except that a log ignores what is written to it.

    A log is a file that is opened for appending, or a text file that had contents before and is opened for overwriting.
    Other files work as usual, because the solution may read them again.
    """

    def __init__(self) -> None:
        self._open = builtins.open
        self._is_new: dict[str | bytes, bool] = {}  # by path: whether the file was empty or missing at first

    def open(self, file: Any, mode: str = "r", *args: Any, **kwargs: Any) -> Any:
        if not self._is_log(file, mode):
            return self._open(file, mode, *args, **kwargs)
        log = self._open(file, mode.replace("w", "a"), *args, **kwargs)
        buffer = getattr(log, "buffer", log)
        vars(getattr(buffer, "raw", buffer))["write"] = len  # a real file, unlike os.devnull, allows os.fsync
        return log

    def _is_log(self, file: Any, mode: str) -> bool:
        if isinstance(file, int) or not {"a", "w"}.intersection(mode) or not _is_called_in_world():
            return False
        if "a" in mode:
            return True
        path = os.path.abspath(file)
        is_new = self._is_new.setdefault(path, not (os.path.isfile(path) and os.path.getsize(path)))
        return mode in ("w", "wt") and not is_new


def _is_called_in_world() -> bool:
    """Whether a module of a world is on the stack. These modules have builtins of their own."""
    return any(frame.f_builtins is not vars(builtins) for frame, _ in traceback.walk_stack(sys._getframe(1)))
