"""Tell the judge that the machine lacks space, processes or open files, so that the solution is not blamed.

A solution can raise the same errors, and can write anything to its process's connection. So such an error goes through
a socket of its own, which the process closes before the first line of the solution runs.
"""

import contextlib
import errno
from os import close, write  # a world may replace the module's functions

NUMBERS = {errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO, errno.EMFILE, errno.ENFILE, errno.EAGAIN, errno.ENOMEM}
_errors: int | None = None  # the socket, while a server process is being prepared


def is_machine_error(error: BaseException | None) -> bool:
    if isinstance(error, OSError):
        return error.errno in NUMBERS
    return isinstance(error, RuntimeError) and error.args == ("can't start new thread",)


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
