"""How a simulated thread is forced to end, whatever its code does about it.

When a world is over, every call of the scheduler raises `ThreadEnded`. That unwinds ordinary code and runs its
`finally` blocks. But a loop such as `while True: try: q.get() except: pass` swallows the exception again and again, and
a loop that never calls the scheduler never meets it. For these, `interrupt_repeatedly` makes CPython itself raise
`Interrupt` at the next safe point of an OS thread (PyThreadState_SetAsyncExc).

A program can swallow one Interrupt, too, so each one schedules the next when it is created. A handler that catches one
meets the next at its first call or jump, outside its own `try`; every loop has a backward jump outside the `try` blocks
inside it. The code therefore unwinds for certain. This relies on two rules, which you must know to change anything
here:

- Only C code schedules the next exception (`__init__` is a partial of a ctypes function). Python code would be hit by
  the exception that it has just scheduled.
- Code that catches an Interrupt for good first executes `Interrupt.__init__ = QUIET`, a plain store at which nothing
  can be raised. Then it schedules and catches one last Interrupt, which schedules no other, and replaces any that is
  still under way. It is raised at the latest when the call of `post`, which is C, returns:

      Interrupt.__init__ = QUIET
      try:
          post(os_thread, Interrupt)
      except Interrupt:
          pass

  After that, none is under way. These lines are repeated where they are needed, because a function of their own would
  be hit at its first step.

Trace functions written in Python would be hit, too, and CPython removes those that raise; `untraced` keeps them out.
"""

import ctypes
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from types import FunctionType, MethodType
from typing import Any

from greenlet import GreenletExit

from labsim.scheduler.interpreter import remove_monitoring_callbacks


class ThreadEnded(GreenletExit):
    """Raised in a simulated thread to end it. Not an Exception, so that `except Exception` lets it pass."""


class Interrupt(ThreadEnded):
    """A ThreadEnded that CPython raises between two bytecodes of an OS thread."""


QUIET: Any = Interrupt.__init__
"""The `__init__` with which an Interrupt does not schedule the next one."""

_Post = ctypes.PYFUNCTYPE(None, ctypes.c_ulong, ctypes.py_object)
post: Callable[[int, type[Interrupt]], None] = _Post(("PyThreadState_SetAsyncExc", ctypes.pythonapi))
"""Raise the exception in an OS thread at its next safe point. It replaces one that is still to be raised."""


def interrupt_repeatedly(os_thread: int) -> None:
    """Raise Interrupt in `os_thread` again and again, until it is caught as described above."""
    Interrupt.__init__ = staticmethod(partial(post, os_thread, Interrupt))  # type: ignore[method-assign]
    post(os_thread, Interrupt)


@contextmanager
def untraced() -> Iterator[None]:
    """Remove the trace and profile functions that are written in Python, and restore them at the end.

    Functions in C (of cProfile or coverage) stay: an Interrupt cannot hit them, and Python cannot restore all of them.
    """
    with ExitStack() as restore:
        remove_monitoring_callbacks(restore)
        for function, set_function in ((sys.gettrace(), sys.settrace), (sys.getprofile(), sys.setprofile)):
            if isinstance(function, (FunctionType, MethodType)):
                restore.callback(set_function, function)
                set_function(None)
        yield


def ends_the_run(error: BaseException) -> bool:
    """Whether an exception that escapes from a thread must come out of the world, because it ends the test or the run.

    That holds for exceptions that are not an Exception, such as Ctrl-C's and pytest's, and for two that are: those that
    quitting a debugger raises.
    """
    bdb, pytest = sys.modules.get("bdb"), sys.modules.get("pytest")
    return not isinstance(error, Exception) or type(error) in (bdb and bdb.BdbQuit, pytest and pytest.exit.Exception)
