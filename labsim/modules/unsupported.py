"""Sockets, processes, signals and event loops, which cannot run in virtual time.

A program may import their modules, and use the constants, exceptions, types and harmless functions in them. Its first
real use of them fails the world with an Unsupported error that names the line.

- `replacements` stand in for the functions and classes that a program calls itself.
- `refuse_real_use` also catches what the standard library does for the program: `urllib.request.urlopen` opens a
  socket, for instance. While a world is open, it replaces the few functions through which all of these go. Calls from
  outside the world still reach the original functions.
"""

import functools
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType, ModuleType
from typing import Any, NoReturn

from labsim.code_origin import is_in_world
from labsim.errors import Unsupported
from labsim.scheduler.core import Scheduler
from labsim.scheduler.spin_watchdog import in_debugger
from labsim.scheduler.thread_dump import frames_of_program, place_in_program

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

_OS_PREFIXES = ("exec", "fork", "popen", "posix_spawn", "spawn", "startfile", "system", "timerfd")

MODULES = {
    "asyncio": ("Runner", "get_event_loop", "new_event_loop", "run"),
    "concurrent.futures.interpreter": ("InterpreterPoolExecutor",),
    "concurrent.futures.process": ("ProcessPoolExecutor",),
    "multiprocessing": (
        "Array", "Barrier", "BoundedSemaphore", "Condition", "Event", "JoinableQueue", "Lock", "Manager", "Pipe",
        "Pool", "Process", "Queue", "RLock", "Semaphore", "SimpleQueue", "Value",
    ),
    "os": tuple(name for name in vars(os) if name.startswith(_OS_PREFIXES)),
    "select": ("devpoll", "epoll", "kqueue", "poll", "select"),
    "selectors": (
        "DefaultSelector", "DevpollSelector", "EpollSelector", "KqueueSelector", "PollSelector", "SelectSelector",
    ),
    "signal": (
        "alarm", "pause", "pidfd_send_signal", "pthread_kill", "pthread_sigmask", "raise_signal", "set_wakeup_fd",
        "setitimer", "siginterrupt", "sigtimedwait", "sigwait", "sigwaitinfo",
    ),
}  # fmt: skip
"""The names in each module that cannot be virtual. A module need not have all of them: that depends on the platform."""

_HARMLESS = frozenset({"platform", "uuid"})  # modules that start a process to ask for the name of the machine


def refuse(scheduler: Scheduler, what: str) -> NoReturn:
    """Fail the world because the program calls `what`."""
    place, source = place_in_program(sys._getframe())
    error = Unsupported(
        f"{what} at {place}\n"
        f"    {source}\n"
        "is not possible in virtual time, which has threads, but no sockets, processes, signals or event loops. Remove "
        "it, or run on real threads (pytest: without --sim)."
    )
    scheduler.end_world(error)
    raise error


def replacements(module: ModuleType, scheduler: Scheduler) -> dict[str, Any]:
    """Functions and classes, by name, to use in place of those in `module` that cannot be virtual."""
    # A program may install a handler, such as one for Ctrl-C. No signal ever arrives for it.
    harmless = {"signal": lambda number, _: signal.getsignal(number)} if module is signal else {}
    return harmless | {
        name: _replacement(getattr(module, name), f"{module.__name__}.{name}()", scheduler)
        for name in MODULES[module.__name__]
        if callable(getattr(module, name, None))
    }


def _replacement(original: Any, what: str, scheduler: Scheduler) -> Any:
    """A function, or for a class a class that can be subclassed and used in annotations, but has no instances."""

    def refused(*_: object, **__: object) -> NoReturn:
        refuse(scheduler, what)

    if not isinstance(original, type):
        return functools.wraps(original)(refused)
    return type(original.__name__, (), {"__new__": refused, "__module__": original.__module__})


@contextmanager
def refuse_real_use(scheduler: Scheduler) -> Iterator[None]:
    """Fail the world when its program, or a library on its behalf, opens a socket or starts a process."""
    functions: list[tuple[Any, str, str]] = [
        (socket.socket, "__init__", "opening a socket"),
        (socket, "getaddrinfo", "looking up an address"),
        (subprocess.Popen, "__init__", "starting a process"),
        (os, "fork", "starting a process"),
        (sys.modules.get("_winapi"), "CreateProcess", "starting a process"),  # multiprocessing calls it on Windows
    ]
    with ExitStack() as restore:
        for owner, name, what in functions:
            original = getattr(owner, name, None)  # each system lacks one of them
            if original is not None:
                restore.callback(setattr, owner, name, original)
                setattr(owner, name, _guard(original, what, scheduler))
        yield


def _guard(original: Callable[..., Any], what: str, scheduler: Scheduler) -> Callable[..., Any]:
    @functools.wraps(original)
    def guarded(*args: Any, **kwargs: Any) -> Any:
        if _is_for_program(sys._getframe(1)):
            refuse(scheduler, what)
        return original(*args, **kwargs)

    return guarded


def _is_for_program(caller: FrameType | None) -> bool:
    """Whether the caller belongs to a world's program, or to a library that the program has called."""
    program = next(iter(frames_of_program(caller)), None)
    if program is None or not is_in_world(program) or in_debugger(caller):
        return False
    while caller is not None and caller is not program:
        if caller.f_globals.get("__name__") in _HARMLESS:
            return False
        caller = caller.f_back
    return True
