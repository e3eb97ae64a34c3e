"""Keep a hidden run out of pytest's handlers for `logging`.

The solution still formats each line, because a run that skipped this step would take another course.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

__tracebackhide__ = True


@contextmanager
def logs_discarded() -> Iterator[None]:
    """Discard the records that reach the root logger of the process."""
    with ExitStack() as restore:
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
