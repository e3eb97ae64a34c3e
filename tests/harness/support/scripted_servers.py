"""Servers whose answers a test chooses, for the tests of each lab's Config."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from kvraft.api import Make
from labrpc.harness import LabFailure
from raft.api import ApplyCh, ApplyMsg
from raft.persister import Persister


@dataclass
class Ping:
    X: int = 0


class Raft:
    """A Raft whose replies a test chooses."""

    def __init__(self, peers: Any, me: int, persister: Persister, applyCh: ApplyCh) -> None:
        self.peers, self.me, self.persister, self.applyCh = peers, me, persister, applyCh
        self.state = (1, False)
        self.start: Callable[[Any], tuple[int, int, bool]] = lambda command: (-1, 1, False)
        self.snapshots: list[tuple[int, bytes]] = []
        self.killed = False

    def GetState(self) -> tuple[int, bool]:
        return self.state

    def Start(self, command: Any) -> tuple[int, int, bool]:
        return self.start(command)

    def Kill(self) -> None:
        self.killed = True

    def Snapshot(self, index: int, snapshot: bytes) -> None:
        self.snapshots.append((index, snapshot))

    def CondInstallSnapshot(self, term: int, index: int, snapshot: bytes) -> bool:
        return term != 13

    def Hello(self, args: Ping, reply: Ping) -> None:
        reply.X = self.me

    def apply(self, index: int, command: Any, *, wait: bool = True) -> None:
        """With `wait`, return when the service has handled the command, and so receives an empty message."""
        self.applyCh.put(ApplyMsg(CommandValid=True, Command=command, CommandIndex=index))
        if wait:
            self.applyCh.put(ApplyMsg())


class Server:
    """A server of lab 3 or 4 that only has a Raft."""

    def __init__(self, peers, me, persister, *arguments):
        self.rf = Make(peers, me, persister, ApplyCh())
        self.arguments = arguments

    def Kill(self):
        self.rf.Kill()


class Clerk:
    """A clerk of lab 3 or 4 that sends nothing. Get and Query return `answer`."""

    def __init__(self, ends, make_end=None):
        self.ends, self.make_end = ends, make_end
        self.answer = ""
        self.changes = []

    def Get(self, key):
        return self.answer

    def Put(self, *arguments):
        self.changes.append(arguments)

    Query = Get
    Append = Join = Leave = Move = Put


MAKERS = {"raft": Raft, "service": Server, "clerk": Clerk, "controller": Server, "controller clerk": Clerk}


class Clock:
    """Replaces the clock of a Config. Each pause takes one second, after which the actions for that second happen."""

    def __init__(self, cfg, now=0):
        self.now = now
        self._actions = []
        cfg.seconds, cfg.sleep = (lambda: self.now), self._sleep

    def at(self, seconds, function, *arguments):
        """Call a function at a second, or at each second of a range."""
        self._actions.append((seconds if isinstance(seconds, range) else [seconds], function, arguments))

    def _sleep(self, _):
        self.now += 1
        assert self.now < 1000, "the wait never ends"
        for seconds, function, arguments in self._actions:
            if self.now in seconds:
                function(*arguments)


def save(group, i, state=0, snapshot=0):
    """Let a server save so many bytes."""
    group.rafts[i].persister.SaveStateAndSnapshot(bytes(state), bytes(snapshot))


def reached_by(ends):
    """Return the indices of the servers that answer on these ends."""
    replies = [Ping() for _ in ends]
    return sorted(reply.X for end, reply in zip(ends, replies, strict=True) if end.Call("Raft.Hello", Ping(), reply))


def raises(message: str) -> Any:
    return pytest.raises(LabFailure, match=f"^{message}")
