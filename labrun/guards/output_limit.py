"""Keep only the end of what pytest captures in a trial, because a report shows little of it.

A Raft with one line of debug output for each request prints hundreds of megabytes in a long test.
"""

import logging
import os
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

MAX_KEPT = 4_000_000  # characters of a stream or a log. It may grow to twice this size between two cuts
MAX_RECORDS = 100  # that stay in `caplog` after a cut
LEFT_OUT = "(earlier output is left out; -s shows all prints)\n"

_cutting = threading.RLock()  # a finalizer may print, too


def keep_end(file: Any) -> None:
    """Cut the beginning off one of pytest's capture files, whose bytes are in its `buffer`."""
    with _cutting:
        file.flush()
        buffer = file.buffer
        if buffer.seek(0, os.SEEK_END) > MAX_KEPT:
            buffer.seek(-MAX_KEPT, os.SEEK_END)
            end = buffer.read().partition(b"\n")[2]
            buffer.seek(0)
            buffer.truncate()
            buffer.write(LEFT_OUT.encode() + end)


@contextmanager
def logs_limited(handlers: Sequence[Any]) -> Iterator[None]:
    """Limit the text and the records that pytest's handlers for `logging` collect."""

    def cut(record: logging.LogRecord) -> bool:
        for handler in handlers:
            if handler.stream.tell() > 2 * MAX_KEPT:
                with handler.lock:
                    end = handler.stream.getvalue()[-MAX_KEPT:].partition("\n")[2]
                    handler.stream.seek(0)
                    handler.stream.truncate()
                    handler.stream.write(LEFT_OUT + end)
                    del handler.records[:-MAX_RECORDS]
        return True

    for handler in handlers:
        handler.addFilter(cut)
    try:
        yield
    finally:
        for handler in handlers:
            handler.removeFilter(cut)
