"""Warn that "graders will refuse this solution" if it passes only because its servers share a process.

Graders run isolated servers, which may refuse a message class that is not in a module, such as one that a function
creates. So a test that has passed runs again with isolated servers, once for each name of such a class.
"""

from __future__ import annotations

import sys
from collections.abc import Callable

import pytest

from labrun.isolated.server.local_classes import REMEDY
from labrun.record import message_of
from labwatch.journal import Journal, Sent

CHECKED_CLASSES = pytest.StashKey[set[str]]()  # names of message classes for which a test ran with isolated servers


def warn_of_refused_classes(item: pytest.Item, journal: Journal, run_isolated: Callable[[], None]) -> None:
    """Check the message classes in the journal of a passed test. `run_isolated` runs the test with isolated servers."""
    requests = [event.request for event in journal.events if isinstance(event, Sent)]
    classes = {cls for request in requests for cls in (request.args_type, request.reply_type)}
    names = {cls.__qualname__ for cls in classes if not _is_in_module(cls)}
    checked = item.config.stash.setdefault(CHECKED_CLASSES, set())
    if names <= checked or sys.platform == "win32":  # Windows has no isolated servers
        return
    checked |= names
    try:
        run_isolated()
    except Exception as e:
        message = message_of(e)
        if REMEDY in message:
            item.warn(pytest.PytestWarning(f"graders will refuse this solution: {message}"))


def _is_in_module(cls: type) -> bool:
    """Whether the module in which a dataclass was defined has it under its name."""
    return getattr(vars(cls).get("__init__"), "__globals__", {}).get(cls.__name__) is cls
