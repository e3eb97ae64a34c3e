"""The part of a Config that makes clerks, runs their operations, and ends a test if an operation does not return."""

import threading
import time
from collections.abc import Callable, Iterable
from typing import Any, NoReturn, Protocol

from kvraft._harness.history import Judgement, Operation, judge
from kvraft._harness.linearizability import MAX_STEPS
from labrpc.harness.config import Cluster
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.trial import BaseTrial

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

PATIENCE = 10.0  # s for an operation that has to return

SLOW_ENDS = 10
"""In virtual time, clients pause so many ms for each operation on average, times the number of clients."""

BURST = 2  # operations of a client between two pauses


class ClerkTrial(BaseTrial):
    """One run of a test with clerks.

    In virtual time, computing takes hardly any time, so clerks would do several times as many operations as in Go.
    Therefore, clients work in bursts, with common pauses (SLOW_ENDS). A clerk cannot notice a pause between two
    operations, and the operations of a burst overlap.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.slow_ends = SLOW_ENDS if self.is_virtual else 0
        self.history: list[Operation] = []
        self.judgement: Judgement | None = None  # of the history, once the test has checked it
        self.hanging: Any = None  # the operation that has failed the test by not returning
        self.unexpected_key: str | None = None  # whose value made Client.check fail

    def note_hang(self, operation: OpenOperation, since: float) -> None:
        """Keep the operation that fails the test, because it has not returned since the servers had to answer (s)."""
        if self.hanging is None:
            self.hanging, self.stuck_since = operation, since


class OpenOperation(Protocol):
    """An operation of any kind of clerk that has not returned."""

    called: float  # s since the test began

    @property
    def as_call(self) -> str:
        """Such as "Get('a')"."""


class CheckedClient(Protocol):
    """A client, or a part of a test that uses one."""

    def check_progress(self) -> None:
        """Fail the test if the client's operation takes too long."""


class ClerkConfig(Cluster):
    """A Cluster whose test uses clerks."""

    _trial: ClerkTrial

    def __init__(self, trial: ClerkTrial, n: int) -> None:
        self.history = trial.history
        self.operations = 0
        self.clients = 0  # how many work at the same time, for SLOW_ENDS
        self._next_burst = 0.0  # s since the test began
        self._calls_of_clerks = 0  # how many Calls they have made for their operations
        self._main = threading.current_thread()
        self._clerk_users: list[ClerkUser[Any]] = []
        super().__init__(trial, n)

    def _new_client(self) -> Instance:
        return Instance(next(self._client_numbers), 1)

    def _allow(self, endname: str, yes: bool) -> None:
        """Let a clerk use one of its ends, or forbid that."""
        self._observer.allowed(endname, yes)
        self.net.Enable(endname, yes)

    def _make_clerk(self, role: str, instance: Instance, *args: Any) -> Any:
        """Call the solution's MakeClerk for a role, and return the clerk."""
        return self._trial.make_instance("MakeClerk", role, instance, *args)

    def _end_current_thread(self) -> NoReturn:
        """End a thread that would otherwise retry its Calls for ever."""
        raise SystemExit

    def _count_commands(self) -> int:
        return self.operations

    # --- the test's threads ---

    def spawn(self, name: str, function: Callable[..., None], *args: Any) -> threading.Thread:
        """Run a part of the test in its own thread. A failure there ends the whole test."""
        thread = threading.Thread(target=function, args=args, name=name, daemon=True)
        thread.start()
        return thread

    def wait_for_client(self, thread: threading.Thread, client: CheckedClient) -> None:
        """Wait until a thread that uses the client has ended. Fail the test if an operation of the client hangs."""
        with self._checks.step(f"wait for {thread.name}"):
            while thread.is_alive():
                self.wait_for(thread, 0.05)
                client.check_progress()

    def wait_for(self, thread: threading.Thread, seconds: float) -> None:
        """Wait up to `seconds` until a thread has ended. Raise a background failure, and check the time limit."""
        thread.join(seconds)
        self.check()
        self._check_timeout_in_wait()

    @property
    def _is_paced(self) -> bool:
        return bool(self._trial.slow_ends and self.clients)

    @property
    def _paces_retries(self) -> bool:
        return self._is_paced

    def _wait_for_burst(self) -> None:
        """Join the clients that pause, or begin a pause."""
        now = self.seconds()
        if self._next_burst <= now:
            self._next_burst = now + self.rng.uniform(0, 2) * BURST * self.clients * self._trial.slow_ends / 1000
        time.sleep(self._next_burst - now)

    # --- checks ---

    def _must_answer_since(self) -> float | None:
        """Return since when the servers have to answer a client for which the test waits. None: they need not.

        By default this is the time of the test's last step, such as a restart.
        """
        return self._trial.events[-1].seconds

    def _describe_hang(self, operation: OpenOperation) -> str:
        """Return the facts about an operation that has not returned for PATIENCE."""
        raise NotImplementedError

    def check_history(self) -> None:
        """Fail the test if the recorded operations are not linearizable."""
        self._check_history(MAX_STEPS, must_decide=True)

    def _check_history(self, max_steps: int, *, must_decide: bool) -> None:
        self.check()
        with self._checks.begin("check the history") as check:
            # A simulated world would end a thread that computes for seconds without a pause.
            judgement = self._trial.judgement = judge(self.history, max_steps, pause=lambda: time.sleep(0))
            if judgement.verdict == "illegal":
                facts = f"{judgement.explanation}; checked"  # `fail` adds "at ... s"
                self.fail("history is not linearizable", facts, kind="wrong result")
            if judgement.verdict == "unknown" and must_decide:
                raise LabFailure("the linearizability check did not finish", judgement.explanation, cause="unknown")
            check.result = "linearizable" if judgement.verdict == "ok" else "undecided"


class ClerkUser[OperationType: OpenOperation]:
    """Calls the methods of a clerk for a test, and knows which operation has not returned."""

    def __init__(self, cfg: ClerkConfig, clerk: Any, number: int) -> None:
        self.cfg = cfg
        self.clerk = clerk
        self.number = number
        self.ends: dict[int, str] = {}  # the name of the clerk's end to each server, if they are one group
        self.call: OperationType | None = None  # the operation that has not returned yet
        self.own_ends: list[Any] = []  # the ClerkEnds that belong to this client
        self._begun = 0  # operations in other threads than the main one
        cfg._clerk_users.append(self)

    def adopt(self, ends: Iterable[Any]) -> None:
        """Let the clerk's ends know their client, and so its current operation."""
        for end in ends:
            end.client = self
            self.own_ends.append(end)

    def _supervise(self, name: str, function: Callable[[], Any]) -> Any:
        """Call a function that uses the clerk, and return its result. `name` is for the log of checks.

        If the caller is the test's main thread, a helper thread calls the function. Meanwhile the main thread notices
        an operation that hangs, and failures in other threads.
        """
        if threading.current_thread() is not self.cfg._main:
            if self._begun % BURST == 0 and self.cfg._is_paced:
                self.cfg._wait_for_burst()
            self._begun += 1
            return function()
        results: list[Any] = []
        with self.cfg._checks.step(name):
            thread = self.cfg.spawn(f"client {self.number}", lambda: results.append(function()))
            self.cfg.wait_for_client(thread, self)
            self.cfg.check()
        return results[0]

    def check_progress(self) -> None:
        """Fail the test if an operation takes too long although the servers have to answer."""
        call, must_answer_since = self.call, self.cfg._must_answer_since()
        if call is None or must_answer_since is None:
            return
        waits_since = max(call.called, must_answer_since)
        if self.cfg.seconds() - waits_since > PATIENCE:
            self.cfg._trial.note_hang(call, waits_since)
            facts = f"client {self.number} called it at {call.called:.2f} s; {self.cfg._describe_hang(call)}"
            raise LabFailure(f"{call.as_call} has not returned", facts, cause="deadlock", kind="no return")
