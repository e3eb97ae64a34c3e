"""Let a solution use `logging` on real threads as in a program of its own. (Simulated worlds have their own `logging`.)

pytest adds handlers to the root logger, and then `logging.basicConfig` has no effect. And a solution is loaded anew for
each trial, so its loggers would collect one more handler or filter each time.
"""

from __future__ import annotations

import contextlib
import copy
import logging
from collections.abc import Iterator
from typing import Any


@contextlib.contextmanager
def own_logging() -> Iterator[None]:
    """Let `logging.basicConfig` take effect. At the end, undo the solution's configuration."""
    logging.getLogger("concurrent.futures").addFilter(_is_no_exit)  # for good: a worker may end much later
    root, configure = logging.root, logging.basicConfig
    pytest_handlers = root.handlers[:]
    before = {logger: _settings_of(logger) for logger in _loggers()}
    record_factory = logging.getLogRecordFactory()
    logger_class = logging.getLoggerClass()
    disabled_level = root.manager.disable

    def basicConfig(**kwargs: Any) -> None:
        root.handlers = [handler for handler in root.handlers if handler not in pytest_handlers]
        try:
            configure(**kwargs)
        finally:
            root.handlers += pytest_handlers

    logging.basicConfig = basicConfig
    try:
        yield
    finally:
        logging.basicConfig = configure
        for logger in _loggers():
            settings = before.get(logger) or _settings_of(logging.Logger(logger.name))
            for handler in logger.handlers:
                if handler not in settings["handlers"]:
                    handler.close()
            vars(logger).update(settings)
        logging.setLogRecordFactory(record_factory)
        logging.setLoggerClass(logger_class)
        logging.disable(disabled_level)  # it also clears the loggers' caches of their levels


def _settings_of(logger: logging.Logger) -> dict[str, Any]:
    names = "disabled", "filters", "handlers", "level", "propagate"
    return {name: copy.copy(getattr(logger, name)) for name in names}


def _loggers() -> list[logging.Logger]:
    loggers = list(logging.root.manager.loggerDict.values())
    return [logging.root, *(logger for logger in loggers if isinstance(logger, logging.Logger))]


def _is_no_exit(record: logging.LogRecord) -> bool:
    """False for a pool's report of the SystemExit with which the harness ends a worker that has outlived Kill."""
    return not (record.exc_info and isinstance(record.exc_info[1], SystemExit))
