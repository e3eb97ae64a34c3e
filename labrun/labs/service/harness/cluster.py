"""The part of a service's Config that records the RPCs of clerks, ends their threads, and has a scenario's checks."""

import gc
import threading
from collections import defaultdict, deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NoReturn

from kvraft._harness.clerk_config import ClerkConfig, ClerkUser
from kvraft._harness.client import ClerkEnd
from kvraft._harness.operation import Operation
from kvraft._harness.service_group import ServiceGroup
from labrpc import Request
from labrpc.harness.instance import Instance
from labrun.harness.without_kill import threads_of
from labrun.labs.raft.harness.cluster import ScenarioCluster
from labrun.labs.raft.harness.duties import MAX_DELAY, POLL
from labrun.labs.service.harness.clerk_calls import MAX_CLERK_CALLS, ClerkCall
from labrun.labs.service.harness.trial import ServiceTrial
from labwatch.stacks.leaks import end_current_thread, threads_using

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

TRIMMING_TIME = 5.0  # s in which a group elects a leader, applies its log, and makes a snapshot
KEPT_REQUESTS = 4  # of each clerk, for the echo of a walk


@dataclass
class ClientActivity:
    """The last things that a client has done."""

    thread: threading.Thread | None = None  # of the last operation that a scenario has begun
    requests: deque[Request] = field(default_factory=lambda: deque(maxlen=KEPT_REQUESTS))  # without retries

    def note_request(self, request: Request) -> None:
        last = self.requests[-1] if self.requests else None
        is_retry = last is not None and (last.method, last.args) == (request.method, request.args)
        if not is_retry:
            self.requests.append(request)


class RecordedEnd(ClerkEnd):
    """A clerk's end that records its Calls."""

    _cfg: ServiceCluster

    def carry(self, request: Request) -> bytes | None:
        if self.client:
            self._cfg._activity[self.client].note_request(request)
        return super().carry(request)

    def carry_for(self, operation: Any, request: Request, *, echo_of: Operation | None = None) -> bytes | None:
        """Also record the Call, if it belongs to an operation."""
        cfg, calls = self._cfg, self._cfg._trial.clerk_calls
        if operation is None or len(calls) >= MAX_CLERK_CALLS:
            return super().carry_for(operation, request)
        call = ClerkCall(operation, self.clerk, self.server, request, cfg.seconds(), echo_of=echo_of)
        calls.append(call)
        answer = super().carry_for(operation, request)
        if not cfg.checkFinished():
            call.ended, call.reply = cfg.seconds(), answer
        return answer


class ServiceCluster(ClerkConfig, ScenarioCluster):
    """The Config of a service lists this class after the port's Config, so that it takes the place of ClerkConfig."""

    _callers = (
        *ScenarioCluster._callers,
        "kvraft._harness.clerk_config",
        "kvraft._harness.client",
        "kvraft._harness.service_group",
    )
    _trial: ServiceTrial

    def __init__(self, trial: ServiceTrial, n: int) -> None:
        self._activity: dict[ClerkUser[Any], ClientActivity] = defaultdict(ClientActivity)
        self._paces_only_retries = False  # for a walk, which chooses the time of each operation itself
        self._clerks: list[Any] = []
        self._threads_of_clerks: set[threading.Thread] = set()  # those that were started while a clerk was made
        super().__init__(trial, n)

    @property
    def _paces_retries(self) -> bool:
        return self._is_paced or self._paces_only_retries

    # --- the threads of clerks ---

    def _make_clerk(self, role: str, instance: Instance, *args: Any) -> Any:
        before = threading.enumerate()
        clerk = super()._make_clerk(role, instance, *args)
        self._clerks.append(clerk)
        self._threads_of_clerks.update(thread for thread in threading.enumerate() if thread not in before)
        return clerk

    def _end_current_thread(self) -> NoReturn:
        end_current_thread()  # also if the clerk catches every exception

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

    # --- checks ---

    def check_answers(self) -> None:
        """Check that the pending operations return within 20 s. A majority of each group must be up and connected."""
        while any(map(self._is_about_to_call, self._clerk_users)):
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

    def _is_about_to_call(self, client: ClerkUser[Any]) -> bool:
        """Whether a scenario has begun an operation whose thread has not reached the clerk yet."""
        thread = self._activity[client].thread
        return client.call is None and thread is not None and thread.is_alive()

    def _check_sizes(self, groups: Sequence[ServiceGroup], maxraftstate: int) -> None:
        """Fail the test if a group's saved states stay beyond their limit. Each group must be able to commit.

        A state may exceed the limit until its server has applied its log. A deposed leader even keeps its uncommitted
        entries until others replace them, so only a majority counts.
        """
        deadline = self.seconds() + TRIMMING_TIME
        for group in groups:
            if maxraftstate < 0 and group.SnapshotSize() > 0:
                message = "maxraftstate is -1, but snapshot is non-empty!"
                self.fail(message, f"in {group.name}", kind="snapshot too large", servers=group.numbers)
            while maxraftstate >= 0 and (size := state_size_of_majority(group)) > 8 * maxraftstate:
                if self.seconds() > deadline:
                    self.fail(
                        f"logs were not trimmed ({size} > 8*{maxraftstate})",
                        f"a majority of the servers {list(group.numbers)} stayed above it for {TRIMMING_TIME:g} s",
                        kind="log too large",
                        servers=group.numbers,
                    )
                self.sleep(POLL)


def state_size_of_majority(group: ServiceGroup) -> int:
    """Return the size in bytes that the saved Raft states of a majority reach."""
    return sorted(saved.RaftStateSize() for saved in group._saved if saved)[(group.n - 1) // 2]
