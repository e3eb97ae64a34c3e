"""Tell the judge that the machine could not prepare a server process, so that its end is not the solution's failure.

The error goes through a socket of its own, because the solution can write anything to the process's connection. The
process closes this socket before the first line of the solution runs.
"""

from __future__ import annotations

import contextlib
from os import close, write  # a world may replace the module's functions

from labrun.isolated.protocol.machine_errors import is_machine_error

_errors: int | None = None  # the socket, while a server process is being prepared


def begin(errors: int) -> None:
    global _errors
    _errors = errors


def report(error: BaseException) -> None:
    """Send an error that ends this process, if the system has raised it before `finish`."""
    if _errors is None:
        return
    if isinstance(error, OSError) or is_machine_error(error):
        with contextlib.suppress(OSError):  # the judge has ended, or has many unread errors
            write(_errors, f"{error}\n".encode(errors="replace"))


def finish() -> None:
    global _errors
    if _errors is not None:
        close(_errors)
        _errors = None
