"""The judge's proxy for a server process. It passes on questions of the harness and the network, and takes messages.

The scheduler calls `Server.take` between two threads, so this method must not wait. It leaves each Call, and each
message for applyCh, to a thread of the judge's world (labrun.isolated.judge.workers), which waits in the network or at
the channel.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

import labrun.isolated.protocol.attributes  # noqa: F401 - registers the class of copies with labgob
from labrpc.harness.wording import MAX_TEXT, shown
from labrun.isolated.judge.clock import Clock
from labrun.isolated.judge.election_check import ElectionCheck
from labrun.isolated.judge.quota import Quota
from labrun.isolated.judge.reports import Died, RemoteTraceback, Reports, server_name
from labrun.isolated.judge.workers import Workers
from labrun.isolated.protocol import frames as wire
from labrun.isolated.protocol.frames import FrameError, sanitized
from labrun.isolated.protocol.message_schema import stand_in
from labrun.record import CAUSES
from labrun.solution.locate import SolutionError
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.simulated_thread import SimThread
from raft.config import LabFailure

__tracebackhide__ = True

PATIENCE = 10  # s on the world's clock for an answer to the harness
MAX_REPORTS = 100  # exceptions, warnings and leaks of a server that are shown
MAX_LINES = 10_000  # that a server may print
MAX_CLASSES = 100  # message classes of a server whose fields the judge keeps

UNDECLARED = stand_in(wire.Declare(("", "a class that was not declared"), []))
ANSWERS_OF_CRASHED: dict[str, Any] = {"GetState": (0, False), "Start": (-1, 0, False), "CondInstallSnapshot": False}


@dataclass(slots=True)
class _Transit:
    """A Call that the network carries."""

    caller: int
    call: wire.Call
    size: int  # bytes of its request, and later also of its reply


@dataclass
class Shared:
    """The parts of a judge that all servers of its trial use."""

    clock: Clock
    workers: Workers
    reports: Reports
    election: ElectionCheck
    labrpc: Any  # the module, as the judge's world has it
    api: Any  # raft.api, in the same way
    quota: Quota = field(default_factory=Quota)
    transits: dict[Any, _Transit] = field(default_factory=dict)  # by labrpc.Request
    closed: bool = False  # whether the trial is over


class _Answer:
    """The answer that a thread of the harness waits for."""

    def __init__(self, question: int, *expected: type) -> None:
        self.question = question  # its id
        self.expected = expected
        self.arrived = False
        self.frame: Any = None
        self._thread: SimThread | None = None

    def arrive(self, frame: Any, scheduler: Scheduler) -> None:
        self.frame = frame
        self.arrived = True
        if self._thread is not None:
            scheduler.wake(self._thread, False)

    def wait(self, scheduler: Scheduler, *, patient: bool = False) -> None:
        """Wait for the answer: at most PATIENCE s, unless `patient`."""
        if not self.arrived:
            self._thread = scheduler.current
            scheduler.block(None, None if patient else PATIENCE * SECOND)
            self._thread = None


class Server:
    """One server, in a process of its own."""

    def __init__(self, shared: Shared, load: wire.Load) -> None:
        self.me = load.me
        self.name = server_name(load.me)
        self.made = False
        self.killed = False  # Kill has returned, so the process may end
        self.failure: LabFailure | None = None  # why its process was ended
        self.observe: Callable[[wire.ServiceEvent], None] | None = None  # only in lab 3
        self.peers: Sequence[Any] = ()
        self.apply_channel: Any = None
        self.declared: dict[wire.Class, type] = {}  # stand-ins for the classes of its messages
        self._shared = shared
        self._scheduler = shared.clock.scheduler
        self._persister: Any = None
        self._ids = itertools.count(1)
        self._loading = _Answer(load.id, wire.Done, wire.Mistake)
        self._asked: dict[int, _Answer] = {load.id: self._loading}  # questions without an answer, by id
        self._kill: _Answer | None = None
        self._silent = False  # it has not answered something in time
        self._reports = 0
        self._lines = 0
        self._connection = shared.clock.start(load, self)
        shared.clock.connections.append(self._connection)
        self._private_folder = self._connection.process.private_folder

    # --- what the harness asks ---

    def wait_until_loaded(self) -> None:
        """Raises SolutionError."""
        loaded = self._wait("loading the solution", self._loading)
        if isinstance(loaded, wire.Mistake):
            raise SolutionError(loaded.text)

    def make(self, peers: Sequence[Any], persister: Any, apply_channel: Any, maxraftstate: int = -1) -> list[Part]:
        self.peers, self._persister, self.apply_channel = peers, persister, apply_channel
        self.wait_until_loaded()
        state, snapshot = persister.ReadRaftState(), persister.ReadSnapshot()
        question = wire.Make(next(self._ids), len(peers), state, snapshot, maxraftstate)
        answer = self._wait("Make", self._ask(question, wire.Done, wire.Raised))
        decode = functools.partial(wire.decode, wire.decoder(list[wire.Made]))
        made: list[wire.Made] = self._value("Make", answer, decode)
        self.made = True
        return [Part(self, number, sanitized(part, self._private_folder)) for number, part in enumerate(made)]

    def kill(self) -> None:
        """Call Kill. A failure is kept (Reports.fail), not raised."""
        if self._silent:
            self.end()  # it would not answer this either
            return
        try:
            self.call("Kill")
        except LabFailure as e:
            self._shared.reports.fail(e)

    def call(self, method: str, *args: Any, part: int = 0, patient: bool = False) -> Any:
        """Call a method of one of the server's objects. Raises LabFailure, but with `patient` not for a late answer."""
        asked = self._shared.election.now()
        question = wire.Ask(next(self._ids), method, wire.box(args, wire.MAX_FRAME), part)
        asked_for = self._ask(question, wire.Done, wire.Raised)
        if method == "Kill":
            self._kill = asked_for
        if patient:
            asked_for.wait(self._scheduler, patient=True)
        answer = self._wait(method, asked_for)
        if answer is None:
            return ANSWERS_OF_CRASHED.get(method)
        value = self._value(method, answer, wire.unbox)
        if method == "GetState":
            self._shared.election.said(self.me, value, len(self.peers), asked)
        return value

    def read(self, name: str, part: int) -> Any:
        """Return a copy of an attribute of one of the server's objects, or a function that calls its method.

        Raises AttributeError and LabFailure.
        """
        if self._shared.closed:  # pytest may still look at the proxies, and must not get the trial's failure again
            raise AttributeError(f"{name} cannot be read, because the trial is over")
        answer = self._ask(wire.Read(next(self._ids), name, part), wire.Done, wire.Mistake, wire.Raised)
        match self._wait(f"reading {name}", answer):
            case None:
                raise AttributeError(f"{name} cannot be read, because the process of {self.name} has ended")
            case wire.Mistake(text=text):
                raise AttributeError(text)
            case wire.Done(value=None):
                return functools.partial(self.call, name, part=part)
        return self._value(f"reading {name}", answer.frame, wire.unbox, wire.MAX_ATTRIBUTE)

    def describe_threads(self, unanswered: int = -1) -> wire.Threads | None:
        """Ask where the server's threads are. The judge remembers threads that wait for a lock which they hold."""
        answer = self._ask(wire.Where(next(self._ids), unanswered), wire.Threads)
        answer.wait(self._scheduler)
        threads: wire.Threads | None = answer.frame
        if threads is not None:
            self._shared.reports.self_deadlocks += threads.own_locks
        return threads

    def _ask(self, question: wire.Make | wire.Ask | wire.Read | wire.Handle | wire.Where, *expected: type) -> _Answer:
        answer = _Answer(question.id, *expected)
        if self._connection.over:
            answer.arrived = True
        else:
            self._asked[question.id] = answer
            self._connection.send(question)
        return answer

    def _wait(self, what: str, answer: _Answer) -> Any:
        """The answer; None if the server has crashed. Raises LabFailure if there is none within PATIENCE."""
        answer.wait(self._scheduler)
        if not answer.arrived:
            self._silent = True
            threads = self.describe_threads(answer.question)
            about = threads.text if threads else ""
            if not about.startswith(self.name):
                about = f"{self.name}: {about}".removesuffix(": ")
            raise LabFailure(f"{what} has not returned for {PATIENCE} s", about, cause="deadlock", kind="no return")
        if answer.frame is None and self.failure is not None:
            raise self.failure
        return answer.frame

    def _value(self, method: str, answer: Any, decode: Callable[[bytes], Any], limit: int = wire.MAX_VALUE) -> Any:
        """The value of a method's answer. Raises LabFailure if there is none."""
        if isinstance(answer, wire.Raised):
            message = f"{method} of {self.name} raised {answer.what}"
            raise LabFailure(message, answer.where, cause="died") from RemoteTraceback(answer.traceback)
        value = answer.value if isinstance(answer, wire.Done) else None
        if value is None or len(value) > limit:
            raise self.refuse("sent an answer without a value, or with one that is too long")
        try:
            return decode(value)
        except FrameError as e:
            raise self.refuse(f"sent {e}") from None

    # --- what the network asks ---

    def handle(self, request: Any) -> bytes | None:
        """Run a request's handler. Return the encoded reply, or None if the handler failed or the process ended."""
        shared = self._shared
        transit = shared.transits.get(request)
        if transit is None:  # the network has lost the Call before this thread could run
            return None
        call = transit.call
        shared.election.reached(self.me, transit.caller)
        question = wire.Handle(next(self._ids), call.svc_meth, call.args_type, call.request, call.reply_type)
        answer = self._ask(question, wire.Done, wire.Mistake)
        answer.wait(self._scheduler, patient=True)
        if isinstance(answer.frame, wire.Mistake):
            raise shared.labrpc.LabrpcError(answer.frame.text)
        reply: bytes | None = answer.frame and answer.frame.value
        if reply is not None and request in shared.transits:
            transit.size += len(reply)
            try:
                shared.quota.grow(len(reply))
            except FrameError as e:
                self.refuse(f"sent {e}")
                return None
        return reply

    # --- jobs for the workers ---

    def _carry(self, call: wire.Call) -> None:
        """Carry a Call of this server, and send the answer."""
        shared = self._shared
        if self.failure is not None or shared.closed:
            return
        end = self.peers[call.end]
        args_type, reply_type = (self.declared.get(name, UNDECLARED) for name in (call.args_type, call.reply_type))
        request = shared.labrpc.Request(end.endname, call.svc_meth, args_type, call.request, reply_type)
        shared.transits[request] = _Transit(self.me, call, len(call.request))
        try:
            reply: bytes | None = end.carry(request)
        except shared.labrpc.LabrpcError as mistake:
            self._connection.send(wire.Mistake(call.id, shown(str(mistake), 5 * MAX_TEXT)))
        else:
            if reply is not None:
                shared.election.reached(self.me, call.end)
            self._connection.send(wire.Done(call.id, reply))
        finally:
            shared.quota.leave(shared.transits.pop(request).size)

    def _deliver(self, put: wire.Put, message: Any) -> None:
        """Put a message on applyCh, and tell the process when the service has taken it."""
        if self._shared.closed:
            return
        taken: bytes | None = b""
        try:
            self.apply_channel.put(message, timeout=put.timeout)
        except Exception as e:  # the world's own queue.Full
            if type(e).__name__ != "Full":
                raise
            taken = None
        self._shared.quota.leave(0)
        self._connection.send(wire.Done(put.id, taken))

    # --- how its process ends ---

    def exited(self, how: str) -> None:
        """The process has ended by itself."""
        self._fail(Died(f"{self.name}: {how}", cause="exit"))

    def refuse(self, why: str) -> Died:
        """End the process because of what it did. Returns the failure."""
        failure = Died(f"{self.name} {why}; its process was ended")
        self._fail(failure)
        return failure

    def _fail(self, failure: LabFailure) -> None:
        """End the process, and let the trial fail, unless Kill has returned."""
        self.end()
        if not self.killed:
            self.failure = failure
            self._shared.workers.run(lambda: self._shared.reports.fail(failure))

    def end(self) -> None:
        """End the process at once. Its open questions get no answer, so the Calls that it handles are lost."""
        self._connection.end()
        asked, self._asked = self._asked, {}
        for answer in asked.values():
            answer.arrive(None, self._scheduler)

    # --- what the process says; called by the scheduler, between two threads ---

    def take(self, frame: Any) -> None:
        """Raises FrameError if the message makes no sense."""
        shared = self._shared
        if isinstance(frame, wire.Report):
            frame = sanitized(frame, self._private_folder)
        match frame:
            case wire.Done() | wire.Mistake() | wire.Raised() | wire.Threads():
                answer = self._asked.get(frame.id)
                if answer is None or not isinstance(frame, answer.expected):
                    raise FrameError(f"a {type(frame).__name__} that answers nothing")
                del self._asked[frame.id]
                self.killed |= answer is self._kill
                answer.arrive(frame, self._scheduler)
            case wire.Call():
                if frame.end >= len(self.peers):
                    raise FrameError(f"a Call to server {frame.end} of {len(self.peers)}")
                shared.quota.enter(len(frame.request))
                shared.workers.run(functools.partial(self._carry, frame))
            case wire.Save():
                self._save(frame)
            case wire.Declare():
                if len(self.declared) < MAX_CLASSES:
                    self.declared[frame.about] = stand_in(frame)
            case wire.Put():
                if self.apply_channel is None:
                    raise FrameError("a message for applyCh before Make was called")
                shared.workers.run(functools.partial(self._deliver, frame, self._message(frame)))
            case wire.Took() | wire.Applied() | wire.MadeSnapshot():
                if self.observe is None:
                    raise FrameError(f"a {type(frame).__name__}, which only a server of lab 3 may send")
                self.observe(frame)
            case wire.Printed():
                self._lines += 1
                if self._lines <= MAX_LINES:
                    line = frame.line if self._lines < MAX_LINES else "(the rest of its output is left out)"
                    shared.reports.print(self.me, line)
            case wire.LockedCall():
                shared.reports.add_locked_call(self.me, frame)
            case wire.BusyLoop():
                shared.reports.add_busy_loop(frame)
            case wire.RaceReport():
                shared.reports.add_race(frame, self._private_folder)
            case wire.Verdict():
                first_line, _, rest = frame.text.partition("\n")
                cause = frame.cause if frame.cause in CAUSES else "died"
                self._fail(LabFailure(f"{self.name}: {first_line}", rest.strip(), cause=cause))
            case wire.Died() | wire.Complaint():
                self._reports += 1
                if self._reports <= MAX_REPORTS:
                    report: Any = shared.reports.thread_died if isinstance(frame, wire.Died) else shared.reports.warn
                    shared.workers.run(functools.partial(report, self.me, frame))

    def _message(self, put: wire.Put) -> Any:
        quota = self._shared.quota
        quota.enter(0)
        quota.apply(len(put.command if put.odd is None else put.odd))
        if put.odd is not None:
            return wire.Foreign(shown(put.odd))
        command = wire.unbox_command(put.command)
        snapshot = put.snapshot_valid, put.snapshot, put.snapshot_term, put.snapshot_index
        return self._shared.api.ApplyMsg(put.command_valid, command, put.command_index, *snapshot)

    def _save(self, frame: wire.Save) -> None:
        """Save without the persister's lock: no thread runs meanwhile, so none can see half of it."""
        persister = self._persister
        if persister is None:
            raise FrameError("a state to save before Make was called")
        persister._raftstate = frame.state
        if frame.snapshot is not None:
            persister._snapshot = frame.snapshot
        if persister._observer is not None:
            persister._observer(persister._raftstate, persister._snapshot)


class Part:
    """The judge's proxy for an object with RPC handlers in a server process: a Raft, or in lab 3 a server."""

    rf: Part  # of a server of lab 3

    def __init__(self, server: Server, number: int, made: wire.Made) -> None:
        self.server = server
        self._number = number
        self.name = made.service
        self._repr = made.shown
        self._methods = made.methods

    def __repr__(self) -> str:
        return self._repr

    def dispatch(self, request: object) -> bytes | None:
        """Run a handler in the process. The network uses this object like a labrpc.Service."""
        return self.server.handle(request)

    def __getattr__(self, name: str) -> Any:
        if name in self._methods:
            return self.server.kill if name == "Kill" else functools.partial(self.server.call, name, part=self._number)
        if name in wire.METHODS or name.startswith("__"):
            raise AttributeError(f"{self.name!r} object has no attribute {name!r}")
        return self.server.read(name, self._number)
