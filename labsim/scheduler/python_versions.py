"""Work around differences between versions of Python.

labsim.modules.stdlib_shims handles another difference: it replaces names of the standard library that only some
versions have.
"""

from __future__ import annotations

import ctypes
import gc
import sys
import typing
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from types import CodeType

_TOOL_ID = 4  # sys.monitoring reserves some ids for debuggers and other tools, but not this one
_monitored_functions: list[CodeType] = []


def monitor_jumps(functions: Iterable[CodeType], on_jump: Callable[[], None]) -> None:
    """In Python 3.12, call `on_jump` at each jump in these functions. Other versions do not need it.

    If an asynchronous exception is raised at a loop's backward jump, CPython 3.12 looks for a handler as if the
    instruction before the jump's target had raised it. This instruction may be inside the `try` that the jump leaves,
    so a loop could catch such exceptions for ever. `on_jump` can raise the exception at the jump itself.
    """
    if sys.version_info[:2] == (3, 12) and sys.monitoring.get_tool(_TOOL_ID) is None:
        jump = sys.monitoring.events.JUMP
        sys.monitoring.use_tool_id(_TOOL_ID, "labsim")
        sys.monitoring.register_callback(_TOOL_ID, jump, lambda *_: on_jump())
        for code in functions:
            sys.monitoring.set_local_events(_TOOL_ID, code, jump)
            _monitored_functions.append(code)


def stop_monitoring() -> None:
    """Stop the calls that `monitor_jumps` has requested."""
    if sys.version_info[:2] == (3, 12) and sys.monitoring.get_tool(_TOOL_ID) == "labsim":
        while _monitored_functions:
            sys.monitoring.set_local_events(_TOOL_ID, _monitored_functions.pop(), 0)
        sys.monitoring.free_tool_id(_TOOL_ID)


def remove_monitoring_callbacks(restore: ExitStack) -> None:
    """Remove the callbacks that coverage and others use from Python 3.12 on, until `restore` is closed."""
    if sys.version_info >= (3, 12):
        register = sys.monitoring.register_callback
        events = {name: event for name, event in vars(sys.monitoring.events).items() if event}
        if "BRANCH_LEFT" in events:
            del events["BRANCH"]  # from 3.14 on, it stands for two others
        for tool in filter(sys.monitoring.get_tool, range(6)):
            for event in events.values():
                restore.callback(register, tool, event, register(tool, event, None))


def set_in_builtin_class(cls: type, name: str, value: object) -> None:
    """Replace a method of a class that is written in C, which `setattr` refuses."""
    (attributes,) = gc.get_referents(vars(cls))  # the dict behind the read-only view
    previous = attributes[name]  # Python's caches point to it without a reference, until they are told of the change
    attributes[name] = value
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))
    del previous


def clear_typing_caches() -> None:
    """Make `typing` forget annotations such as `Optional[Entry]`. Through the class, each would keep a whole world."""
    for clear in vars(typing)["_cleanups"]:
        clear()
