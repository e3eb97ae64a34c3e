"""Kill for a Raft that has none. The course's current pages have no Kill, because their tester ends a process."""

import functools
import threading
from typing import Any

from labrun.harness.without_kill import Crasher
from raft.api import ApplyCh

__tracebackhide__ = True


class RaftWithoutKill:
    """Adds Kill to a solution's Raft. All other attributes are read and set on the solution's object.

    After Kill, the methods answer as a server that does not lead, and applyCh drops all messages. Calls that began
    before Kill return first, and then the Raft crashes: a thread that ends may leave a lock held, for which such a call
    would wait for ever.
    """

    def __init__(self, rf: Any, crasher: Crasher, applyCh: ApplyCh) -> None:
        vars(self).update(_rf=rf, _life=_Life(crasher, applyCh))

    def __getattr__(self, name: str) -> Any:
        if name in ("CondInstallSnapshot", "PersistBytes", "Snapshot") and hasattr(type(self._rf), name):
            return functools.partial(self._call, name, 0 if name == "PersistBytes" else None)
        if self._life.killed and not hasattr(type(self._rf), name):
            return object.__getattribute__(self._rf, name)  # the service may still read its Raft's data
        return getattr(self._rf, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._rf, name, value)

    def GetState(self) -> Any:
        return self._call("GetState", (0, False))

    def Start(self, command: Any) -> Any:
        return self._call("Start", (-1, 0, False), command)

    def Kill(self) -> None:
        self._life.kill()

    def _call(self, method: str, answer_after_kill: Any, /, *args: Any, **kwargs: Any) -> Any:
        if not self._life.begin_call():
            return answer_after_kill
        try:
            return getattr(self._rf, method)(*args, **kwargs)
        finally:
            self._life.end_call()


class _Life:
    """Counts the calls of a Raft's methods, and crashes the Raft when it has been killed and the last call returns."""

    def __init__(self, crasher: Crasher, applyCh: ApplyCh) -> None:
        self._crasher = crasher
        self._applyCh = applyCh
        self._mu = threading.Lock()  # guards the next two
        self.killed = False
        self._calls = 0  # of the harness and the service, in progress

    def begin_call(self) -> bool:
        """Count a call of one of the Raft's methods. Return False if it must not begin."""
        with self._mu:
            if not self.killed:
                self._calls += 1
            return not self.killed

    def end_call(self) -> None:
        with self._mu:
            self._calls -= 1
            is_last = self.killed and not self._calls
        if is_last:
            self._crasher.crash()

    def kill(self) -> None:
        with self._mu:
            is_idle = not self.killed and not self._calls
            self.killed = True
        self._applyCh.close()
        if is_idle:
            self._crasher.crash()
