"""End a scenario in which two servers repeat the same exchange without a pause.

A leader that answers each refusal with the same request sends thousands of RPCs a second. Simulating them until the
scenario's last check would take most of a hunt's time.

A repetition proves that the earlier answers have changed nothing. But a correct leader may repeat a request while the
follower waits for its service or for a stalled thread, so repetitions do not count during these faults.

Between groups, a server may retry at once while the other group elects a leader or learns a configuration. So a flood
counts there only if it lasts for a whole PERIOD. Queries from one thread count as repetitions even if the clerk gives
each a new sequence number.

Many threads that each pause can send as much as one that does not. The message tells the two apart.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field
from typing import Any

from labrpc import Request
from labrun.run.stalls import SimulatedStalls
from labwatch.journal import Event, Sent
lazy from labwatch.findings.busy_senders import count_piled_up

__tracebackhide__ = True

# The lab allows about ten heartbeats a second. `cfg.scenario` slows a flood down to 200 replies a second, and that must
# still reach the limit.
MAX_REPETITIONS = 500
PERIOD = 3.0  # s, after which counting begins again
MIN_PAUSE = 0.1  # s without a repetition, which end a flood between groups

Exchange = tuple[int, int, int]  # the sender, the receiver, and a hash of the messages


def first_flood(events: Iterable[Event]) -> tuple[float, float] | None:
    """Return when (s) a Raft first began to repeat a request without a pause, and when it had reached the limit."""
    times: dict[tuple[Hashable, bytes], deque[float]] = defaultdict(lambda: deque(maxlen=MAX_REPETITIONS))
    for event in events:
        if isinstance(event, Sent) and event.request.method.startswith("Raft."):  # a clerk may retry at once
            recent = times[event.request.endname, event.request.args]
            recent.append(event.time)
            if len(recent) == MAX_REPETITIONS and event.time < recent[0] + PERIOD:
                return recent[0], event.time
    return None


@dataclass
class _Burst:
    """Repetitions of an exchange without a pause. Times are in s."""

    first: float
    last: float
    threads: list[int] = field(default_factory=list)  # the thread of each


class FloodWatch:
    """Counts the exchanges between the servers of a trial in virtual time. It has no scheduling point until it fails.

    `cfg` is the trial's Config, `now` reads the world's clock, and `thread` returns the number of its running thread.
    """

    def __init__(self, cfg: Any, stalls: SimulatedStalls, now: Callable[[], float], thread: Callable[[], int]) -> None:
        self._cfg = cfg
        self._stalls = stalls
        self._now = now
        self._thread = thread
        self._exchanges: dict[Exchange, list[int]] = defaultdict(list)  # between peers: the thread of each
        self._since = now()
        self._bursts: dict[Exchange, _Burst] = {}  # between groups

    def see_reply(self, request: Request, reply: bytes, sender: int, receiver: int) -> None:
        """Count a request whose reply has arrived. A sender may repeat the others as often as it likes."""
        if self._stalls.is_stalling or self._cfg.delays.delays_a_service:
            self._exchanges.clear()
            self._bursts.clear()
            self._since = self._now()
        groups = [group.numbers for group in self._cfg._groups]
        if any(sender in group and receiver in group for group in groups):
            threads = self._flood_between_peers((sender, receiver, hash((request.args, reply))))
        elif receiver in groups[0]:
            # The controller's clerk may give each Query a new number. Several threads may ask, each with its pauses.
            threads = self._flood_between_groups((sender, receiver, hash((self._thread(), reply))))
        else:
            threads = self._flood_between_groups((sender, receiver, hash((request.args, reply))))
        if threads:
            self._fail(request.method.rpartition(".")[2], sender, receiver, threads)

    def _flood_between_peers(self, exchange: Exchange) -> list[int]:
        """Count an exchange, and return the threads of its repetitions if these have reached the limit."""
        now = self._now()
        if now > self._since + PERIOD:
            self._exchanges.clear()
            self._since = now
        threads = self._exchanges[exchange]
        threads.append(self._thread())
        return threads if len(threads) == MAX_REPETITIONS else []

    def _flood_between_groups(self, exchange: Exchange) -> list[int]:
        """Like `_flood_between_peers`, but the repetitions must also have gone on for a whole PERIOD."""
        now = self._now()
        burst = self._bursts.get(exchange)
        if burst is None or now > burst.last + MIN_PAUSE:
            burst = self._bursts[exchange] = _Burst(first=now, last=now)
        if now > burst.first + PERIOD:
            del self._bursts[exchange]
            return burst.threads if len(burst.threads) >= MAX_REPETITIONS else []
        burst.last = now
        burst.threads.append(self._thread())
        return []

    def _fail(self, method: str, sender: int, receiver: int, threads: list[int]) -> None:
        cfg = self._cfg
        if cfg._trial.failure is not None or cfg.checkFinished():
            return
        message = f"server {sender} repeats the same {method} without a pause"
        if piled_up := count_piled_up(threads):
            message = f"{piled_up} threads of server {sender} repeat the same {method}"
        facts = f"server {receiver} gave the same reply {MAX_REPETITIONS} times within {PERIOD:g} s, most recently"
        try:
            cfg.fail(message, facts, kind="flood", cause="duty", servers=[sender, receiver])
        except AssertionError as failure:  # the world's own LabFailure, which must end the test and not this thread
            cfg._trial.fail_later(failure.with_traceback(None))
