"""Let a leader's snapshot reach a follower in a chosen state, as `cfg.snapshot_arrival`.

A leader sends a snapshot only if it believes that its follower is behind, and a follower that hears nothing starts an
election. So the follower is a deposed leader, which has no election timer. While it is cut off, the new leader's
requests to it are collected. The scenario then delivers them one by one. The first request gives the follower its
state, and its reply is lost. The second one has the snapshot, and the third one has old entries.

Requests are recognised by the commands in them, so any names work. Each request is delivered at most once.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple, Self

import labrpc
from labrpc.harness.config import Cluster
from labrun.labs.raft.harness.delays import Delays, Message
from labrun.labs.raft.harness.steering import HANDLING_TIME, RaftSteering

__tracebackhide__ = True

CONTENTS = ("the leader's entries", "entries of an older term", "another snapshot")
SERVICES = ("idle", "busy", "behind", "installing")

FIRST_SNAPSHOT = 2  # the index at which the follower's service makes a snapshot
SHARED = 5  # the last index that all servers commit before the follower is cut off
LATE = 8  # the last index in the late request
SNAPSHOT = 10  # the last index in the leader's snapshot
WAITING = 2  # committed entries that wait for a service that is "behind"
COMMAND_PREFIX = "entry #"
RESEND_TIME = 0.7  # s in which a leader repeats a request, if its design lets it
REPLY_TIME = 0.05  # s; without a delay, a leader may flood a follower that waits for its service


class FollowerState(NamedTuple):
    """The follower when the snapshot arrives. `Config.snapshot_arrival` describes the values."""

    has: str  # one of CONTENTS
    snapshot: int
    committed: int
    last: int
    service: str  # one of SERVICES

    @property
    def pause_index(self) -> int | None:
        """The index for `hold_service`. A snapshot takes the place of the entry after the last command."""
        last_command = SHARED if self.has == "another snapshot" else self.committed
        indices = {"idle": None, "behind": last_command - WAITING, "busy": last_command, "installing": last_command + 1}
        return indices[self.service]


@dataclass(eq=False)
class _Collected:
    """One request of the leader, which waits in the network."""

    name: str
    matches: Callable[[Message], bool]
    is_held: bool = False
    arrives: bool = False
    gate: labrpc.Gate = field(default_factory=labrpc.Gate)


class SnapshotArrival:
    """A context in which three requests wait for their delivery. It needs three new servers, and `cfg.scenario`."""

    def __init__(self, cluster: Cluster, scenario: RaftSteering, delays: Delays, state: FollowerState) -> None:
        for value, choices in ((state.has, CONTENTS), (state.service, SERVICES)):
            if value not in choices:
                raise ValueError(f"snapshot_arrival: write one of {choices}, not {value!r}")
        self.leader = self.follower = self._other = -1  # until the elections
        self.can_overtake = False  # whether the leader sends a further request while it waits for a reply
        self._cluster = cluster
        self._scenario = scenario
        self._delays = delays
        self._state = state
        self._last_index = 0  # of the leader's log
        self._collected: list[_Collected] = []
        self._earlier: _Collected | None = None
        self._snapshot: _Collected | None = None
        self._late: _Collected | None = None
        self._is_cut_off = True
        self._passes_heartbeats = False
        self._passes_refusals = False  # of requests that begin after the follower's entries
        self._has_got_a_snapshot = False

    def __enter__(self) -> Self:
        try:
            self._depose_follower()
            self._collect_late_entries()
            if self._state.has == "the leader's entries":
                self._collect_entries()
            elif self._state.has == "another snapshot":
                self._collect_other_snapshot()
            self._let_leader_make_snapshot()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self._is_cut_off = False
        for request in self._collected:
            request.gate.open()

    # --- the deliveries, in this order ---

    def deliver_earlier_request(self) -> None:
        """Deliver the leader's entries or the other snapshot, and drop the reply."""
        term = self._scenario.term
        self._scenario.wait_until("the leader has the newest term", lambda: term(self.follower) <= term(self.leader), 0)
        self._has_got_a_snapshot = self._state.has == "another snapshot"
        if self._earlier:
            self._passes_refusals = False  # the follower could now accept those requests
        self._deliver(self._earlier)

    def wait_for_service(self) -> None:
        """Wait until the follower's service is in the chosen state."""
        state = self._state
        pause_index = state.pause_index
        if pause_index is None or pause_index > state.committed:
            self._scenario.wait_until_applied([self.follower], state.committed)
        else:
            self._scenario.wait_until("the service pauses", lambda: self._delays.holds_service(self.follower))

    def deliver_snapshot(self) -> None:
        """Deliver the leader's snapshot, and reconnect the follower. Its replies are slow until `stop_holding`."""
        snapshot = self._snapshot or self._collect_snapshot(SNAPSHOT)
        self._delays.delay_replies([self.follower], [self.leader], REPLY_TIME)
        self._has_got_a_snapshot = True
        self._is_cut_off = False
        self._deliver(snapshot)

    def deliver_late_entries(self) -> None:
        """Deliver an old request with entries 6 to 8, unless the leader sends only one request at a time."""
        self._deliver(self._late)

    # --- the preparation ---

    def _depose_follower(self) -> None:
        """Let the follower lead and commit the shared entries. Then cut it off, and wait for the next leader."""
        scenario, delays, state = self._scenario, self._delays, self._state
        self.follower, *others = scenario.wait_for_leader()
        delays.snapshot_at(others, [])
        own_snapshots = {FIRST_SNAPSHOT, state.snapshot}
        if state.pause_index is not None:
            own_snapshots.add(state.pause_index)
            delays.hold_service(self.follower, state.pause_index, until=lambda: self._has_got_a_snapshot)
        delays.snapshot_at([self.follower], own_snapshots)

        self.leader = self.follower
        delays.drop_replies(others, [self.leader])  # so that the entries are committed at once
        self._start_up_to(SHARED)
        time.sleep(HANDLING_TIME)
        delays.stop_holding()
        scenario.wait_until_applied(others, SHARED)

        self._cluster._note(f"cut off {self.follower}, and collect the next leader's requests to it", "hold")
        delays.filter_by(self._may_pass)
        if state.has == "entries of an older term":
            for index in range(SHARED + 1, state.last + 1):
                scenario.start(self.follower, f"lost {index}")
        self.leader, self._other = scenario.wait_for_leader(others)

    def _collect_late_entries(self) -> None:
        """Collect the late request, and learn from it how the leader sends."""
        state = self._state
        other_snapshots = [state.snapshot] if state.has == "another snapshot" else []
        self._delays.snapshot_at([self.leader], [SNAPSHOT, *other_snapshots])
        self._commit_up_to(LATE - 1)
        late = self._expect_entries(LATE)
        self._start_up_to(LATE)
        if not self._is_sent_soon(late):
            self._passes_heartbeats = True  # this leader may repeat entries only after a refusal
            self._is_sent_soon(late)

        repetition = self._expect_entries(LATE)
        self.can_overtake = late.is_held and self._is_sent_soon(repetition)
        self._lose(repetition)
        if self.can_overtake:
            self._late = late
        else:
            self._lose(late)

    def _collect_entries(self) -> None:
        """Collect a request with the follower's last index and commit index, before the leader discards its entries."""
        state = self._state
        self._delays.hold_service(self.leader, SNAPSHOT, until=lambda: False)
        self._commit_up_to(state.committed)
        self._delays.drop_replies([self._other], [self.leader])
        self._earlier = self._expect_entries(state.last)
        self._start_up_to(state.last)
        self._wait_for(self._earlier)
        self._delays.stop_holding()
        self._delays.release([self.leader])

    def _collect_other_snapshot(self) -> None:
        index = self._state.snapshot
        if index > SNAPSHOT:
            self._let_leader_make_snapshot()
        self._start_up_to(index)
        self._scenario.wait_until_applied([self.leader], index)
        self._earlier = self._collect_snapshot(index)

    def _let_leader_make_snapshot(self) -> None:
        """Also collect the snapshot, unless the leader still waits for the earlier request."""
        self._start_up_to(SNAPSHOT)
        self._scenario.wait_until_applied([self.leader], SNAPSHOT)
        leader_waits = self._earlier is not None and not self.can_overtake
        if self._snapshot is None and not leader_waits:
            self._snapshot = self._collect_snapshot(SNAPSHOT)

    def _start_up_to(self, index: int) -> None:
        while self._last_index < index:
            self._last_index += 1
            self._scenario.start(self.leader, _command(self._last_index))

    def _commit_up_to(self, index: int) -> None:
        self._start_up_to(index)
        self._scenario.wait_until_applied([self.leader if index < SNAPSHOT else self._other], index)

    # --- the network ---

    def _expect_entries(self, last: int) -> _Collected:
        def matches(request: Message) -> bool:
            return request.has(_command(SHARED + 1)) and request.has(_command(last))

        return self._expect(f"entries {SHARED + 1} to {last}", matches)

    def _collect_snapshot(self, index: int) -> _Collected:
        snapshot = self._expect(f"its snapshot up to index {index}", _has_snapshot)
        if not self._is_sent_soon(snapshot):
            self._passes_refusals = True  # this leader may send a snapshot only after a refusal
        self._wait_for(snapshot)
        return snapshot

    def _expect(self, name: str, matches: Callable[[Message], bool]) -> _Collected:
        """Hold the leader's next request that matches."""
        request = _Collected(name, matches)
        self._collected = [*self._collected, request]  # a new list, because other threads read the old one
        return request

    def _is_sent_soon(self, request: _Collected) -> bool:
        return self._scenario.happens(lambda: request.is_held, RESEND_TIME)

    def _wait_for(self, request: _Collected) -> None:
        self._scenario.wait_until(f"the leader sends {request.name}", lambda: request.is_held)

    def _lose(self, request: _Collected) -> None:
        self._collected = [other for other in self._collected if other is not request]
        request.gate.open()

    def _deliver(self, request: _Collected | None) -> None:
        if request is not None:
            self._cluster._note(f"deliver the leader's request with {request.name}")
            request.arrives = True
            request.gate.open()
            time.sleep(HANDLING_TIME)

    def _may_pass(self, message: Message) -> bool:
        """Decide the fate of any message. For a collected request, wait for that decision."""
        if not self._is_cut_off or self.follower not in (message.sender, message.receiver):
            return True
        caller = message.receiver if message.is_reply else message.sender
        if caller != self.leader or caller == self.follower:
            return False
        if self._passes_refusals and not (message.has(_command(SHARED + 1)) or _has_snapshot(message)):
            return True
        if not (message.has(COMMAND_PREFIX) or _has_snapshot(message)):
            return self._passes_heartbeats
        if message.is_reply:
            return False
        for request in self._collected:
            if not request.is_held and request.matches(message):
                request.is_held = True
                self._delays.report_held(message)
                return request.gate.wait(labrpc.LONG_DELAY_MS) and request.arrives
        return False


def _command(index: int) -> str:
    return f"{COMMAND_PREFIX}{index:02}"


def _has_snapshot(request: Message) -> bool:
    """Whether a request has a snapshot, given that the leader has discarded the first entry. It may be compressed."""
    return request.has(_command(1)) or "snapshot" in request.method.lower()
