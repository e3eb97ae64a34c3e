"""A trial that keeps the facts about the solution's threads, for the report of a failure."""

import threading
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from typing import Any, Protocol

from labrpc.harness.trial import BaseTrial, LogLine, NoteText
from labrun.harness.open_calls import OpenCalls
from labwatch.stacks.thread_report import ThreadSummary, list_threads
from labwatch.stacks.threads import Place, SelfDeadlock, Stacks, ThreadExit, ThreadFacts

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Stalls(Protocol):
    """Delays of the solution's threads, which only a simulator can cause (labrun.run.stalls)."""

    @property
    def has_stalled(self) -> bool:
        """Whether any thread has stalled in this trial."""

    note: Callable[[str], None]  # adds a line to the trial's log

    def before(self, function: str, code: str, seconds: float, *, nth: int = 1) -> None:
        """From now on, let half of the threads that reach a line without a lock wait there, for up to `seconds`."""

    def holding(self, server: int, line: str) -> AbstractContextManager[None]:
        """Return a context in which each thread of a server that reaches a line stalls there, until `stop`."""

    def watch(self) -> None:
        """Note from now on at which lines threads could stall."""

    def lines(self) -> Sequence[tuple[str, str, int]]:
        """Return these lines, each as the `function`, `code` and `nth` for `before`."""

    def stop(self) -> None:
        """Stall no further thread, and wait until the stalled ones have continued."""


class SupervisedTrial(BaseTrial):
    """The base of each lab's Trial in the plugin. It takes the arguments of BaseTrial."""

    uses_stand_in = False  # for the piece on which the solution builds (labrun.labs.service.stand_in)

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.stalls: Stalls | None = None  # only in virtual time, with all servers in this process
        self.open_calls = OpenCalls()  # of the harness and the test into the solution

        # With isolated servers: returns the summaries of their threads.
        self.ask_for_threads: Callable[[], Sequence[ThreadSummary]] | None = None

        # For the watchdog, which ends a test whose own thread hangs.
        self.overtime: Callable[[], float] = lambda: 0.0  # s by which the running test has exceeded its time limit
        self.abandoned: threading.Thread | None = None  # the test's thread, if another one cleans up in its place
        self.clean_up: Callable[[BaseException], None] = lambda e: None  # does what the exception would do there

        # For the report.
        self.leaked: list[threading.Thread] = []  # threads that could not be ended
        self.threads: Sequence[ThreadFacts] = ()  # the solution's threads at the time when the test failed
        self.thread_summaries: Sequence[ThreadSummary] = ()  # the same, also of isolated servers
        self.self_deadlocks: list[SelfDeadlock] = []  # in the solution, at the time when the test failed
        self.exits: dict[tuple[int | None, tuple[Place, ...]], ThreadExit] = {}  # the last one, by server and stack

    @property
    def has_own_clocks(self) -> bool:
        """Whether the test can set a server's clock forward, so that the rules cannot judge its timing."""
        return False

    @property
    def is_isolated(self) -> bool:
        """Whether each server has a process of its own, which ends with all its threads."""
        return self.ask_for_threads is not None

    def call_solution(
        self, name: str, function: Callable[[], Any], is_awaited: Callable[[], bool] | None = None
    ) -> Any:
        return self.open_calls.run(name, function, is_awaited)

    def evidence(self) -> dict[str, Any]:
        """Return additional fields for the header of the trial's journal."""
        return {}

    def log_end(self, seconds: float, error: str, places: list[str]) -> list[NoteText]:
        """Log that an exception of the class `error` ends the test, and where the threads are. Return the same text."""
        end, threads = f"the test ends here: {error}", list_threads(places)
        self.events += [LogLine(seconds, end, "end"), *(LogLine(seconds, line, "thread") for line in threads)]
        return [NoteText(f"{end}; its threads are", "end"), *(NoteText(line, "thread") for line in threads)]

    def places(self, threads: Collection[threading.Thread]) -> list[str]:
        """Describe where the solution's threads are, for the log of a failure. `threads` run in this process."""
        if self.ask_for_threads is None:
            return self.examine_threads(Stacks(threads))
        self.thread_summaries = self.ask_for_threads()
        return self.describe_threads(self.thread_summaries)

    def note_exit(self, exit: ThreadExit) -> None:
        """Keep a thread that sys.exit has ended. That is no failure, but it may explain one."""
        self.exits[exit.server, exit.stack] = exit

    def examine_threads(self, stacks: Stacks) -> list[str]:
        """Keep the facts about the threads of a test that fails, and describe them."""
        busy = stacks.busy()
        self.thread_summaries = [ThreadSummary.of(thread) for thread in busy]
        # If the test's own thread has hung, it was examined before it left the solution.
        idents = {thread.ident for thread in busy}
        self.threads = [*busy, *(thread for thread in self.threads if thread.ident not in idents)]
        self.self_deadlocks = list(dict.fromkeys([*self.self_deadlocks, *stacks.self_deadlocks()]))
        return self.describe_threads(self.thread_summaries)

    def describe_threads(self, threads: Sequence[ThreadSummary]) -> list[str]:
        """Describe those of `threads` that the report of a failure lists."""
        return [str(thread) for thread in threads]
