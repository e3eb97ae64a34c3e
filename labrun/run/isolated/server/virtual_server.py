"""The process of one server in virtual time: a simulated world whose clock continues only when the judge lets it.

The fork server opens the world, and runs no line of the solution. A process that it forks inherits the world, loads the
solution, and answers the judge's questions (labrun.run.isolated.server.solution_server) until the judge closes the
connection. After Kill it waits for the solution's threads to end, reports those that do not, and exits.
"""

import contextlib
import functools
import gc
import importlib
import itertools
import os
import socket
import traceback
import warnings
from collections import deque
from collections.abc import Callable
from heapq import heappop, heappush
from pathlib import Path
from threading import Thread
from time import process_time
from types import FrameType, SimpleNamespace
from typing import Any, NoReturn

import msgspec

from labrpc.harness.wording import MAX_TEXT
from labrun import LAB
from labrun.guards.protected_files import files_protected
from labrun.installation.lab_files import ATTACHED
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol import machine_errors as preparation
from labrun.run.isolated.protocol.connection import Connection
from labrun.run.isolated.protocol.frames import MAX_REPORT
from labrun.run.isolated.protocol.turns import MAX_AHEAD, NEVER, Go, Idle, LoadSolution
from labrun.run.isolated.server import fork_server
from labrun.run.isolated.server.solution_server import SolutionServer, maker_class
from labrun.run.simulated_world import (
    SWITCH,
    WAKEUPS,
    Watched,
    load_solution,
    observe_encoding,
    server_of,
    stacks_of,
)
from labrun.run.watchers.busy_loops import loop_of_thread
from labrun.solution import pinned_files
from labrun.solution.load import importable
from labrun.solution.locate import Solution, SolutionError
from labsim import SimulationError, World
from labsim.scheduler.core import Scheduler
from labsim.scheduler.simulated_thread import SimThread
from labsim.scheduler.thread_dump import thread_states
from labwatch.stacks.source_files import read_source
from labwatch.stacks.threads import Stacks
from labwatch.wording import shown
lazy from labrun.run.watchers.locked_calls import LockedCalls

__tracebackhide__ = True

MODULES = (
    "labgob",
    "labrpc",
    "labwatch.stacks.leaks",
    "labrpc.harness.persister",
    "labwatch.stacks.threads",
)
"""The modules that the server processes of all labs use."""

# The fork server compiles the solution once for all servers, while the judge waits for its answer with a time limit.
# Each server process compiles the files that these limits leave out. Both values are guesses.
MAX_COMPILING = 2.0  # s of CPU time
MAX_FILE = 1_000_000  # bytes

# Threads that keep computing may overrun `until` by so many ns. Then the process asks the judge whether a message has
# arrived. The value is a guess.
MAX_BUSY_TIME = 200_000

# After Kill, messages wait for the process's last turn, whose size is limited. Beyond this number, the process drops
# printed lines, so that a correct solution cannot fail by printing. The value is a guess.
MAX_LAST_MESSAGES = 1000


class Turns:
    """The world's Outside, and the connection to the judge for the world's threads."""

    def __init__(self, scheduler: Scheduler, threading: Any, stream: Connection, now: int) -> None:
        self.until = self._granted = now  # the turn ends at `_granted`; a message may arrive earlier, at `until`
        self.idle: list[Thread] = []
        self._retired_at: int | None = None  # after Kill: the judge takes no more messages
        self.before_turn_ends: Callable[[], None] = lambda: None
        self.order: Callable[[Any], None] = lambda question: None  # called at the beginning and end of each question
        self.describe_threads: Callable[[wire.Where, Stacks], wire.Threads]  # SolutionServer's
        self._scheduler = scheduler
        self._threading = threading
        self._stream = stream
        self._busy_since = now  # threads have been running since then without a look at `_arriving`
        self._sent: list[tuple[int, Any]] = []
        self._arriving: list[tuple[int, int, Any]] = []  # a heap
        self._received = itertools.count()
        self._waiting: dict[int, tuple[SimThread, Any]] = {}  # by id: questions to the judge, and the threads that ask
        self._answers: dict[int, Any] = {}
        self._questions: deque[Any] = deque()

    # --- for threads of the world ---

    def send(self, frame: Any) -> None:
        if self._retired_at is None:
            self._sent.append((self._scheduler.now(), frame))
        elif isinstance(frame, wire.Printed) and len(self._sent) < MAX_LAST_MESSAGES:
            self._sent.append((self._retired_at, frame))

    def ask(self, question: wire.Carry | wire.LabRequest) -> Any:
        if self._retired_at is not None:
            return _answer_of_closed_network(question)
        self._waiting[question.id] = self._scheduler.current, question
        self.order(question)
        self.send_soon(question)
        self._scheduler.block(self, None)
        self.order(question)
        return self._answers.pop(question.id)

    def forget(self, thread: SimThread) -> None:
        """Do nothing: an answer has no time-out. This method makes this object a labsim Waitable."""

    def send_soon(self, frame: Any) -> None:
        """Send a message to which the judge may react, and end the turn before long."""
        self.send(frame)
        self._granted = min(self._granted, self._scheduler.now() + MAX_AHEAD)
        self.until = min(self.until, self._granted)

    def next_question(self) -> Any:
        while not self._questions:
            self.idle.append(self._threading.current_thread())
            self._scheduler.block(None, None)
        question = self._questions.popleft()
        self.order(question)
        return question

    def reply(self, question: Any, answer: wire.Frame) -> None:
        self.order(question)
        self.send_soon(answer)

    def retire(self) -> None:
        """Let the threads continue without the judge."""
        self.before_turn_ends()
        self._retired_at = self._scheduler.now()
        self.until = self._granted = NEVER
        for number, (thread, question) in self._waiting.items():
            self._answers[number] = _answer_of_closed_network(question)
            self._scheduler.wake(thread, False)
        self._waiting.clear()

    def end(self, *last: Any) -> NoReturn:
        sent_at = self._scheduler.now() if self._retired_at is None else self._retired_at
        self._sent += [(sent_at, frame) for frame in last]
        self._end_turn(NEVER)
        os._exit(0)

    # --- for the scheduler ---

    def wait(self, deadline: int | None) -> None:
        scheduler, arriving = self._scheduler, self._arriving
        timer = NEVER if deadline is None else deadline
        while not scheduler.ready:
            arrival = arriving[0][0] if arriving else NEVER
            if arrival <= timer and arrival <= self._granted and arriving:
                scheduler.advance(arrival)
                self._take(heappop(arriving)[2])
            elif timer <= self._granted and deadline is not None:
                break
            else:
                self._hand_over(min(arrival, timer))
        self._continue(max(scheduler.now(), 0 if scheduler.ready else timer))

    def pass_by(self) -> None:
        now = self._scheduler.now()
        if now > self._busy_since + MAX_BUSY_TIME:
            if now > self._granted:
                self._hand_over(now)
            while self._arriving and self._arriving[0][0] <= now:
                self._take(heappop(self._arriving)[2])
            self._continue(now)

    def _continue(self, since: int) -> None:
        self.until = min(self._granted, self._arriving[0][0]) if self._arriving else self._granted
        self._busy_since = since

    def _hand_over(self, next_event: int) -> None:
        self.before_turn_ends()
        self._end_turn(next_event)
        go = self._stream.receive()
        if go is None:
            os._exit(0)
        self._granted = go.until
        for time, frame in go.messages:
            heappush(self._arriving, (time, next(self._received), frame))

    def _end_turn(self, next_event: int) -> None:
        now = self._scheduler.now()
        try:
            self._stream.send(Idle(now, next_event, self._sent))
        except wire.FrameError as e:  # nothing was sent
            self._stream.send(Idle(now, NEVER, [(now, wire.Verdict("died", f"sent too much at once\n{e}"))]))
            os._exit(0)
        self._sent.clear()

    def _take(self, frame: Any) -> None:
        if isinstance(frame, (wire.Done, wire.Mistake)):
            if self._retired_at is None:  # otherwise `retire` has answered, while this frame was on its way
                self._answers[frame.id] = frame
                self._scheduler.wake(self._waiting.pop(frame.id)[0], False)
        elif isinstance(frame, wire.Where):
            threads = thread_states(self._scheduler.threads.values(), self._scheduler.current)
            self.send_soon(self.describe_threads(frame, stacks_of(threads)))
        else:
            self._questions.append(frame)
            if self.idle:
                thread = self.idle.pop()
                self._scheduler.wake(self._scheduler.threads[thread.ident or 0], False)


def _answer_of_closed_network(question: Any) -> wire.Done:
    """A Call gets no reply, and a request of the lab an empty one."""
    return wire.Done(question.id, b"" if isinstance(question, wire.LabRequest) else None)


def _files(begin: LoadSolution) -> dict[str, Any]:
    """The world's arguments that name files. They differ if a sandbox gives each process a copy of the submission."""
    solutions = begin.load.solutions()
    return {
        "fresh": [*LAB, *(folder for s in solutions for folder in (s.root, *s.folders))],
        "watch": Watched(solutions, Path(os.fsdecode(begin.test))) if begin.race_share is not None else None,
    }


class _Worlds:
    """The open world that the next server processes inherit."""

    def __init__(self, *, shares_files: bool) -> None:
        self._shares_files = shares_files  # with the student. A sandbox gives each process its own folder
        self._context = contextlib.ExitStack()
        self.hidden_files = contextlib.ExitStack()  # belongs to the fork server, because a server may be killed

    def prepare(self, begin: LoadSolution) -> None:
        """Open a world for a solution, and close the previous one."""
        gc.unfreeze()  # the last world
        self._context.close()
        self.hidden_files.close()
        if begin.load.is_repetition and self._shares_files:
            self.hidden_files.enter_context(files_protected())
        if begin.evidence:
            importlib.import_module("labrun.run.watchers.locked_calls")  # so that not each server process imports it
        self._world = World(
            begin.load.seed,
            subpackages=ATTACHED,
            keep=(*MODULES, *maker_class(begin.load).modules),
            sources=pinned_files.PINNED,
            schedule=begin.schedule,
            switch=SWITCH[begin.schedule],
            wakeups=WAKEUPS,
            share=begin.race_share or 0.0,
            describe=server_of,
            **_files(begin),
        )
        self._context.enter_context(self._world)
        end = process_time() + MAX_COMPILING
        for solution in begin.load.solutions():
            self._compile(solution, end, with_syntax=begin.evidence)
        for turn in (LoadSolution, Go):
            wire.decoder(turn)  # is cached, and the server processes inherit it
        gc.collect()

    def _compile(self, solution: Solution, end: float, *, with_syntax: bool) -> None:
        """Compile a solution's files until a CPU time. The search for locked calls also needs their syntax."""
        with warnings.catch_warnings(), importable(solution):
            warnings.simplefilter("error")  # a file with warnings is compiled by the server process, which reports them
            for file in filter(solution.contains, solution.modules()):  # a sandbox may hide the reference
                with contextlib.suppress(Exception):  # the server process reports it
                    if file.stat().st_size < MAX_FILE and process_time() < end:
                        self._world.compile(file)
                        if with_syntax:
                            read_source(str(file))

    def become_server(self, connection: socket.socket) -> NoReturn:
        """Run one server in this forked process, and exit."""
        try:
            begin = Connection(connection, LoadSolution).receive()
            if begin is not None:
                solution = begin.load.solutions()[0]
                with importable(solution):
                    self._world.begin_again(begin.load.seed, **_files(begin))
                    _run(self._world, Connection(connection, Go), begin)
        except BaseException as e:
            preparation.report(e)
            traceback.print_exc()
            os._exit(70)  # EX_SOFTWARE of <sysexits.h>
        os._exit(0)


def main(sandbox: fork_server.Forked | None = None) -> NoReturn:
    """Run the fork server of these processes."""
    worlds = _Worlds(shares_files=sandbox is None)
    fork_server.serve(worlds.prepare, worlds.become_server, sandbox, at_exit=worlds.hidden_files.close)


def _run(world: World, stream: Connection, begin: LoadSolution) -> None:
    world.scheduler.advance(begin.now)
    turns, server = world.run(_connect, world, stream, begin)
    try:
        world.run(_serve, world, turns, server, begin)
    except SimulationError as e:
        turns.before_turn_ends()
        server.end(wire.Verdict(type(e).__name__.lower(), shown(str(e), MAX_REPORT)))


def _connect(world: World, stream: Connection, begin: LoadSolution) -> tuple[Turns, SolutionServer]:
    turns = Turns(world.scheduler, world.import_module("threading"), stream, begin.now)
    see_call = _find_locked_call(begin.load.me, turns.send) if begin.evidence else None
    server = SolutionServer(world.import_module, turns, begin.load.me, (SimulationError,), see_call)
    turns.describe_threads = server.describe_threads
    return turns, server


def _serve(world: World, turns: Turns, server: SolutionServer, begin: LoadSolution) -> None:
    observe_encoding(world)
    world.scheduler.on_busy = _busy_loop_reporter(begin.load.solutions(), turns.send)
    if world.detector is not None:
        turns.before_turn_ends = _race_reporter(world.detector, turns.send)
        turns.order = _order_of_threads(world.detector)
    try:
        server.load(begin.load, functools.partial(load_solution, world))
    except SolutionError as e:
        server.end(wire.Mistake(begin.load.id, shown(str(e), 5 * MAX_TEXT)))
    turns.send_soon(wire.Done(begin.load.id, b""))
    world.scheduler.outside = turns
    server.serve()
    world.scheduler.block(None, None)


def _busy_loop_reporter(solutions: list[Solution], send: Callable[[Any], None]) -> Callable[[FrameType], None]:
    """Return a function to call with the frame of a thread that never waits. It reports the first such loop."""
    loop = None

    def report(frame: FrameType) -> None:
        nonlocal loop
        if loop is None and (loop := loop_of_thread(frame, lambda file: any(one.owns(file) for one in solutions))):
            send(wire.BusyLoop((shown(loop.file), loop.line, shown(loop.function))))

    return report


def _race_reporter(detector: Any, send: Callable[[Any], None]) -> Callable[[], None]:
    """Return a function that reports the races since its last call, because a crash ends the process without notice."""
    reported = 0

    def report() -> None:
        nonlocal reported
        for race in detector.races[reported:]:
            send(wire.RaceReport(msgspec.msgpack.encode(race)))
            reported += 1

    return report


def _order_of_threads(detector: Any) -> Callable[[Any], None]:
    """Return a function that tells the race detector that questions and answers order the steps of threads.

    In one process, the locks of the network and of the harness do so. Here, the detector sees a lock for each.
    """
    network, harness = SimpleNamespace(made=None, order=None), SimpleNamespace(made=None, order=None)

    def order(question: Any) -> None:
        lock = network if isinstance(question, (wire.Carry, wire.Handle)) else harness
        detector.acquired(lock)
        detector.released(lock)

    return order


def _find_locked_call(me: int, send: Callable[[Any], None]) -> Callable[[Any], None]:
    """Return a function to call with each request of the solution. It reports the first one with a lock held."""
    calls = LockedCalls()
    numbers = itertools.count(1)

    def see_call(request: Any) -> None:
        if calls.found is None:
            request.number = next(numbers)
            calls.examine(request, me)
            if found := calls.found:
                place = shown(found.line.file), found.line.number, shown(found.line.function)
                send(wire.LockedCall(shown(found.method), place, [shown(lock) for lock in found.held][:20]))

    return see_call
