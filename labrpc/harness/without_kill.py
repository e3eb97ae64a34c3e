"""Crash a Raft that has no Kill.

The course's current pages have no Kill, because their tester ends a server's process. Where all servers share one
process, the harness ends the Raft's threads instead. It cannot interrupt them safely while the test goes on, so each
thread ends itself: after the crash, these steps raise `Crashed` in the thread that takes them:

- reading an attribute of the Raft, or of an attribute that has kept an argument of Make;
- a Call, and a save;
- waiting for a Condition, an Event or a Queue in a method of the Raft.

A thread that sleeps, or waits for the reply to an earlier Call, ends afterwards. applyCh drops all further messages.
Threads that take none of these steps are ended in clean-up (labrpc.harness.leaks).
"""

from __future__ import annotations

import collections
import contextlib
import functools
import threading
from collections.abc import Sequence
from typing import Any, NoReturn

from labrpc.harness.leaks import Crashed, end_waits, threads_using
from labrpc.harness.persister import Persister

__tracebackhide__ = True

MAX_CAUGHT = 1000  # how often a thread may catch Crashed. Then it waits for ever, so that it uses no processor time.


def has_kill(rf: object) -> bool:
    return callable(getattr(rf, "Kill", None))


class RaftWithoutKill:
    """Adds Kill to a solution's Raft. All other attributes are read and set on the solution's object.

    After Kill, the methods answer as a server that does not lead. Calls that began before Kill return first, and then
    the Raft crashes: a thread that ends may leave a lock held, for which such a call would wait for ever.
    """

    def __init__(self, rf: Any, peers: Sequence[Any], persister: Persister, applyCh: Any) -> None:
        vars(self).update(_rf=rf, _instance=_Instance(rf, peers, persister, applyCh))

    def __getattr__(self, name: str) -> Any:
        if name in ("CondInstallSnapshot", "PersistBytes", "Snapshot") and hasattr(type(self._rf), name):
            return functools.partial(self._call, name, 0 if name == "PersistBytes" else None)
        if self._instance.killed and not hasattr(type(self._rf), name):
            return object.__getattribute__(self._rf, name)  # the service may still read its Raft's data
        return getattr(self._rf, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._rf, name, value)

    def GetState(self) -> Any:
        return self._call("GetState", (0, False))

    def Start(self, command: Any) -> Any:
        return self._call("Start", (-1, 0, False), command)

    def Kill(self) -> None:
        self._instance.kill()

    def _call(self, method: str, answer_after_kill: Any, /, *args: Any, **kwargs: Any) -> Any:
        if not self._instance.begin_call():
            return answer_after_kill
        try:
            return getattr(self._rf, method)(*args, **kwargs)
        finally:
            self._instance.end_call()


def threads_of(rafts: Sequence[RaftWithoutKill]) -> list[threading.Thread]:
    """Return the threads that are running code of these Rafts."""
    return threads_using(part for rf in rafts for part in rf._instance.parts())


class _Instance:
    """A Raft from Make to its crash, with the arguments of Make."""

    def __init__(self, rf: object, peers: Sequence[Any], persister: Persister, applyCh: Any) -> None:
        self._rf = rf
        self._peers = peers
        self._persister = persister
        self._applyCh = applyCh
        self._test = threading.current_thread()  # may still use the Raft: pytest prints the arguments in a traceback
        self._raised: collections.Counter[threading.Thread] = collections.Counter()  # how often, by thread
        self._mu = threading.Lock()  # guards the next two
        self.killed = False
        self._calls = 0  # of the harness and the service, in progress

    def begin_call(self) -> bool:
        """Count a call of one of the Raft's methods. Return False if it must not begin."""
        with self._mu:
            self._calls += not self.killed
            return not self.killed

    def end_call(self) -> None:
        with self._mu:
            self._calls -= 1
            is_last = self.killed and not self._calls
        if is_last:
            self._crash()

    def kill(self) -> None:
        with self._mu:
            is_idle = not self.killed and not self._calls
            self.killed = True
        self._applyCh.close()
        if is_idle:
            self._crash()

    def parts(self) -> list[object]:
        """Return the Raft and its attributes that have kept an argument of Make. Others may belong to all servers."""
        arguments = {id(self._peers), id(self._persister), id(self._applyCh)}
        return [self._rf, *(part for part in _attributes(self._rf) if arguments & set(map(id, _attributes(part))))]

    def _crash(self) -> None:
        parts = self.parts()
        for part in parts:
            self._close_attributes(part)
        for end in self._peers:
            end.carry = self._end_thread
        for method in ("SaveRaftState", "SaveStateAndSnapshot"):
            setattr(self._persister, method, self._end_thread)
        end_waits(threads_using(parts))

    def _close_attributes(self, part: object) -> None:
        """Give an object a subclass whose attributes end the thread that reads them."""
        cls = type(part)

        def read(part: object, name: str) -> Any:
            if name.startswith("__") or threading.current_thread() is self._test:
                return cls.__getattribute__(part, name)
            self._end_thread()

        names = {"__module__": cls.__module__, "__qualname__": cls.__qualname__}
        with contextlib.suppress(Exception):  # built-in classes do not allow it, and the solution's may refuse
            closed = type(cls.__name__, (cls,), {"__slots__": (), "__getattribute__": read, **names})
            object.__setattr__(part, "__class__", closed)

    def _end_thread(self, *_: object, **__: object) -> NoReturn:
        thread = threading.current_thread()
        self._raised[thread] += 1
        if self._raised[thread] > MAX_CAUGHT:
            threading.Event().wait()
        raise Crashed


def _attributes(part: object) -> list[object]:
    return list(getattr(part, "__dict__", {}).values())
