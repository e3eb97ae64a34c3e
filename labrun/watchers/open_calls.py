"""The calls into a solution that have begun and not returned, on real threads.

    calls = OpenCalls()
    make = calls.wrap_function("Make", make)
    rf = calls.wrap_raft(rf)                  # notes the calls of its methods, except Kill
    calls.now()                               # from any thread

With these notes, the hang watchdog reads no stack while calls return in time.
"""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable
from dataclasses import dataclass
from types import FunctionType, MethodType
from typing import Any, ParamSpec, TypeVar, cast

from raft.api import Raft

__tracebackhide__ = True

P = ParamSpec("P")
R = TypeVar("R")

SERVICE_METHODS = ("Snapshot", "CondInstallSnapshot")


@dataclass(eq=False)
class Call:
    """One call of a function of the solution."""

    function: str
    thread: int  # the caller's ident
    is_awaited: Callable[[], bool]  # whether the call still has to return
    seconds: float = 0.0  # how long it has taken, as the watchdog counts


class OpenCalls:
    """The open calls of one trial."""

    def __init__(self) -> None:
        self._calls: dict[Call, None] = {}  # each access is atomic, so no lock delays a call

    def now(self) -> list[Call]:
        """Return the calls that have to return, the oldest first."""
        return [call for call in self._calls.copy() if call.is_awaited()]

    def wrap_function(
        self, name: str, function: Callable[P, R], is_awaited: Callable[[], bool] = lambda: True
    ) -> Callable[P, R]:
        """Return a function that calls `function`, and notes the call until it returns."""

        @functools.wraps(function)
        def noted(*args: P.args, **kwargs: P.kwargs) -> R:
            call = Call(name, threading.get_ident(), is_awaited)
            self._calls[call] = None
            try:
                return function(*args, **kwargs)
            finally:
                del self._calls[call]

        return noted

    def wrap_raft(self, rf: Raft) -> Raft:
        """Return a proxy that notes the calls of the Raft's methods."""
        return cast(Raft, _NotedRaft(rf, self))


class _NotedRaft:
    """Notes the calls of a Raft's methods. All attributes are read and set on the Raft."""

    def __init__(self, rf: Raft, calls: OpenCalls) -> None:
        vars(self).update(_noted_raft=rf, _open_calls=calls, _was_killed=False)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._noted_raft, name)
        if not isinstance(value, (MethodType, FunctionType, functools.partial)):
            return value
        if name == "Kill":  # the harness has its own time limit for it
            return functools.partial(self._call_kill, value)
        if name in SERVICE_METHODS:  # after Kill, they may wait for a thread that has ended; no test waits for them
            return self._open_calls.wrap_function(name, value, lambda: not self._was_killed)
        return self._open_calls.wrap_function(name, value)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._noted_raft, name, value)

    def _call_kill(self, kill: Callable[[], object]) -> object:
        vars(self)["_was_killed"] = True
        return kill()
