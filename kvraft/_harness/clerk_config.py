"""The part of a Config that makes clerks, runs their operations, and ends a test if an operation does not return."""

import gc
import inspect
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Protocol, Self

import raft.config
from kvraft._harness.clerk_calls import ClerkCall
from kvraft._harness.extras import LearnedExtras, ServedExtras
from kvraft._harness.history import Judgement, Operation, describe, judge
from kvraft._harness.linearizability import MAX_STEPS
from kvraft._harness.service_group import ServiceGroup
from labrpc import Request
from labrpc.harness.cluster import Cluster
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.observer import TrialObserver
from labrpc.harness.stacks.leaks import threads_using
from labrpc.harness.trial import Host, Makers
from labrpc.harness.without_kill import threads_of
from raft._harness.raft_group import CALLERS
from raft._harness.scenarios.duties import MAX_DELAY, POLL

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

PATIENCE = 10.0  # s for an operation that has to return
TRIMMING_TIME = 5.0  # s in which a group elects a leader, applies its log, and makes a snapshot

SLOW_ENDS = 10
"""In virtual time, clients pause so many ms for each operation on average, times the number of clients."""

KEPT_REQUESTS = 4  # of each clerk, for the echo of a walk
BURST = 2  # operations of a client between two pauses


class ClerkTrial(raft.config.Trial):
    """One run of a test with clerks.

    In virtual time, computing takes hardly any time, so clerks would do several times as many operations as in Go.
    Therefore, clients work in bursts, with common pauses (SLOW_ENDS). A clerk cannot notice a pause between two
    operations, and the operations of a burst overlap.
    """

    violation: object = None  # of a service's invariant, if it has failed the test; for the diagnosis

    def __init__(
        self,
        makers: Makers,
        seed: str,
        out: Callable[[str], None],
        observer: TrialObserver | None = None,
        virtual: bool = False,
        host: Host | None = None,
    ) -> None:
        super().__init__(makers["raft"], seed, out, observer, host)
        self.makers.update(makers)
        self._in_virtual_time = virtual
        self.slow_ends = SLOW_ENDS if virtual else 0
        self.history: list[Operation] = []
        self.clerk_calls: list[ClerkCall] = []
        self.hanging: Any = None  # the operation that has failed the test by not returning
        self.maxraftstate = -1
        self.unexpected_key: str | None = None  # whose value made Client.check fail
        self.judgement: Judgement | None = None  # of the history, once the test has checked it
        self._controls_raft = False

    @classmethod
    def of(
        cls,
        makers: Makers,
        seed: str,
        out: Callable[[str], None],
        observer: TrialObserver | None = None,
        *,
        virtual: bool = False,
        host: Host | None = None,
    ) -> Self:
        return cls(makers, seed, out, observer, virtual, host)

    def choose_raft(self, controls_raft: bool) -> None:
        """Decide whether the servers get a stand-in for their Raft. Call this before they start."""
        self._controls_raft = controls_raft
        self.uses_stand_in = controls_raft and self.admits_stand_in()
        if self.uses_stand_in:
            self.extras = ServedExtras(self.note_extra, self.served_extras)
        elif self.learns_extras:
            self.extras = LearnedExtras(self.note_extra)

    def note_hang(self, operation: OpenOperation, since: float) -> None:
        """Keep the operation that fails the test, because it has not returned since the servers had to answer (s)."""
        if self.hanging is None:
            self.hanging, self.stuck_since = operation, since

    def evidence(self) -> dict[str, Any]:
        evidence = self._history_evidence()
        if self._controls_raft:
            evidence["walk"] = True
        return evidence

    def _history_evidence(self) -> dict[str, Any]:
        return {"history": describe(self.history, self.judgement)}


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
    """A Config whose test uses clerks. A subclass calls `_prepare_clerks` before it starts servers."""

    _callers = (*Cluster._callers, *CALLERS, __name__, "kvraft._harness.client", "kvraft._harness.service_group")
    _trial: ClerkTrial

    def _prepare_clerks(self) -> None:
        self.history = self._trial.history
        self.operations = 0
        self.clients = 0  # how many work at the same time, for SLOW_ENDS
        self._next_burst = 0.0  # s since the test began
        self._paces_only_retries = False
        self._main = threading.current_thread()
        self._awaited: set[threading.Thread] = set()  # by calls of `_call_wait_for_client`
        self._clerks: list[Any] = []
        self._clerk_users: list[ClerkUser[Any]] = []
        self._threads_of_clerks: set[threading.Thread] = set()  # those that were started while a clerk was made

    def _new_client(self) -> Instance:
        return Instance(next(self._client_numbers), 1)

    def _allow(self, endname: str, yes: bool) -> None:
        """Let a clerk use one of its ends, or forbid that."""
        self._observer.allowed(endname, yes)
        self.net.Enable(endname, yes)

    def _make_clerk(self, role: str, instance: Instance, *args: Any) -> Any:
        """Call the solution's MakeClerk for a role, and return the clerk."""
        before = threading.enumerate()
        self._clerks.append(clerk := self._trial.make_instance("MakeClerk", role, instance, *args))
        self._threads_of_clerks.update(thread for thread in threading.enumerate() if thread not in before)
        return clerk

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Leave out the threads of clerks and Rafts that have no Kill. Some use a clerk or one of its attributes."""
        parts = [part for clerk in self._clerks for part in (clerk, *getattr(clerk, "__dict__", {}).values())]
        objects = [part for part in parts if gc.is_tracked(part) and not callable(part)]  # no strings or classes
        others = {*self._threads_of_clerks, *threads_using(objects), *self._left_to_harness()}
        return [thread for thread in threads if thread not in others]

    def _left_to_harness(self) -> list[threading.Thread]:
        return threads_of(self._without_kill) if self._without_kill else []

    def _release_threads(self) -> None:
        super()._release_threads()
        for stand_ins in self._trial.stand_ins.values():
            stand_ins.close()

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

    def _call_wait_for_client(self, thread: threading.Thread, client: CheckedClient) -> None:
        """Call `wait_for_client`, unless a subclass uses this name for a purpose of its own.

        Lab 3's Config is older than the name. So a subclass may have other parameters there, or call `join` from there.
        """
        if thread in self._awaited or not _accepts(self.wait_for_client, thread, client):
            ClerkConfig.wait_for_client(self, thread, client)
            return
        self._awaited.add(thread)
        try:
            self.wait_for_client(thread, client)
        finally:
            self._awaited.discard(thread)

    def wait_for(self, thread: threading.Thread, seconds: float) -> None:
        """Wait up to `seconds` until a thread has ended. Raise a background failure, and check the time limit."""
        thread.join(seconds)
        self.check()
        self._check_timeout_in_wait()

    @property
    def _is_paced(self) -> bool:
        return bool(self._trial.slow_ends and self.clients)

    def _pace_only_retries(self) -> None:
        """Slow down the retries of all clerks, for a test that chooses the time of each operation itself."""
        self._paces_only_retries = True

    def _wait_for_burst(self) -> None:
        """Join the clients that pause, or begin a pause."""
        now = self.seconds()
        if self._next_burst <= now:
            self._next_burst = now + self.rng.uniform(0, 2) * BURST * self.clients * self._trial.slow_ends / 1000
        time.sleep(self._next_burst - now)

    # --- checks ---

    def _patience(self) -> float:
        return PATIENCE

    def _must_answer_since(self) -> float | None:
        """Return since when the servers have to answer a client for which the test waits. None: they need not.

        By default this is the time of the test's last step, such as a restart.
        """
        return self._trial.events[-1].seconds

    def _describe_hang(self, operation: OpenOperation) -> str:
        """Return the facts about an operation that has not returned for PATIENCE."""
        raise NotImplementedError

    def check_answers(self) -> None:
        """Check that the pending operations return within 20 s. A majority of each group must be up and connected."""
        while any(user.is_about_to_call for user in self._clerk_users):
            self.sleep(POLL)
        operations = [(user, user.call) for user in self._clerk_users]
        began = self.seconds()
        deadline = began + MAX_DELAY
        with self._checks.begin("the clerks get their answers from the majority"):
            for user, call in operations:
                while user.call is call and call is not None:
                    if self.seconds() > deadline:
                        self._trial.note_hang(call, began)
                        facts = f"client {user.number} has reached a connected majority for {MAX_DELAY:g} s"
                        self.fail(f"{call.as_call} has not returned", facts, kind="duty", cause="duty")
                    self.sleep(POLL)

    def _check_sizes(self, groups: Sequence[ServiceGroup], maxraftstate: int) -> None:
        """Fail the test if a group's saved states stay beyond their limit. Each group must be able to commit.

        A state may exceed the limit until its server has applied its log. A deposed leader even keeps its uncommitted
        entries until others replace them, so only a majority counts.
        """
        deadline = self.seconds() + TRIMMING_TIME
        for group in groups:
            if maxraftstate < 0 and group.SnapshotSize() > 0:
                message = "maxraftstate is -1, but snapshot is non-empty!"
                self.fail(message, f"in {group._name}", kind="snapshot too large", servers=group._numbers)
            while maxraftstate >= 0 and (size := group._state_size_of_majority()) > 8 * maxraftstate:
                if self.seconds() > deadline:
                    self.fail(
                        f"logs were not trimmed ({size} > 8*{maxraftstate})",
                        f"a majority of the servers {list(group._numbers)} stayed above it for {TRIMMING_TIME:g} s",
                        kind="log too large",
                        servers=group._numbers,
                    )
                self.sleep(POLL)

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


def _accepts(function: Any, *args: Any) -> bool:
    """Return whether an object can be called with these arguments."""
    try:
        inspect.signature(function).bind(*args)
    except TypeError, ValueError:
        return False
    return True


class ClerkUser[OperationType: OpenOperation]:
    """Calls the methods of a clerk for a test, and knows which operation has not returned."""

    def __init__(self, cfg: ClerkConfig, clerk: Any, number: int) -> None:
        self.cfg = cfg
        self.clerk = clerk
        self.number = number
        self.ends: dict[int, str] = {}  # the name of the clerk's end to each server, if they are one group
        self.call: OperationType | None = None  # the operation that has not returned yet
        self.own_ends: list[Any] = []  # the ClerkEnds whose Calls are recorded
        self.last_requests: deque[Request] = deque(maxlen=KEPT_REQUESTS)  # on these ends, without retries
        self._begun = 0  # operations in other threads than the main one
        self._thread: threading.Thread | None = None  # of the last `scenario.begin`
        cfg._clerk_users.append(self)

    def adopt(self, ends: Iterable[Any]) -> None:
        """Record the Calls on these ends of the clerk from now on."""
        for end in ends:
            end.client = self
            self.own_ends.append(end)

    def note_request(self, request: Request) -> None:
        last = self.last_requests[-1] if self.last_requests else None
        if last is None or (last.method, last.args) != (request.method, request.args):
            self.last_requests.append(request)

    @property
    def is_about_to_call(self) -> bool:
        """Whether a scenario has begun an operation whose thread has not reached the clerk yet."""
        return self.call is None and self._thread is not None and self._thread.is_alive()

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
            self.cfg._call_wait_for_client(thread, self)
            self.cfg.check()
        return results[0]

    def check_progress(self) -> None:
        """Fail the test if an operation takes too long although the servers have to answer."""
        call, since = self.call, self.cfg._must_answer_since()
        if (
            call is not None
            and since is not None
            and self.cfg.seconds() - max(call.called, since) > self.cfg._patience()
        ):
            self.cfg._trial.note_hang(call, max(call.called, since))
            facts = f"client {self.number} called it at {call.called:.2f} s; {self.cfg._describe_hang(call)}"
            raise LabFailure(f"{call.as_call} has not returned", facts, cause="deadlock", kind="no return")
