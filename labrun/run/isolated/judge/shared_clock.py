"""The clock that the judge shares with the server processes of a trial in virtual time.

The judge's world asks `SharedClock` before its time goes on. If a server process has an earlier event, the clock first
lets this process continue (labrun.run.isolated.protocol.turns). It passes on all messages in the order of their times.

No message is dated before the start of its sender's turn, so lying about the time gains nothing. A process that does
not hand back control, ends, or sends anything else fails the trial (Died).
"""

import itertools
import socket
import struct
from heapq import heappop, heappush
from typing import Any

import msgspec

from labrun.run.isolated.judge.clock import JudgeClock, Listener, ServerConnection
from labrun.run.isolated.judge.launcher import Launcher, LauncherError
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.connection import Connection
from labrun.run.isolated.protocol.frames import FrameError
from labrun.run.isolated.protocol.turns import LATENCY, MAX_AHEAD, NEVER, Go, Idle, LoadSolution
from labsim.scheduler.core import Scheduler

# A process that does not end its turn fails the trial. The judge measures CPU time, so that a busy machine does
# not count against a process. Only a process that hardly computes at all is limited in real time. Both are guesses.
MAX_SILENCE = 20  # s of real time
MAX_COMPUTING = 10  # s of CPU time. An honest process reports after 3 s that a thread only computes

# The virtual time of a turn. Each turn advances the clock, at least by the cost of an event in labsim (EVENT_COST_NS).
MIN_TURN = 4_000  # ns
# A turn ends at the next event of any other process, so a long one would reveal their timers. The value is a guess.
MAX_TURN = 20_000_000  # ns


class Participant(ServerConnection):
    """The connection to a process that shares the clock."""

    def __init__(self, clock: SharedClock, server: Listener, begin: LoadSolution) -> None:
        super().__init__(clock, server)
        for option, seconds in ((socket.SO_RCVTIMEO, 1), (socket.SO_SNDTIMEO, MAX_SILENCE)):
            self._socket.setsockopt(socket.SOL_SOCKET, option, struct.pack("ll", seconds, 0))  # a `struct timeval`
        self.stream = Connection(self._socket, Idle)
        self.begun = False  # whether its first turn has begun. For that turn it gets `begin`, and no Go
        self.time = begin.now  # where its clock stands
        self.next_event = begin.now
        self.arriving: list[tuple[int, int, Any]] = []  # a heap of messages to it, by the time at which they arrive
        self._clock = clock
        try:
            self.stream.send(begin)
        except OSError as e:
            raise LauncherError(f"a server process ended before it had loaded the solution: {e}") from e
        clock.until = min(clock.until, begin.now)

    def send(self, message: Any) -> None:
        """To be called by threads of the judge's world."""
        if not self.over:
            clock = self._clock
            arrival = clock.scheduler.now() + LATENCY
            heappush(self.arriving, (arrival, next(clock.numbers), message))
            self.next_event = min(self.next_event, max(arrival, self.time))
            clock.until = min(clock.until, self.next_event)


class SharedClock(JudgeClock):
    """The labsim.scheduler.core.Outside of the judge's world."""

    is_virtual = True

    def __init__(self, scheduler: Scheduler, launcher: Launcher, begin: LoadSolution) -> None:
        super().__init__(scheduler, launcher)
        self.numbers = itertools.count()
        self._begin = begin
        self._patience = MAX_COMPUTING, MAX_SILENCE
        # A heap of messages to the judge: time, number, sender, message
        self._sent: list[tuple[int, int, Participant, Any]] = []

    def start(self, load: wire.Load, server: Listener) -> Participant:
        return Participant(self, server, msgspec.structs.replace(self._begin, load=load, now=self.scheduler.now()))

    def pass_by(self) -> None:
        """Do nothing: threads of the judge that compute past `until` wait for no process."""

    def wait(self, deadline: int | None) -> None:
        sent = self._sent
        timer = NEVER if deadline is None else deadline
        while True:
            first, earliest, second = None, NEVER, NEVER
            for participant in self.connections:  # of equal next events, the first one's comes first
                if participant.next_event < earliest:
                    first, earliest, second = participant, participant.next_event, earliest
                elif participant.next_event < second:
                    second = participant.next_event
            message = sent[0][0] if sent else NEVER
            if sent and message <= timer and message <= earliest:
                self.scheduler.advance(message)
                self._take()
                if self.scheduler.ready:
                    self.until = min(earliest, sent[0][0]) if sent else earliest
                    return
            elif first is None or timer <= earliest:
                self.until = min(earliest, message)
                return
            else:
                self._run(first, min(timer, message, second, earliest + MAX_TURN) + MAX_AHEAD)

    def _take(self) -> None:
        _, _, participant, message = heappop(self._sent)
        if not participant.over or isinstance(message, wire.Printed):
            try:
                participant.server.take(message)
            except FrameError as e:
                participant.server.refuse(f"sent {e}")

    def _run(self, participant: Participant, until: int) -> None:
        """Let a process continue until it hands back control."""
        begins = participant.next_event
        try:
            if participant.begun:
                messages = []
                while participant.arriving and participant.arriving[0][0] <= until:
                    arrival, _, message = heappop(participant.arriving)
                    messages.append((arrival, message))
                participant.stream.send(Go(until, messages))
            participant.begun = True
            idle = self._receive(participant)
        except (FrameError, OSError) as e:
            what = f"sent {e}" if isinstance(e, FrameError) else f"did not read what it was sent ({e})"
            participant.server.refuse(what)
            return
        if idle is None:
            participant.exited()
            return
        participant.time = max(begins, idle.clock)
        participant.next_event = max(begins + MIN_TURN, idle.next)
        if participant.arriving:
            participant.next_event = min(participant.next_event, max(participant.time, participant.arriving[0][0]))
        time_of_message = begins
        for sent_at, message in idle.messages:
            time_of_message = max(time_of_message, sent_at)
            heappush(self._sent, (time_of_message, next(self.numbers), participant, message))

    def _receive(self, participant: Participant) -> Idle | None:
        """Wait for the end of a turn. How long that takes on a busy machine does not matter."""
        computing, silent = self._patience
        used: list[float] = []  # the process's CPU time after each second of this turn
        while True:
            try:
                idle: Idle | None = participant.stream.receive()
                if idle is not None and participant.stream.arrived:
                    raise FrameError("more than one turn at once")
                return idle
            except BlockingIOError:  # a second has passed
                participant.process.poll()
                used.append(participant.process.seconds)
            if used[-1] - used[0] > computing:
                self._patience = 1, 1  # the trial has failed, so its other servers get less time
                raise FrameError(f"nothing for {computing} s of CPU time")
            if len(used) > silent and used[-1] - used[-1 - silent] < 0.01 * silent:  # labsim's watchdog uses some
                self._patience = 1, 1
                raise FrameError(f"nothing for {silent} s of real time: it waits for something outside of virtual time")
