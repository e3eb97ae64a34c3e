"""The clock of a judge's world in real time, and the connections to the server processes.

The world's clock follows real time: when no thread of the judge can run, `RealClock` waits for the next timer, and for
messages of the processes. A process that does not read delays no other: the judge sends it the rest later.

A failure proves nothing if the machine does not keep up, so the clock notes when the judge is held up (`standstills`).
"""

import contextlib
import select
import time
from typing import Any

from labrun.run.isolated.judge.clock import JudgeClock, Listener, ServerConnection
from labrun.run.isolated.judge.launcher import Launcher
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.connection import Connection
from labrun.run.isolated.protocol.frames import FrameError
from labrun.run.watchers.standstills import MIN_STANDSTILL
from labsim.scheduler.core import SECOND, Scheduler

# All of these values are guesses.
MAX_SLEEP = 0.05  # s. The clock wakes at least this often, so that it notices when the machine does not keep up
CHECK_INTERVAL = 1.0  # s between two checks for processes that have ended or stopped reading
MAX_READS = 64  # reads from one process in a row, so that a flood does not keep the others waiting
# The judge buffers its messages for a process that does not read. Beyond these limits, it ends the process.
MAX_UNSENT = 64 << 20  # bytes
MAX_WAIT = 10.0  # s in which the process reads nothing


class RealClock(JudgeClock):
    """The labsim.scheduler.core.Outside of the judge's world."""

    is_virtual = False

    def __init__(self, scheduler: Scheduler, launcher: Launcher) -> None:
        super().__init__(scheduler, launcher)
        self.standstills: list[tuple[float, float]] = []  # from when it was due until it woke, in s on this clock
        self._began = time.monotonic_ns() - scheduler.now()
        self._next_look = 0.0
        self._work_began = self.now() / SECOND, time.process_time()  # after the last wait

    def start(self, load: wire.Load, server: Listener) -> _Connection:
        return _Connection(self, server, load)

    def begin_test(self) -> None:
        """All servers have been loaded. Forget the delays until now, which do not affect the test."""
        self.standstills.clear()
        self._work_began = self.now() / SECOND, time.process_time()

    def now(self) -> int:
        return time.monotonic_ns() - self._began

    def wait(self, deadline: int | None) -> None:
        scheduler = self.scheduler
        while not scheduler.ready and (deadline is None or self.now() < deadline):
            if deadline is None and not self.connections:
                return  # a deadlock
            pause = MAX_SLEEP if deadline is None else min(MAX_SLEEP, (deadline - self.now()) / SECOND)
            self._hear(max(0.0, pause))
        self.until = self.now()

    def pass_by(self) -> None:
        self._hear(0)
        self.until = self.now() + SECOND // 1000

    def _note_slow_work(self) -> None:
        """A starved judge always has work left, so it never sleeps, and stands still in the middle of its work."""
        began, used = self._work_began
        now = self.now() / SECOND
        lost = now - began - (time.process_time() - used)
        if lost > MIN_STANDSTILL:
            self.standstills.append((now - lost, now))

    def _hear(self, pause: float) -> None:
        """Wait for what the processes send, or until `pause` s have passed."""
        self._note_slow_work()
        due = self.now() / SECOND + pause
        unsent = [connection for connection in self.connections if connection.unsent]
        readable, writable, _ = select.select(self.connections, unsent, [], pause)
        woke = self.now() / SECOND
        if woke - due > MIN_STANDSTILL:
            self.standstills.append((due, woke))
        self._work_began = woke, time.process_time()
        if not self.scheduler.ready:
            self.scheduler.advance(self.now())
        for connection in writable:
            connection.write()
        for connection in readable:
            connection.read()
        if time.monotonic() >= self._next_look:
            self._next_look = time.monotonic() + CHECK_INTERVAL
            for connection in self.connections[:]:
                connection.look()


class _Connection(ServerConnection):
    """The connection to a process. `send` returns at once."""

    def __init__(self, clock: RealClock, server: Listener, load: wire.Load) -> None:
        super().__init__(clock, server)
        self.unsent = bytearray()
        self._unread_since = 0.0  # when the process has last read something, while something is unsent
        self._frames = Connection(self._socket, wire.ToJudge, takes=wire.MAX_FRAME)
        self._socket.setblocking(False)
        self.send(load)

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, message: Any) -> None:
        if not self.over:
            if not self.unsent:
                self._unread_since = time.monotonic()
            self.unsent += self._frames.encode(message)
            self.write()
            if len(self.unsent) > MAX_UNSENT:
                self.server.refuse(f"reads too slowly: {len(self.unsent)} bytes wait for it")

    def write(self) -> None:
        """Send as much as the process can take now."""
        with contextlib.suppress(OSError):  # it takes nothing now; or it has ended, which `read` or `look` notices
            del self.unsent[: self._socket.send(self.unsent)]
            self._unread_since = time.monotonic()

    def read(self) -> None:
        """Give the judge what the process has sent. After MAX_READS, the rest waits until the others have been read."""
        for _ in range(MAX_READS):
            if self.over:
                return
            try:
                goes_on = self._frames.hear()
                while not self.over and (frame := self._frames.take()) is not None:
                    self.server.take(frame)
            except BlockingIOError:
                return
            except FrameError as e:
                self.server.refuse(f"sent {e}")
                return
            if not goes_on and not self.over:
                self.exited()

    def look(self) -> None:
        """Notice a process that reads nothing, and one that has ended but whose child keeps the connection open."""
        if self.unsent and time.monotonic() - self._unread_since > MAX_WAIT:
            self.server.refuse(f"did not read what it was sent for {MAX_WAIT:g} s")
        elif self.process.poll() is not None:
            self.read()
            if not self.over:
                self.exited()
