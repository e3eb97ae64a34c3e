"""The exception and the warning of labgob, and the count of mistakes."""

import sys
import threading
import warnings

import labgob

__tracebackhide__ = True  # a failure points at the line that called, not in here

_counting = threading.Lock()  # guards labgob.errorCount


class LabgobError(Exception):
    """A value cannot be encoded, or the data does not hold a value of the requested type."""

    __module__ = "labgob"  # where solutions find it


class LabgobWarning(UserWarning):
    """A mistake that loses data silently.

    `kind` is "private" or "undeclared" for a field that is not sent, "used" for decoding into an instance that holds
    data, and "changed" for a value that loses its class. `cls` and `field` are the names of the class and its field.
    """

    __module__ = "labgob"

    def __init__(self, message: str, kind: str = "", cls: str = "", field: str = "") -> None:
        super().__init__(message)
        self.kind, self.cls, self.field = kind, cls, field


def warn(warning: LabgobWarning, *, silent: bool = False) -> None:
    """Count a mistake and, unless `silent`, issue the warning."""
    with _counting:
        labgob.errorCount += 1
    if not silent:
        _issue(warning)


def warn_of_change(problem: str) -> None:
    """Warn that a value does not arrive equal. It counts as no mistake, because a solution may convert it back."""
    _issue(LabgobWarning(f"labgob warning: {problem}", "changed"))


def _issue(warning: LabgobWarning) -> None:
    """Warn at the line that called labgob or labrpc. Modules that set `__tracebackhide__` belong to the harness."""
    depth, frame = 1, sys._getframe()
    while frame.f_back:
        is_in_port = frame.f_globals["__name__"].partition(".")[0] in ("labgob", "labrpc")
        if not is_in_port and not frame.f_globals.get("__tracebackhide__"):
            break
        depth, frame = depth + 1, frame.f_back
    warnings.warn(warning, stacklevel=depth)
