"""The judge of a trial: the harness runs in a simulated world here, and each server in its own process.

Nothing of the submission is imported, executed or unpickled here. `Judge.trial` is the world's own Trial, with the
judge as the host of its servers: `create` starts a process and returns a stand-in for the server or client, and the
network hands requests to processes (labrun.run.isolated.judge.server_proxy). A lab may have a subclass (`JudgeTools`).

The world's clock is either virtual (labrun.run.isolated.judge.shared_clock) or follows real time
(labrun.run.isolated.judge.real_clock). It also connects the judge with the server processes.

- The solution's functions, Kill, and each call in the test's own thread must return within 10 s. Otherwise the test
  fails, and the failure shows what the server's threads are doing. An RPC handler may take as long as it likes.
- `crash1` ends the process at once, and with it the test's other threads that are calling the server.
- A process that ends by itself, or sends anything but valid messages, fails the test (Died).

The judge trusts no server process. It validates and shortens each message, and limits the data that it keeps for a
process (`server_proxy.Quota`).

Differences from servers in one process: a message class that a function defines anew in each call must not depend on
the function's variables. A test passes plain values and client ends, and gets copies of results and attributes
(labrun.run.isolated.protocol.attributes); an exception in a method fails the test. A result may have 64 KB, and a saved
snapshot 1 MB. Any other message may have 8 MB in real time; in virtual time, all messages of a turn may have 32 MB
(labrun.run.isolated.protocol.frames).
"""

import itertools
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, NoReturn, Protocol, runtime_checkable

import msgspec

from labrpc.harness.instance import Instance
from labrpc.harness.trial import Host
from labrun.run.isolated.judge.attribute_reads import AttributeReads
from labrun.run.isolated.judge.clock import JudgeClock
from labrun.run.isolated.judge.reports import Reports
from labrun.run.isolated.judge.server_proxy import Handlers, RemoteObject, ServerProxy, Shared, process_of
from labrun.run.isolated.judge.thread_pool import ThreadPool
from labrun.run.isolated.protocol import frames as wire
from labrun.solution.solutions import Solutions
from labsim import World
from labsim.scheduler.core import Scheduler
from labwatch.stacks.thread_report import ThreadSummary

__tracebackhide__ = True


class Judge(Host):
    """Runs the harness of one trial in `world`, which must be open.

    clock    makes the world's clock, given its scheduler
    load     what server processes are told to load (`Judge.load`)
    harness  the name of the module with the lab's Trial
    trial    the arguments seed, out and observer of the Trial
    """

    maker: ClassVar[str] = "labrun.run.isolated.server.maker:Maker"  # the class that makes the objects of a process
    methods: ClassVar[tuple[str, ...]] = ("Kill",)  # that the harness calls. A process says at once which ones it has

    def __init__(
        self, world: World, clock: Callable[[Scheduler], JudgeClock], load: wire.Load, harness: str, *trial: Any
    ) -> None:
        self.world = world
        self.clock = clock(world.scheduler)
        self._load = load
        self._ready: dict[int, ServerProxy] = {}  # processes whose server has not been made yet
        self._starts = itertools.count()

        makers = {entry.role: _runs_elsewhere for source in load.sources for entry in source.piece.entry_points}
        self.trial = world.import_module(harness).Trial(makers, *trial, virtual=self.clock.is_virtual, host=self)
        self.trial.ask_for_threads = self._threads_of_servers
        self.reports = Reports(self.trial, world.now, self.name_of)
        self.reads = AttributeReads(source.piece for source in load.sources)
        self._shared = Shared(
            self.clock,
            ThreadPool(world.scheduler),
            self.reports,
            self.reads,
            labrpc=world.import_module("labrpc"),
            crashed=world.import_module("labwatch.stacks.leaks").Crashed,
        )
        world.scheduler.outside = self.clock

    @classmethod
    def load(cls, solutions: Solutions) -> wire.Load:
        """Return the message that lets a process load the solutions for this kind of judge."""
        return wire.Load([wire.Source.of(solution) for solution in solutions], cls.maker, cls.methods)

    # --- what a lab's subclass may change ---

    @staticmethod
    def name_of(number: int) -> str:
        """Return the name of a process in messages."""
        return str(Instance(number, 1))

    def check_passed_trial(self) -> None:
        """Raise LabFailure if the test has passed only because a process has lied."""

    def _new_server(self, load: wire.Load) -> ServerProxy:
        return ServerProxy(self._shared, load)

    def _stand_in(self, role: str, process: ServerProxy, parts: list[RemoteObject]) -> Any:
        """Return what the harness gets as the result of the solution's function, given the objects of its process."""
        return parts[0] if parts else None

    # --- what the harness asks of its Host (labrpc.harness.trial) ---

    def prepare(self, n: int) -> None:
        self._ready = {i: self._start(i) for i in range(n)}
        for server in self._ready.values():
            server.wait_until_loaded()
        self.clock.begin_test()
        self.reports.begin_test()

    def create(self, role: str, number: int, ends: Sequence[Any], *args: Any) -> Any:
        process = self._ready.pop(number, None) or self._start(number)
        if number < 0:  # a client has no index, and its persister stays empty
            args = None, self.world.import_module("labrpc.harness.persister").Persister(), *args
        return self._stand_in(role, process, process.make(role, ends, *args))

    def service(self, made: RemoteObject | None) -> Handlers | None:
        return None if made is None else Handlers(made)

    def _start(self, number: int) -> ServerProxy:
        seed = f"{self.trial.seed}:student:{number}:{next(self._starts)}"
        return self._new_server(msgspec.structs.replace(self._load, me=number, seed=seed))

    def crash(self, made: RemoteObject) -> bool:
        process = process_of(made)
        process.end()
        if not self.clock.is_virtual and process.me >= 0 and process.me not in self._ready:
            # In real time, starting a process takes time: begin now, as most servers are started again.
            self._ready[process.me] = self._start(process.me)
        return True

    def _threads_of_servers(self) -> list[ThreadSummary]:
        servers = [connection.server for connection in self.clock.connections]
        return [thread for server in servers if server.made for thread in server.threads()]

    def close(self) -> None:
        """End all processes."""
        if not self._shared.closed:
            self._shared.closed = True
            for connection in self.clock.connections[:]:
                connection.server.end()
            self._shared.workers.finish()
            self.world.scheduler.outside = None  # which refers to this object


def _runs_elsewhere(*args: Any) -> NoReturn:
    """Takes the place of the solution's functions in the judge's Trial, whose harness calls `Judge.create` instead."""
    raise RuntimeError("with --isolate, only a server process can call a function of the solution")


@runtime_checkable
class JudgeTools(Protocol):
    """The tools of a lab whose isolated servers need messages of their own."""

    def judge(self) -> type[Judge]: ...
