"""Keep a solution's use of `logging` apart from pytest's.

On real threads, the solution may use `logging` as in a program of its own; simulated worlds have their own module.
Otherwise pytest's handlers on the root logger would disable `logging.basicConfig`. And a solution is loaded anew for
each trial, so its loggers would collect one more handler each time.

A hidden run stays out of pytest's handlers. It still formats each line, or it would take another course.
"""

import contextlib
import functools
import logging
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

__tracebackhide__ = True


@contextlib.contextmanager
def own_logging() -> Iterator[None]:
    """Let `logging.basicConfig` take effect. At the end, remove new handlers and restore levels."""
    root, configure = logging.root, logging.basicConfig
    pytest_handlers = root.handlers[:]
    before = {logger: (logger.handlers[:], logger.level) for logger in _loggers()}

    def basicConfig(**kwargs: Any) -> None:
        root.handlers = [handler for handler in root.handlers if handler not in pytest_handlers]
        try:
            configure(**kwargs)
        finally:
            root.handlers += pytest_handlers

    logging.basicConfig = basicConfig
    logging.getLogger("concurrent.futures").addFilter(_is_no_exit)  # for good: a worker may end much later
    try:
        yield
    finally:
        logging.basicConfig = configure
        for logger in _loggers():
            handlers, level = before.get(logger, ([], logging.NOTSET))
            for handler in logger.handlers:
                _free_lock(handler)
                if handler not in handlers:
                    handler.close()
            logger.handlers = handlers
            logger.setLevel(level)


def _free_lock(handler: logging.Handler) -> None:
    """A thread that the harness ends while it logs may keep the handler's lock, and pytest would wait for ever."""
    if handler.lock is None:
        return
    if handler.lock.acquire(timeout=1):
        handler.lock.release()
    else:
        handler.createLock()


def _loggers() -> list[logging.Logger]:
    loggers = list(logging.root.manager.loggerDict.values())
    return [logging.root, *(logger for logger in loggers if isinstance(logger, logging.Logger))]


def _is_no_exit(record: logging.LogRecord) -> bool:
    """False for a pool's report of the SystemExit with which the harness ends a worker that has outlived Kill."""
    return not (record.exc_info and isinstance(record.exc_info[1], SystemExit))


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
