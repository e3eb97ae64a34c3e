"""Drop the copies of local variables that Python keeps after an observer has read `frame.f_locals`.

Up to Python 3.12, a frame keeps this copy until it ends. The copy keeps objects alive that the solution has dropped, so
their finalizers, such as a thread pool's, would run later in a trial that is observed than in one that is not.
"""

from __future__ import annotations

import inspect
import sys
from types import FrameType

_UNSHARED = 3  # references to a copy that only its frame has: the frame's, a variable's below, and getrefcount's


def drop_copies(frame: FrameType | None) -> None:
    """Empty the copies in a frame of the current thread, and in its callers."""
    # A debugger or another trace function would write an empty copy back to the variables.
    if sys.version_info >= (3, 13) or sys.gettrace() or sys.getprofile():
        return
    while frame is not None:
        code = frame.f_code
        if code.co_flags & inspect.CO_OPTIMIZED:  # a module or a class has its variables in this dict
            copy = frame.f_locals
            if sys.getrefcount(copy) == _UNSHARED:  # otherwise the solution has it from `locals()`
                for name in (*code.co_varnames, *code.co_cellvars, *code.co_freevars):
                    copy.pop(name, None)
        frame = frame.f_back
