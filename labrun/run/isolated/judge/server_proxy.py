"""The judge's proxy for a server process. It passes on questions of the harness and the network, and takes messages.

The scheduler calls `ServerProxy.take` between two threads, so this method must not wait. It leaves each Call to a
thread of the judge's world (labrun.run.isolated.judge.thread_pool), which waits in the network.
"""

import functools
import itertools
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import labgob
import labrun.run.isolated.protocol.attributes  # noqa: F401 - registers the class of copies with labgob
from labrpc.harness.failures import LabFailure
from labrpc.harness.wording import MAX_TEXT
from labrun.record import CAUSES
from labrun.run.isolated.judge.attribute_reads import AttributeReads
from labrun.run.isolated.judge.clock import JudgeClock
from labrun.run.isolated.judge.reports import ProcessDied, RemoteTraceback, Reports
from labrun.run.isolated.judge.thread_pool import ThreadPool
from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.protocol.frames import FrameError, sanitized
from labrun.run.isolated.protocol.message_schema import stand_in
from labrun.solution.locate import SolutionError
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.simulated_thread import SimThread
from labwatch.stacks.thread_report import ThreadSummary
from labwatch.wording import shown

__tracebackhide__ = True

# The harness waits so long for the solution's answer. The judge's world measures this time, so it may be virtual.
MAX_ANSWER_TIME = 10  # s; a guess

# A process must not fill the judge's memory or output. All of these values are guesses.
# Beyond the limits for one server, the judge drops the rest:
MAX_REPORTS = 100  # exceptions, warnings and leaks
MAX_CLASSES = 100  # declared message classes
# Beyond the limits for all servers together, the trial fails (`Quota`):
MAX_CALLS = 10_000  # Calls and messages that are under way at once
MAX_BYTES = 256 << 20  # the size of their requests and replies

UNDECLARED = stand_in(wire.Declare(("", "a class that was not declared"), []))


@dataclass(slots=True)
class _Transit:
    """A Call that the network carries."""

    caller: int
    call: wire.Carry
    size: int  # bytes of its request, and later also of its reply


class Quota:
    """Counts the data that is under way in one trial. `enter` and `grow` raise FrameError if there is too much."""

    def __init__(self) -> None:
        self._calls = 0
        self._bytes = 0

    def enter(self, size: int) -> None:
        """A Call or a request of the lab begins."""
        self._calls += 1
        self.grow(size)
        if self._calls > MAX_CALLS:
            raise FrameError(f"too much at once: more than {MAX_CALLS:,} Calls and messages are under way")

    def grow(self, size: int) -> None:
        """A Call has got its reply, which the network may hold back."""
        self._bytes += size
        if self._bytes > MAX_BYTES:
            raise FrameError(
                f"too much at once: {self._bytes:,} bytes are under way; the limit is {MAX_BYTES >> 20} MB"
            )

    def leave(self, size: int) -> None:
        """A Call or a request of the lab has ended."""
        self._calls -= 1
        self._bytes -= size


@dataclass
class Shared:
    """The parts of a judge that all servers of its trial use."""

    clock: JudgeClock
    workers: ThreadPool
    reports: Reports
    reads: AttributeReads
    labrpc: Any  # the module, as the judge's world has it
    crashed: type[BaseException]  # labwatch.stacks.leaks.Crashed, as the judge's world has it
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
        """Wait for the answer: at most MAX_ANSWER_TIME s, unless `patient`."""
        if not self.arrived:
            self._thread = scheduler.current
            scheduler.block(None, None if patient else MAX_ANSWER_TIME * SECOND)
            self._thread = None


class ServerProxy:
    """One server or client, in a process of its own. A lab's judge may use a subclass."""

    def __init__(self, shared: Shared, load: wire.Load) -> None:
        self.me = load.me
        self.name = shared.reports.name_of(load.me)
        self.made = False
        self.killed = False  # Kill has returned, so the process may end
        self.failure: LabFailure | None = None  # why its process was ended
        self.peers: list[Any] = []  # its ends: those that it was made with, then those that the test has passed to it
        self.group_size = 0  # the number of ends that it was made with
        self.methods = load.methods
        self.declared: dict[wire.Class, type] = {}  # stand-ins for the classes of its messages
        self._shared = shared
        self._functions = {entry.role: entry.name for source in load.sources for entry in source.piece.entry_points}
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

    def make(self, role: str, peers: Sequence[Any], me: int | None, persister: Any, *args: Any) -> list[RemoteObject]:
        """Call the solution's function for a role (see wire.Create), and return what it has made. Raises LabFailure."""
        self.peers, self._persister = list(peers), persister
        self.group_size = len(peers)
        self.wait_until_loaded()
        function, state, snapshot = self._functions[role], persister.ReadRaftState(), persister.ReadSnapshot()
        question = wire.Create(next(self._ids), role, len(peers), me, state, snapshot, self._box(function, args))
        answer = self._wait(function, self._ask(question, wire.Done, wire.Raised))
        decode = functools.partial(wire.decode, wire.decoder(list[wire.Made]))
        made: list[wire.Made] = self._value(function, answer, decode)
        self.made = True
        made = [sanitized(part, self._private_folder) for part in made]
        return [RemoteObject(self, number, part, role, self._shared.reads) for number, part in enumerate(made)]

    def kill(self) -> None:
        """Call Kill. A failure is kept (Reports.fail), not raised."""
        if self._silent:
            self.end()  # it would not answer this either
            return
        try:
            self.call("Kill", (), {})
        except LabFailure as e:
            self._shared.reports.fail(e)

    def call(self, method: str, args: Sequence[Any], keywords: Mapping[str, Any], part: int = 0) -> Any:
        """Call a method of one of the process's objects, and return a copy of its result.

        Raises LabFailure. If the call may block, a failure is kept instead, and the calling thread ends.
        """
        boxes = self._box(method, tuple(args)), self._box(method, keywords) if keywords else b""
        answer = self._ask(wire.Ask(next(self._ids), method, boxes[0], part, boxes[1]), wire.Done, wire.Raised)
        if method == "Kill":
            self._kill = answer
        if not self._may_block(method):
            return self._result(method, answer)
        answer.wait(self._scheduler, patient=True)
        try:
            result = self._result(method, answer)
        except LabFailure as e:
            self._shared.reports.fail(e)
            raise self._shared.crashed from None
        if self._shared.closed:
            raise self._shared.crashed  # the test is over
        return result

    def _result(self, method: str, answer: _Answer) -> Any:
        frame = self._wait(method, answer)
        return self._answer_of_crashed(method) if frame is None else self._value(method, frame, wire.unbox)

    def _box(self, method: str, arguments: object) -> bytes:
        """Encode arguments for the process, which may use the ends among them from now on. Raises TypeError."""

        def hand_over(end: Any) -> wire.End:
            self.peers.append(end)
            return wire.End(len(self.peers) - 1)

        try:
            return wire.box_exactly(wire.replace_each(self._shared.labrpc.ClientEnd, arguments, hand_over))
        except labgob.LabgobError as e:
            raise TypeError(f"with --isolate, {method} can get only plain values and client ends: {e}") from None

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
                return self.method(name, part)
        return self._value(f"reading {name}", answer.frame, wire.unbox, wire.MAX_ATTRIBUTE)

    def method(self, name: str, part: int) -> Callable[..., Any]:
        """Return a function that calls a method of one of the process's objects."""
        return self.kill if name == "Kill" else lambda *args, **keywords: self.call(name, args, keywords, part)

    def describe_threads(self, unanswered: int = -1) -> wire.Threads | None:
        """Ask where the server's threads are. The judge remembers threads that wait for a lock which they hold."""
        answer = self._ask(wire.Where(next(self._ids), unanswered), wire.Threads)
        answer.wait(self._scheduler)
        threads: wire.Threads | None = answer.frame
        if threads is not None:
            self._shared.reports.self_deadlocks += threads.own_locks
        return threads

    def threads(self) -> list[ThreadSummary]:
        """Ask for the threads of the process. Each one's name begins with that of the process."""
        found = self.describe_threads()
        number = self.me if self.me >= 0 else None
        places = found.places if found else []
        return [
            ThreadSummary(self._name_of_thread(name), number, place, uses_lock) for name, place, uses_lock in places
        ]

    def _name_of_thread(self, name: str) -> str:
        if name == self._shared.labrpc.IDLE_NAME:  # the test has called the solution in it
            return self.name
        return name if name.startswith(f"{self.name} ") else f"{self.name}: {name}"

    def _ask(self, question: wire.Create | wire.Ask | wire.Read | wire.Handle | wire.Where, *expected: type) -> _Answer:
        answer = _Answer(question.id, *expected)
        if self._connection.over:
            answer.arrived = True
        else:
            self._asked[question.id] = answer
            self._connection.send(question)
        return answer

    def _wait(self, what: str, answer: _Answer) -> Any:
        """The answer; None if the server has crashed. Raises LabFailure if there is none within MAX_ANSWER_TIME."""
        answer.wait(self._scheduler)
        if not answer.arrived:
            self._silent = True
            if (earlier := self._shared.reports.first_failure) and answer is not self._kill:
                raise earlier  # it may be the reason
            threads = self.describe_threads(answer.question)
            about = threads.text if threads else ""
            if not about.startswith(self.name):
                about = f"{self.name}: {about}".removesuffix(": ")
            raise LabFailure(
                f"{what} has not returned for {MAX_ANSWER_TIME} s", about, cause="deadlock", kind="no return"
            )
        if answer.frame is None and self.failure is not None:
            raise self.failure
        return answer.frame

    def _value(self, method: str, answer: Any, decode: Callable[[bytes], Any], limit: int = wire.MAX_VALUE) -> Any:
        """The value of a method's answer. Raises LabFailure if there is none."""
        if isinstance(answer, wire.Raised):
            message = f"{method} of {self.name} raised {answer.what}"
            raise LabFailure(message, answer.where, cause="died") from RemoteTraceback(answer.traceback, answer.where)
        value = answer.value if isinstance(answer, wire.Done) else None
        if value is None or len(value) > limit:
            raise self.refuse("sent an answer without a value, or with one that is too long")
        try:
            return decode(value)
        except FrameError as e:
            raise self.refuse(f"sent {e}") from None

    # --- what a lab's subclass may change ---

    def _may_block(self, method: str) -> bool:
        """Whether the current thread's call may take longer than MAX_ANSWER_TIME, as labrpc.harness.config allows."""
        return method != "Kill" and self._scheduler.current is not self._scheduler.main

    def _answer_of_crashed(self, method: str) -> Any:
        """Return the result of a call into a process that the judge has ended, or end the calling thread."""
        if method == "Kill":
            return None
        if self._may_block(method):
            raise self._shared.crashed
        raise RuntimeError(f"{method} of {self.name} cannot be called, because the test has crashed this instance")

    def _heard_from(self, other: int) -> None:
        """A request or a reply of the server or client with this number has arrived."""

    def _take_lab_request(self, request: wire.LabRequest) -> None:
        """Let a worker answer a request. This method must not wait. Raises FrameError."""
        raise FrameError("a LabRequest, which no process of its kind may send")

    def _take_lab_event(self, frame: wire.LabEvent) -> None:
        """Take note of an event. This method must not wait. Raises FrameError."""
        raise FrameError("a LabEvent, which no process of its kind may send")

    # --- what the network asks ---

    def handle(self, request: Any) -> bytes | None:
        """Run a request's handler. Return the encoded reply, or None if the handler failed or the process ended."""
        shared = self._shared
        transit = shared.transits.get(request)
        if transit is None:  # the network has lost the Call before this thread could run
            return None
        call = transit.call
        self._heard_from(transit.caller)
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

    def _carry(self, call: wire.Carry) -> None:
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
                self._heard_from(end._servername)
            self._connection.send(wire.Done(call.id, reply))
        finally:
            shared.quota.leave(shared.transits.pop(request).size)

    # --- how its process ends ---

    def exited(self, how: str) -> None:
        """The process has ended by itself."""
        self._fail(ProcessDied(f"{self.name}: {how}", cause="exit"))

    def refuse(self, why: str) -> ProcessDied:
        """End the process because of what it did. Returns the failure."""
        failure = ProcessDied(f"{self.name} {why}; its process was ended")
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
            case wire.Carry():
                if frame.end >= len(self.peers):
                    raise FrameError(f"a Call to server {frame.end} of {len(self.peers)}")
                shared.quota.enter(len(frame.request))
                shared.workers.run(functools.partial(self._carry, frame))
            case wire.Save():
                self._save(frame)
            case wire.Declare():
                if len(self.declared) < MAX_CLASSES:
                    self.declared[frame.about] = stand_in(frame)
            case wire.LabRequest():
                self._take_lab_request(frame)
            case wire.LabEvent():
                self._take_lab_event(frame)
            case wire.Printed():
                self._lines += 1
                if self._lines <= wire.MAX_LINES:
                    shared.reports.print(self.me, frame.line)
            case wire.LockedCall():
                shared.reports.add_locked_call(self.me, frame)
            case wire.BusyLoop():
                shared.reports.add_busy_loop(frame)
            case wire.RaceReport():
                shared.reports.add_race(frame, self._private_folder)
            case wire.Verdict():
                first_line, _, rest = frame.text.partition("\n")
                cause = frame.cause if frame.cause in CAUSES else "died"
                if cause == "load":  # a process must not get its trial repeated
                    cause = "died"
                self._fail(LabFailure(f"{self.name}: {first_line}", rest.strip(), cause=cause))
            case wire.Died() | wire.Complaint():
                self._reports += 1
                if self._reports <= MAX_REPORTS:
                    report: Any = shared.reports.thread_died if isinstance(frame, wire.Died) else shared.reports.warn
                    shared.workers.run(functools.partial(report, self.me, frame))

    def _save(self, frame: wire.Save) -> None:
        """Save without the persister's lock: no thread runs meanwhile, so none can see half of it."""
        persister = self._persister
        if persister is None:
            raise FrameError("a state to save before it was made")
        persister._raftstate = frame.state
        if frame.snapshot is not None:
            persister._snapshot = frame.snapshot
        if persister._observer is not None:
            persister._observer(persister._raftstate, persister._snapshot)


class RemoteObject:
    """The judge's stand-in for an object in a server process. Its methods run there, and its attributes are copies."""

    def __init__(self, process: ServerProxy, number: int, made: wire.Made, role: str, reads: AttributeReads) -> None:
        self._lab_process = process
        self._lab_number = number
        self._lab_made = made
        self._lab_role = role  # decides which attributes are its API
        self._lab_reads = reads

    def __repr__(self) -> str:
        return self._lab_made.shown

    def __getattr__(self, name: str) -> Any:
        self._lab_reads.note(self._lab_role, name, sys._getframe(1))
        if name in self._lab_made.methods:
            return self._lab_process.method(name, self._lab_number)
        if name in self._lab_process.methods or name.startswith("__"):
            raise AttributeError(f"{self._lab_made.service!r} object has no attribute {name!r}")
        return self._lab_process.read(name, self._lab_number)


def process_of(part: RemoteObject) -> ServerProxy:
    """Return the process of a stand-in. An attribute of this name would hide the solution's own."""
    return part._lab_process


class Handlers:
    """The RPC handlers of an object in a server process. The network uses them like a labrpc.Service."""

    def __init__(self, part: RemoteObject) -> None:
        self.name = part._lab_made.service
        self.dispatch = process_of(part).handle
