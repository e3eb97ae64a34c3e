"""Intercept the calls with which a solution starts a debugger: `breakpoint()`, `pdb.set_trace()` and their kin."""

import bdb
import cmd
import code
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import Any

__tracebackhide__ = True

_DEBUGGERS = frozenset({"IPython", "_pydevd_bundle", "_pytest", "bdb", "cmd", "code", "ipdb", "pdb", "pudb"})

OnCall = Callable[[str, FrameType], object]
"""Receives the name of the call, such as "pdb.set_trace()", and the frame that has made it."""


@contextmanager
def debugger_replaced(on_call: OnCall) -> Iterator[None]:
    """Call `on_call` instead of starting a debugger."""
    entries: list[tuple[object, str, str]] = [
        (sys, "breakpointhook", "breakpoint()"),
        # pytest's own function would stop capturing the output before it reaches the methods below.
        (sys.modules.get("pdb"), "set_trace", "pdb.set_trace()"),
        (sys.modules.get("pytest"), "set_trace", "pytest.set_trace()"),
        # All other ways to a prompt lead through these methods.
        (bdb.Bdb, "set_trace", "set_trace()"),
        (cmd.Cmd, "cmdloop", "cmdloop()"),
        (code.InteractiveConsole, "interact", "interact()"),
    ]
    with ExitStack() as restore:
        for owner, name, call in entries:
            if owner is not None:
                restore.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, _replacement(call, on_call))
        yield


def is_at_prompt() -> bool:
    """Whether the current thread of a simulated world runs a command that the user has given to a debugger."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and _package_of(frame) != "labsim":  # outside the world, a debugger may have started pytest
        if _package_of(frame) in _DEBUGGERS:
            return True
        frame = frame.f_back
    return False


def _replacement(call: str, on_call: OnCall) -> Callable[..., None]:
    def instead(*args: Any, **kwargs: Any) -> None:
        name, frame = call, sys._getframe(1)
        while (package := _package_of(frame)) in _DEBUGGERS and frame.f_back is not None:
            name, frame = f"{package}.{frame.f_code.co_name}()", frame.f_back
        on_call(name, frame)

    return instead


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]
