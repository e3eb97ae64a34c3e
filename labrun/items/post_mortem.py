"""Choose the frame in which --pdb opens."""

from __future__ import annotations

from labrun.code_origin import is_users
from labrun.record import cause_of


def in_users_code(error: BaseException) -> BaseException:
    """Return the exception to debug, with a traceback that ends in the solution, or else in the test."""
    of_thread = error.__cause__ if cause_of(error) == "died" else None
    for candidate in (error,) if of_thread is None else (of_thread, error):
        entry, innermost = candidate.__traceback__, None
        while entry is not None:
            if is_users(entry.tb_frame.f_code.co_filename):
                innermost = entry
            entry = entry.tb_next
        if innermost is not None:
            innermost.tb_next = None
            return candidate
    return error
