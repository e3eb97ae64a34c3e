"""Crash a server that has no Kill, or a client.

Where all servers share one process, the harness ends the server's threads instead. It cannot interrupt them safely
while the test goes on, so each thread ends itself: after the crash, these steps raise `Crashed` in the thread that
takes them:

- reading an attribute of the server, or of an attribute that has kept an argument of Make;
- a Call, and a save;
- waiting for a Condition, an Event or a Queue in a method of the server.

A thread that sleeps, or waits for the reply to an earlier Call, ends afterwards. Threads that take none of these steps
are ended in clean-up (labwatch.stacks.leaks).
"""

import contextlib
import threading
from collections.abc import Sequence
from typing import Any

from labrpc.harness.persister import Persister
from labwatch.stacks.leaks import end_current_thread, end_waits, threads_using

__tracebackhide__ = True


def threads_of(crashers: Sequence[Crasher]) -> list[threading.Thread]:
    """Return the threads that are running code of these servers or clients."""
    return threads_using(part for crasher in crashers for part in crasher.parts())


class Crasher:
    """Can crash an object that the solution has made, given the arguments that the solution got for it."""

    def __init__(self, made: object, ends: Sequence[Any], persister: Persister | None = None, *others: object) -> None:
        self._made = made
        self._ends = ends
        self._persister = persister
        self._arguments = [argument for argument in (ends, persister, *others) if argument is not None]
        self._test = threading.current_thread()  # may still use the object: pytest prints the arguments in a traceback

    def parts(self) -> list[object]:
        """Return the object and its attributes that have kept an argument. Others may belong to all servers."""
        arguments = set(map(id, self._arguments))
        own = (part for part in _attributes(self._made) if arguments & set(map(id, _attributes(part))))
        return [self._made, *own]

    def crash(self) -> None:
        parts = self.parts()
        for part in parts:
            self._close_attributes(part)
        for end in self._ends:
            end.carry = end_current_thread
        if self._persister is not None:
            for method in ("SaveRaftState", "SaveStateAndSnapshot"):
                setattr(self._persister, method, end_current_thread)
        end_waits(threads_using(parts))

    def _close_attributes(self, part: object) -> None:
        """Give an object a subclass whose attributes end the thread that reads them."""
        cls = type(part)

        def read(part: object, name: str) -> Any:
            if name.startswith("__") or threading.current_thread() is self._test:
                return cls.__getattribute__(part, name)
            end_current_thread()

        names = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
        with contextlib.suppress(Exception):  # built-in classes do not allow it, and the solution's may refuse
            closed = type(cls.__name__, (cls,), {"__slots__": (), "__getattribute__": read, **names})
            object.__setattr__(part, "__class__", closed)


def _attributes(part: object) -> list[object]:
    return list(getattr(part, "__dict__", {}).values())
