"""The state that the harness shares with the code that runs a test: the solution, log, figures and failure."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import labrpc
from labrpc.harness.failures import LabFailure
from labrpc.harness.observer import Observer
from labrpc.harness.steps import Step
from labrpc.harness.thread_report import describe_thread, list_threads
from labrpc.harness.threads import SelfDeadlock, Stacks, ThreadFacts

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


@dataclass
class Figures:
    """The five figures of the result line. All but `servers` count from `begin`."""

    seconds: float
    servers: int
    rpcs: int
    bytes: int
    commands: int

    def __str__(self) -> str:
        return f"{self.seconds:4.1f}  {self.servers} {self.rpcs:4d} {self.bytes:7d} {self.commands:4d}"


class Host(Protocol):
    """The place where the servers of a trial run."""

    def prepare(self, n: int) -> None:
        """Prepare for n servers. The test's time begins afterwards."""

    def service(self, rf: Any) -> Any:
        """Return the RPC handlers of a Raft that Make returned, as a labrpc.Service or a proxy of one."""

    def crash(self, rf: Any) -> bool:
        """Stop a Raft without calling Kill, if this is possible. Return False if Kill must be called."""

    def places(self, threads: Collection[threading.Thread]) -> list[str]:
        """Describe where the solution's threads are, for the log of a failure. `threads` run in this process."""

    def close(self) -> None:
        """End what Make has started. Clean-up calls this after the Kills and the end of the network."""


class BaseTrial:
    """The state of one run of one lab test. raft.config.Trial adds `make_config`.

    make       the solution's Make
    seed       a string on which all random choices of the harness depend
    out        called with each line that the lab prints, without its newline
    observer   informed of all events of the trial, if given
    host       runs the servers. By default the trial itself does, in this process; labrun.isolated gives each server
               its own process
    """

    def __init__(
        self,
        make: Callable[..., Any],
        seed: str,
        out: Callable[[str], None],
        observer: Observer | None = None,
        host: Host | None = None,
    ) -> None:
        self.make = make
        self.seed = seed
        self.out = out
        self.observer = observer
        self._host = host
        self.figures: Figures | None = None  # set by `end`, or by clean-up if the test did not reach `end`
        self.events: list[Step] = []  # the log: each method that the test called, with its time
        self.leaked: list[threading.Thread] = []  # threads that could not be ended
        self.threads: Sequence[ThreadFacts] = ()  # the solution's threads at the time when the test failed
        self.self_deadlocks: list[SelfDeadlock] = []  # in the solution, at the time when the test failed
        self.failure: LabFailure | None = None  # the first failure that was found in the background
        self.failed = threading.Event()
        self.wrap_raft: Callable[[Any], Any] = lambda rf: rf  # applied to each Raft that the test may call
        self.abandoned: threading.Thread | None = None  # the test's thread, if another one cleans up in its place
        self.clean_up: Callable[[BaseException], None] = lambda e: None  # does what the exception would do there

    @property
    def host(self) -> Host:
        return self._host or self

    def fail_later(self, failure: LabFailure) -> None:
        """Keep a failure that was found in another thread. The next method of Config raises the first such failure."""
        self.failure = self.failure or failure
        self.failed.set()

    def log_end(self, seconds: float, error: str, places: list[str]) -> list[str]:
        """Log that an exception of the class `error` ends the test, and where the threads are. Return the same text."""
        end, threads = f"the test ends here: {error}", list_threads(places)
        self.events += [Step(seconds, end, "end"), *(Step(seconds, line, "thread") for line in threads)]
        return [f"{end}; its threads are", *threads]

    def network(self, rng: random.Random) -> labrpc.Network:
        """Return the network for the servers."""
        return labrpc.MakeNetwork(rng, self.observer)

    def evidence(self) -> dict[str, Any]:
        """Return additional fields for the header of the trial's journal."""
        return {}

    # --- as the Host of servers in this process ---

    def prepare(self, n: int) -> None:
        pass

    def service(self, rf: Any) -> labrpc.Service:
        return labrpc.MakeService(rf)

    def crash(self, rf: Any) -> bool:
        return False

    def places(self, threads: Collection[threading.Thread]) -> list[str]:
        stacks = Stacks(threads)
        self.threads, self.self_deadlocks = stacks.busy(), list(stacks.self_deadlocks())
        return [describe_thread(thread) for thread in self.threads]

    def close(self) -> None:
        pass
