"""The base classes of the judge's clocks (shared_clock, real_clock) and of its connections to server processes."""

import signal
import socket
import time
from abc import ABC, abstractmethod
from typing import Any, Protocol

from labrun.run.isolated.judge.launcher import Launcher
from labrun.run.isolated.protocol import frames as wire
from labsim.scheduler.core import Outside, Scheduler


class Listener(Protocol):
    """The receiver of everything that comes from one server process (labrun.run.isolated.judge.server_proxy)."""

    def take(self, frame: Any) -> None:
        """The process has sent a message. Raises FrameError if it makes no sense."""

    def refuse(self, why: str) -> object:
        """The process has broken the protocol, and must be ended."""

    def exited(self, how: str) -> None:
        """The process has ended by itself."""


class JudgeClock(Outside):
    """The clock of the judge's world. It also starts the server processes, and connects the judge with them."""

    is_virtual: bool

    def __init__(self, scheduler: Scheduler, launcher: Launcher) -> None:
        self.until = 0
        self.scheduler = scheduler
        self.launcher = launcher
        self.connections: list[Any] = []  # to the server processes that run

    @abstractmethod
    def start(self, load: wire.Load, server: Listener) -> ServerConnection:
        """Start a server's process, and return the connection to it. The caller adds it to `connections`."""

    def begin_test(self) -> None:
        """All servers have been loaded."""


class ServerConnection(ABC):
    """The connection to the process of a server."""

    def __init__(self, clock: JudgeClock, server: Listener) -> None:
        self.server = server
        self.over = False
        self._connections = clock.connections
        self._socket, theirs = socket.socketpair()
        with theirs:
            self.process = clock.launcher.start(theirs.fileno())

    @abstractmethod
    def send(self, message: Any) -> None: ...

    def exited(self) -> None:
        """The process has closed its connection. Tell the judge how it ended."""
        deadline = time.monotonic() + 1
        while (status := self.process.poll()) is None:
            if time.monotonic() > deadline:
                self.server.exited("the process closed its connection")
                return
            time.sleep(0.01)
        how = f"exit status {status}"
        if status < 0:
            how = signal.Signals(-status).name if -status in set(signal.Signals) else f"signal {-status}"
        self.server.exited(f"the process ended ({how})")

    def end(self) -> None:
        """End the process at once."""
        if not self.over:
            self.over = True
            self._connections.remove(self)
            self._socket.close()
            self.process.end()
