"""A server or client that the solution has made, and the calls into it that have not returned.

The harness notes each call into the solution, so that the code that runs the trial can fail a call that hangs
(labrun.run.watchers.hang_watchdog). It need not read any stack while calls return in time.
"""

import functools
import threading
from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType, FunctionType, MethodType
from typing import Any

__tracebackhide__ = True


@dataclass(eq=False)
class Instance:
    """A client, or a server from its start to its crash."""

    number: int  # in the trial. Servers count from 0 through all groups, and clients from -1 downwards
    incarnation: int  # counts the starts of a server, from 1
    made: Any = None  # the solution's object; None while the solution makes it
    is_killed: bool = False

    def __str__(self) -> str:
        return f"server {self.number}" if self.number >= 0 else f"client {-1 - self.number}"


Caller = Callable[[Instance, str, "functools.partial[Any]"], Any]
"""Calls a method for a test, given the instance, the method's name, and the method with its arguments."""


def is_method(attribute: object) -> bool:
    """Whether an attribute of the solution's object is a method, and not data that happens to be callable."""
    return isinstance(attribute, (MethodType, FunctionType, functools.partial))


class Proxy:
    """An instance as a test uses it. Attributes are those of the solution's object, and `call` calls methods."""

    def __init__(self, instance: Instance, call: Caller) -> None:
        vars(self).update(_proxied_instance=instance, _call_through_harness=call)

    def __repr__(self) -> str:
        return f"<{self._proxied_instance}>"

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._proxied_instance.made, name)
        return _Method(self._proxied_instance, name, value, self._call_through_harness) if is_method(value) else value

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._proxied_instance.made, name, value)


class _Method:
    """A method of a Proxy. pytest shows it in the report of a failed assert."""

    def __init__(self, instance: Instance, name: str, method: Callable[..., Any], call: Caller) -> None:
        self.__name__ = name
        self._instance = instance
        self._method = method
        self._call = call

    def __repr__(self) -> str:
        return f"<{self._instance}>.{self.__name__}"

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._call(self._instance, self.__name__, functools.partial(self._method, *args, **kwargs))


def instance_of(proxy: object) -> Instance:
    """Return the instance behind a server or a client of a test. Raises TypeError for any other object."""
    if not isinstance(proxy, Proxy):
        raise TypeError(f"expected a running server of `servers`, or a client from make_client, not {proxy!r}")
    instance: Instance = proxy._proxied_instance
    return instance


@dataclass(eq=False)
class OpenCall:
    """One call of a function of the solution."""

    function: str
    thread: int  # the caller's ident
    is_awaited: Callable[[], bool]  # whether the call still has to return
    seconds: float = 0.0  # how long it has taken, as the watchdog counts


class OpenCalls:
    """The open calls of one trial."""

    def __init__(self) -> None:
        self._calls: dict[OpenCall, None] = {}  # each access is atomic, so no lock delays a call

    def now(self) -> list[OpenCall]:
        """Return the calls that have to return, the oldest first. Any thread may call this."""
        return [call for call in self._calls.copy() if call.is_awaited()]

    def run(self, name: str, function: Callable[[], Any], is_awaited: Callable[[], bool] = lambda: True) -> Any:
        """Call a function of the solution, and note the call until it returns."""
        call = OpenCall(name, threading.get_ident(), is_awaited)
        self._calls[call] = None
        try:
            return function()
        finally:
            del self._calls[call]


def open_call_at(frame: FrameType) -> OpenCall | None:
    """Return the call that a frame of `OpenCalls.run` has noted, also in a simulated world. None for other frames."""
    if frame.f_code.co_qualname == "OpenCalls.run" and frame.f_globals["__name__"] == __name__:
        call: OpenCall = frame.f_locals["call"]
        return call
    return None
