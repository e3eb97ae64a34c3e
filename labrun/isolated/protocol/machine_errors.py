"""Recognise the errors of a machine that lacks space, processes or open files.

A solution can raise the same errors. So they excuse a trial only in a process that has run no line of the solution.
"""

from __future__ import annotations

import errno

NUMBERS = {errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO, errno.EMFILE, errno.ENFILE, errno.EAGAIN, errno.ENOMEM}


def is_machine_error(error: BaseException | None) -> bool:
    if isinstance(error, OSError):
        return error.errno in NUMBERS
    return isinstance(error, RuntimeError) and error.args == ("can't start new thread",)
