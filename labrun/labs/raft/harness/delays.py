"""Delays that a test chooses, as `cfg.delays`. Hunts use them; the lab's tests do not.

    cfg.delays.hold_requests([0], [1, 2], "InstallSnapshot")   # from server 0 to servers 1 and 2
    cfg.delays.hold_replies([1], [0])                          # from server 1 to server 0, of any method
    cfg.delays.drop_requests([0], [1], containing="x1")        # lose those with this text, such as a command
    cfg.delays.delay_replies([1], [0], 1.5)                    # each arrives after a random time of up to 1.5 s
    cfg.delays.hold_service(2, 9)                              # server 2's service stops at index 9
    cfg.delays.stop_holding()                                  # later messages overtake the held ones
    cfg.delays.release()                                       # the held messages arrive, in any order
    cfg.delays.release([0], "AppendEntries")                   # only these arrive, in their order

A method may have a condition on a field of its request: "AppendEntries with Snapshot", "AppendEntries without Entries".

If several calls of `hold_...`, `drop_...` and `delay_...` apply to a message, the last one decides.

Senders and receivers are numbers in the trial, so they may be clients, or servers of different groups.

The lab's network delays a request by at most 26 ms, but Raft must tolerate any delay (section 2 of the paper). A held
request arrives even if its sender has crashed, or if its receiver has been restarted. A message that is not released
within 7 s is lost, so a Call takes no longer than one to a disconnected server.
"""

import contextlib
import random
import threading
import time
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

import labgob
import labrpc
from labrpc.harness.links import Routes
from labrpc.harness.observer import TrialObserver

__tracebackhide__ = True

POLL = 0.01  # s between two looks at the held messages
SLOW_SERVICE = 0.05  # s for each message
LOSS_TIME = 0.025  # s until a Call with a lost message returns
ORDER_GAP = 0.001  # s between messages that arrive in their order
MAX_SERVICE_HOLD = 0.8  # s; after a second, labwatch warns of a snapshot that is not applied
MAX_CONDITION_WAIT = 7.0  # s before that. A Raft may block with its service, and the harness fails a call after 10 s


class Message(NamedTuple):
    """A request, or the reply to it."""

    is_reply: bool
    sender: int
    receiver: int
    request: labrpc.Request

    @property
    def method(self) -> str:
        """The method's name without its class."""
        return self.request.method.rpartition(".")[2]

    def has(self, text: str) -> bool:
        """Whether the request contains a text."""
        return text.encode() in self.request.args


@dataclass(frozen=True)
class _Hold:
    """The messages to hold, to drop or to delay."""

    is_reply: bool
    senders: Collection[int]
    receivers: Collection[int]
    method: str  # "" for all
    containing: str  # a text in the request
    drops: bool = False
    seconds: float = 0.0  # the longest delay; 0 for messages that wait for their release
    ends_at: float | None = None  # s on the clock; later messages pass
    releases_at: float | None = None  # s on the clock

    @property
    def is_one_way_cut(self) -> bool:
        """Whether it stops the requests of some servers, which can still answer the requests of others."""
        stops_requests = not (self.is_reply or self.seconds)
        return stops_requests and set(self.senders) != set(self.receivers)

    def applies_to(self, message: Message) -> bool:
        is_on_route = message.sender in self.senders and message.receiver in self.receivers
        if message.is_reply != self.is_reply or not is_on_route:
            return False
        if self.ends_at is not None and time.monotonic() > self.ends_at:
            return False
        return _is_of(message.request, self.method) and message.has(self.containing)


class _ServiceHold(NamedTuple):
    """The arguments of `hold_service`."""

    at_index: int
    until: Callable[[], object]


@dataclass(eq=False)
class _Held:
    """A message or a service that waits for its release."""

    sender: int
    request: labrpc.Request | None = None  # None for a service
    receiver: int | None = None
    gate: labrpc.Gate = field(default_factory=labrpc.Gate)
    arrives: bool = False


class Delays:
    """The held messages and the slow services of a cluster.

    `note` is called with a line for the trial's log, and perhaps its LogLineKind. `observer` learns of each held or
    dropped message. `seed` decides the random delays.
    """

    def __init__(
        self, net: labrpc.Network, routes: Routes, note: Callable[..., None], observer: TrialObserver, seed: str = ""
    ) -> None:
        self.has_ended_with_one_way_cut = False
        self.snapshot_intervals: dict[int, int] = {}  # by server, from `snapshot_every`
        self.snapshot_indices: dict[int, Collection[int]] = {}  # by server, from `snapshot_at`
        self._net = net
        self._routes = routes
        self._note = note
        self._observer = observer
        self._rng = random.Random(f"{seed}:delays")
        self._on_reply: Callable[[Message], None] = lambda reply: None
        self._on_request: Callable[[Message], None] = lambda request: None
        self._filter: Callable[[Message], bool] | None = None
        self._slow: frozenset[int] = frozenset()
        self._mu = threading.Lock()  # guards the next three
        self._service_holds: dict[int, _ServiceHold] = {}  # by server
        self._holds: list[_Hold] = []
        self._held: list[_Held] = []

    def hold_requests(
        self, senders: Collection[int], receivers: Collection[int], method: str = "", *, containing: str = ""
    ) -> None:
        """From now on, hold the requests from these senders to these receivers."""
        self._add(_Hold(False, senders, receivers, method, containing))

    def hold_replies(
        self, senders: Collection[int], receivers: Collection[int], method: str = "", *, containing: str = ""
    ) -> None:
        """From now on, hold the replies from these senders to these receivers."""
        self._add(_Hold(True, senders, receivers, method, containing))

    def drop_requests(
        self, senders: Collection[int], receivers: Collection[int], method: str = "", *, containing: str = ""
    ) -> None:
        """From now on, drop the matching requests."""
        self._add(_Hold(False, senders, receivers, method, containing, drops=True))

    def drop_replies(
        self, senders: Collection[int], receivers: Collection[int], method: str = "", *, containing: str = ""
    ) -> None:
        """From now on, drop the matching replies."""
        self._add(_Hold(True, senders, receivers, method, containing, drops=True))

    def delay_requests(
        self, senders: Collection[int], receivers: Collection[int], seconds: float, method: str = ""
    ) -> None:
        """From now on, delay each matching request by a random time of up to `seconds`."""
        self._add(_Hold(False, senders, receivers, method, "", seconds=seconds))

    def delay_replies(
        self, senders: Collection[int], receivers: Collection[int], seconds: float, method: str = ""
    ) -> None:
        """From now on, delay each matching reply by a random time of up to `seconds`."""
        self._add(_Hold(True, senders, receivers, method, "", seconds=seconds))

    def disturb(
        self,
        messages: Literal["requests", "replies"],
        senders: Collection[int],
        receivers: Collection[int],
        method: str = "",
        *,
        during: float,
        until: float | None = None,
    ) -> None:
        """Hold the `"requests"` or `"replies"` of the next `during` seconds.

        They arrive `until` seconds from now. Without `until`, they are dropped.
        """
        now = time.monotonic()
        hold = _Hold(messages == "replies", senders, receivers, method, "", drops=until is None, ends_at=now + during)
        self._add(hold if until is None else replace(hold, releases_at=now + until))

    def follow_replies(self, on_reply: Callable[[Message], None]) -> None:
        """Pass each further reply to a function, before it is held or dropped."""
        self._on_reply = on_reply
        self._net.detain = self._detain

    def follow_requests(self, on_request: Callable[[Message], None]) -> None:
        """Pass each further request to a function, before it is held or dropped."""
        self._on_request = on_request
        self._net.detain = self._detain

    @contextlib.contextmanager
    def filtering(self, may_pass: Callable[[Message], bool]) -> Iterator[None]:
        """Show each message to a function before it is held or dropped. It is lost unless that returns True."""
        self.filter_by(may_pass)
        try:
            yield
        finally:
            self._filter = None

    def filter_by(self, may_pass: Callable[[Message], bool]) -> None:
        """Like `filtering`, but for the rest of the test."""
        self._filter = may_pass
        self._net.detain = self._detain

    def report_held(self, message: Message) -> None:
        """Tell the trial's observer that a filter is about to hold a message by itself."""
        self._observer.detained(message.request, message.is_reply, "held")

    def count_held(self, senders: Collection[int], receivers: Collection[int]) -> int:
        """Return the number of held messages from these senders to these receivers."""
        return len(self.held_requests(senders, receivers))

    def held_requests(self, senders: Collection[int], receivers: Collection[int]) -> list[labrpc.Request]:
        """Return the held messages from these senders to these receivers. A reply appears as its request."""
        return [
            held.request
            for held in self._held
            if held.request and held.sender in senders and held.receiver in receivers
        ]

    def _holds_message_of(self, senders: Collection[int] | None) -> bool:
        """Whether a message of these senders is held, or with None any message."""
        return any(held.request and (senders is None or held.sender in senders) for held in self._held)

    def hold_service(self, server: int, index: int, *, until: Callable[[], object] = lambda: True) -> None:
        """Pause a server's service when it has received the entry at `index`, before it applies that entry.

        The service resumes on `release` or `lose`, or after 0.8 s. With `until`, the 0.8 s begin when `until()` is
        true, or after 7 s.
        """
        self._note(f"hold the service of {server} at index {index}", "hold")
        with self._mu:
            self._service_holds[server] = _ServiceHold(index, until)

    def holds_service(self, server: int) -> bool:
        """Whether a server's service has been held since the last `release` or `lose`."""
        return any(held.request is None and held.sender == server for held in self._held)

    @property
    def has_held(self) -> bool:
        """Whether a message or a service has been held since the last `release` or `lose`."""
        return bool(self._held)

    @property
    def has_faults(self) -> bool:
        """Whether `stop_holding` or `release` has anything to do."""
        return bool(self._holds or self._held)

    @property
    def delays_a_service(self) -> bool:
        """Whether a service is slow, or has been held since the last `release` or `lose`."""
        return bool(self._slow) or any(held.request is None for held in self._held)

    def stop_holding(self) -> None:
        """Stop holding, dropping and delaying new messages. Held messages stay held, so new ones overtake them."""
        self._note("hold no further messages")
        with self._mu:
            self._holds.clear()

    def release(self, senders: Collection[int] | None = None, method: str = "", *, in_order: bool = False) -> None:
        """Deliver the held messages in any order, even if a server has restarted: all, or those of some senders.

        With a method, only its messages arrive. Then, or with `in_order`, they keep their original order.
        """
        self._note(f"release {_describe(senders, method)}")
        self._end_holds(senders, method, arrive=True, in_order=in_order or bool(method))

    def lose(self, senders: Collection[int] | None = None, method: str = "") -> None:
        """Drop the held messages: all, or those of some senders and of one method."""
        self._note(f"lose {_describe(senders, method)}")
        self._end_holds(senders, method, arrive=False)

    def slow_services(self, servers: Collection[int]) -> None:
        """From now on, let the services of exactly these servers take 50 ms for each message on `applyCh`."""
        self._note(f"slow services {sorted(servers)}")
        self._slow = frozenset(servers)

    def snapshot_every(self, servers: Collection[int], interval: int) -> None:
        """In part 2D: let these servers' services take snapshots at the multiples of `interval`."""
        if interval < 1:
            raise ValueError(f"snapshot_every: the interval must be at least 1, not {interval}")
        self._note(f"services {sorted(servers)} make snapshots at multiples of {interval}")
        self.snapshot_intervals.update(dict.fromkeys(servers, interval))
        for server in servers:
            self.snapshot_indices.pop(server, None)

    def snapshot_at(self, servers: Collection[int], indices: Collection[int]) -> None:
        """In part 2D: let these servers' services take snapshots only at these indices."""
        self._note(f"services {sorted(servers)} make snapshots at {sorted(indices)}")
        self.snapshot_indices.update(dict.fromkeys(servers, indices))

    def pause_service(self, server: int, index: int = 0) -> None:
        """Pause a slow or held service. The service calls this after each message, with the index that it expects."""
        if server in self._slow:
            time.sleep(SLOW_SERVICE)
        hold = self._service_holds.get(server)
        if hold is None or hold.at_index != index:
            return
        with self._mu:
            if self._service_holds.pop(server, None) is None:
                return
            self._held.append(held := _Held(server))
        for _ in range(round(MAX_CONDITION_WAIT / POLL)):
            if hold.until():
                break
            if held.gate.wait(1000 * POLL):
                return
        held.gate.wait(1000 * MAX_SERVICE_HOLD)

    def close(self) -> None:
        """End all delays, for clean-up."""
        self._slow = frozenset()
        if self._net.detain is not None or self._service_holds or self._held:
            with self._mu:
                self.has_ended_with_one_way_cut |= any(hold.is_one_way_cut for hold in self._holds)
                self._holds.clear()
            self._end_holds(None, "", arrive=False)

    def _add(self, hold: _Hold) -> None:
        if hold.drops:
            verb = "drop"
        elif hold.seconds:
            verb = "delay"
        else:
            verb = "hold"
        words = [verb, hold.method, "replies" if hold.is_reply else "requests"]
        if hold.containing:
            words.append(f"about {hold.containing!r}")
        words.append(f"from {_name(hold.senders)} to {_name(hold.receivers)}")
        if hold.ends_at is not None:
            words.append(f"for {hold.ends_at - time.monotonic():.2f} s")
        self._note(" ".join(filter(None, words)), "hold")
        with self._mu:
            self._holds.append(hold)
        self._net.detain = self._detain

    def _end_holds(self, senders: Collection[int] | None, method: str, *, arrive: bool, in_order: bool = False) -> None:
        """Release or lose the held messages of `senders`, or of all servers if it is None.

        With a `method`, only its messages are meant. Without one, held services go on, too.
        """
        with self._mu:
            ended = []
            for held in self._held:
                is_from_senders = senders is None or held.sender in senders
                if is_from_senders and _is_of(held.request, method):
                    ended.append(held)
            self._held = [held for held in self._held if held not in ended]
            if not method:
                servers = list(self._service_holds) if senders is None else senders
                for server in servers:
                    self._service_holds.pop(server, None)
        for held in ended:
            held.arrives = arrive
            held.gate.open()
            if in_order:
                time.sleep(ORDER_GAP)

    def _detain(self, request: labrpc.Request, is_reply: bool) -> bool:
        """Wait while a message is held, and return whether it goes on."""
        route = self._routes.get(request.endname)
        if route is None:  # the end of an instance that has a successor has no route
            return True
        sender, receiver = reversed(route) if is_reply else route
        message = Message(is_reply, sender, receiver, request)
        if is_reply:
            self._on_reply(message)
        else:
            self._on_request(message)
        may_pass = self._filter
        if may_pass and not may_pass(message):
            self._observer.detained(request, is_reply, "dropped")
            time.sleep(LOSS_TIME)
            return False
        if not self._holds:
            return True
        with self._mu:
            hold = next((hold for hold in reversed(self._holds) if hold.applies_to(message)), None)
            if hold is None:
                return True
            if not hold.drops:
                self._held.append(held := _Held(sender, request, receiver))
        self._observer.detained(request, is_reply, "dropped" if hold.drops else "held")
        if hold.drops:
            time.sleep(LOSS_TIME)
            return False
        if hold.seconds:
            return self._delay(held, min(1000 * hold.seconds, labrpc.LONG_DELAY_MS) * self._rng.random())
        if hold.releases_at is not None:
            return self._delay(held, 1000 * max(0.0, hold.releases_at - time.monotonic()))
        if held.gate.wait(labrpc.LONG_DELAY_MS):
            return held.arrives
        self._forget(held)  # it is lost, so no scenario may count on it
        return False

    def _delay(self, held: _Held, ms: float) -> bool:
        """Wait for some time, or until `release` or `lose`. Return whether the message arrives."""
        if held.gate.wait(ms):
            return held.arrives
        self._forget(held)
        return True

    def _forget(self, held: _Held) -> None:
        with self._mu:
            self._held = [other for other in self._held if other is not held]


def _is_of(request: labrpc.Request | None, method: str) -> bool:
    """Whether a request has this method, and meets the method's condition. The empty method means everything."""
    if not method:
        return True
    name, *condition = method.split()
    if request is None or _plainly(name) != _plainly(request.method.rpartition(".")[2]):
        return False
    if not condition:
        return True
    args = labgob.decode_plain(request.args)
    return bool(type(args) is dict and args.get(condition[-1])) == (condition[0] == "with")


def _describe(senders: Collection[int] | None, method: str) -> str:
    messages = f"the held messages of {method}" if method else "the held messages"
    return messages if senders is None else f"{messages} from {_name(senders)}"


def _name(numbers: Collection[int]) -> str:
    """Name some servers and clients as the log numbers them. On the network, client 0 has the number -1."""
    servers = sorted(number for number in numbers if number >= 0)
    clients = sorted(-1 - number for number in numbers if number < 0)
    if not clients:
        return str(servers)
    return f"servers {servers} and clients {clients}" if servers else f"clients {clients}"


def _plainly(method: str) -> str:
    """A method's name without case and underscores, as a solution may spell it."""
    return method.replace("_", "").lower()
