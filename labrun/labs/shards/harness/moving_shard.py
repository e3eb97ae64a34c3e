"""Shards that move back and forth between two groups, for scenarios that disturb the messages of their transfers.

    with make_config(3) as cfg, cfg.scenario as scenario:
        shard = scenario.moving_shard()
        held = shard.move_and_hold("reply to the new owner's FetchShard")
        ...
        held.release()
        shard.finish_and_check()

Students design the RPCs of a transfer themselves. So a message is named by its caller's part in the newest move, and by
its method: "old owner's PushShard" is a request, and "reply to the old owner's PushShard" is its reply.

Each wait has a limit. After a wait in vain the scenario goes on (labrun.labs.service.harness.steering). It has missed
its situation if a message was not sent or was held for too long, or if a move has not ended in time.
"""

import contextlib
import re
import time
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, Protocol

import labrpc
from kvraft._harness.client import Client
from labrun.labs.raft.harness.delays import Message
from labrun.labs.raft.harness.steering import HANDLING_TIME
from labrun.labs.service.harness.steering import ServiceSteering

__tracebackhide__ = True

REPLY_TO = "reply to the "
MAX_MOVE = 3.0  # s until a group sends a message of a transfer. The tests allow 1 s, and more for a deletion
MAX_ANSWER = 1.0  # s for a handler that waits for its entry, and for a clerk's round through a group
MAX_RETRY = 0.4  # s. A caller that has not tried again by then probably waits for its Call
FILLING_SHARDS = 3  # of the five that `MovingShard.splitting` divides between two leaders


class Route(NamedTuple):
    """A kind of message in one move."""

    callers: range
    called: range
    method: str
    is_reply: bool

    @property
    def senders(self) -> range:
        return self.called if self.is_reply else self.callers

    @property
    def receivers(self) -> range:
        return self.callers if self.is_reply else self.called

    def has(self, request: Message) -> bool:
        """Whether a request belongs to such an exchange."""
        return request.sender in self.callers and request.receiver in self.called and request.method == self.method


class Shards(Protocol):
    """The calls of part 4B's `cfg.scenario` that concern configurations (labrun.labs.shards.harness.steering)."""

    def key_of(self, group: range, unlike: str = "") -> str: ...
    def wait_for_configuration(self, *groups: range) -> None: ...


class MovingShard:
    """A key for each shard that moves, and their owners `old` and `new` before and after the newest move."""

    def __init__(
        self,
        scenario: ServiceSteering,
        shards: Shards,
        owner: range,
        other: range,
        keys: list[str],
        give_to: Callable[[range], None],
    ) -> None:
        self.old, self.new = other, owner
        self.keys = keys
        self.key = keys[0]
        self._give_to = give_to
        self._shards = shards
        self._scenario = scenario
        self._delays = scenario._delays
        self._requests: list[Message] = []  # between the groups, whether or not they arrive
        self._writers: dict[str, Client] = {}  # by key
        self._writes = 0
        self.has_lost: Callable[[], bool] = lambda: False  # whether the last `move` with `losing` has dropped a Call
        self._delays.follow_requests(self._note_request)

    def _note_request(self, request: Message) -> None:
        for callers, called in (self.old, self.new), (self.new, self.old):
            if request.sender in callers and request.receiver in called:
                self._requests.append(request)

    # --- moves ---

    def move(self, losing: str = "") -> None:
        """Give the shard to the other group. With `losing`, drop these messages, and wait until the move stops."""
        self.old, self.new = self.new, self.old
        if not losing:
            self._give_to(self.new)
            return

        route = self._route(losing)
        self._lose(route)
        since = len(self._requests)
        self.has_lost = lambda: self._is_called(route, since)
        self._give_to(self.new)
        self._shards.wait_for_configuration(self.old, self.new)
        self._scenario.happens(self.has_lost, MAX_ANSWER)  # its caller may be in a Call

    def move_and_hold(self, message: str) -> HeldMessage:
        """End earlier faults, move the shard, and hold this message between the two leaders. Retries are dropped."""
        # Both groups first get the configuration. A reply is held only when the rest of the transfer has had its time,
        # so that it does not just say "try again".
        scenario, delays = self._scenario, self._delays
        delays.stop_holding()
        scenario.separate(self.old, self.new)
        self.move()
        self._shards.wait_for_configuration(self.old, self.new)

        route = self._route(message)
        delays.stop_holding()
        if route.is_reply:
            delays.drop_requests(route.callers, route.called, route.method)
            since = len(self._requests)
            scenario.happens(lambda: self._is_called(route, since), MAX_MOVE)
            scenario.wait_for_heartbeats(route.called)

        caller = scenario.wait_for_leader(route.callers)[0]
        callee = scenario.wait_for_leader(route.called)[0]
        delays.stop_holding()
        self._hold(message, route.receivers, callee)
        delays.stop_holding()
        delays.drop_requests(route.callers, route.called, route.method)
        return HeldMessage(self, route, caller, callee)

    def lose(self, message: str) -> None:
        """From now on, drop these messages of the most recent move."""
        self._lose(self._route(message))

    @contextlib.contextmanager
    def splitting(self, message: str) -> Iterator[tuple[range, range, int]]:
        """In a `with` block: move the shards, and depose the leader that would receive this message.

        The block gets the sending group, the receiving group and its new leader. The new leader has committed the
        messages for some shards. Those for the other shards are held on their way to the deposed leader.
        """
        scenario, delays = self._scenario, self._delays
        self.move(losing=message.removeprefix(REPLY_TO))
        route = self._route(message)
        scenario.wait_for_heartbeats(route.senders, route.receivers)
        deposed, *others = scenario.depose(route.receivers)
        successor = others[0]
        for_successor: set[bytes] = set()  # the arguments of a request stand for its shard

        def may_pass(sent: Message) -> bool:
            if sent.is_reply or not route.has(sent):
                return True
            if deposed in (sent.sender, sent.receiver):
                return sent.request.args not in for_successor
            if len(for_successor) < FILLING_SHARDS:
                for_successor.add(sent.request.args)
            return sent.request.args in for_successor

        with delays.filtering(may_pass):
            delays.stop_holding()
            scenario.separate([deposed], [*others, *route.senders])
            scenario.wait_until(
                "other shards reach the new leader", lambda: len(for_successor) == FILLING_SHARDS, MAX_MOVE
            )
            time.sleep(MAX_RETRY)  # the caller tries each server
            scenario.hold_entries(successor, deposed)

            delays.stop_holding()
            scenario.separate([deposed], others)
            callee = scenario.wait_for_leader(route.called)[0] if route.is_reply else deposed
            self._hold(message, [deposed], callee)
            # The first message may get the index of the new leader's empty entry. So wait for a second one, which a
            # sender with a single thread sends only after the first one has timed out.
            if not scenario.happens(lambda: delays.count_held(route.senders, [deposed]) > 1, MAX_RETRY / 2):
                scenario.deliver(route.senders)
                scenario.happens(lambda: delays.count_held(route.senders, [deposed]), MAX_MOVE)
            yield route.senders, route.receivers, successor

    def watch_requests(self) -> list[str]:
        """Move the shard without a fault, and return the names of the requests between the groups, in their order.

        A name is repeated for each request with other arguments, as for another shard.
        """
        self._scenario.wait_for_heartbeats(self.old, self.new)
        since = len(self._requests)
        self.move()
        self.write()
        self._scenario.happens(lambda: False, MAX_MOVE)  # no state shows that a deletion will never come
        requests = []
        for request in self._requests[since:]:
            owner = "old" if request.sender in self.old else "new"
            requests.append((f"{owner} owner's {request.method}", request.request.args))
        return [name for name, _ in dict.fromkeys(requests)]

    def _route(self, message: str) -> Route:
        found = re.fullmatch(rf"({REPLY_TO})?(old|new) owner's (\S+)", message)
        if not found:
            request, reply = "old owner's PushShard", f"{REPLY_TO}new owner's FetchShard"
            raise ValueError(f'name a message of a transfer as in "{request}" or "{reply}", and not {message!r}')
        callers, called = (self.old, self.new) if found[2] == "old" else (self.new, self.old)
        return Route(callers, called, found[3], is_reply=bool(found[1]))

    def _lose(self, route: Route) -> None:
        drop = self._delays.drop_replies if route.is_reply else self._delays.drop_requests
        drop(route.senders, route.receivers, route.method)

    def _hold(self, message: str, receivers: Sequence[int], callee: int) -> None:
        """Wait until such a message to one of `receivers` is held. Lose the requests to the peers of `callee`."""
        route, delays = self._route(message), self._delays
        hold = delays.hold_replies if route.is_reply else delays.hold_requests
        hold(route.senders, receivers, route.method)
        self._lose_at_peers(route, callee)
        self._scenario.wait_until(
            f"the {message} is held", lambda: delays.count_held(route.senders, receivers), MAX_MOVE
        )

    def _lose_at_peers(self, route: Route, callee: int) -> None:
        self._delays.drop_requests(route.callers, [server for server in route.called if server != callee], route.method)

    def _is_called(self, route: Route, since: int) -> bool:
        return any(map(route.has, self._requests[since:]))

    # --- clerks ---

    def write(self) -> None:
        """Append a new value to each key, and wait up to 3 s for the result."""
        writers = list(map(self._begin_write, self.keys))
        self._scenario.wait_until("the owner executes a write", lambda: self._scenario.has_returned(*writers), MAX_MOVE)

    def try_to_write(self) -> None:
        """Like `write`, but wait only until the new owner's leader replies, even if it rejects the operation."""
        scenario = self._scenario
        leader = scenario.wait_for_leader(self.new)[0]
        writers = list(map(self._begin_write, self.keys))
        answers = {writer: scenario.watch_replies([leader], scenario.numbers_of(writer)) for writer in writers}
        scenario.happens(
            lambda: all(scenario.has_returned(writer) or answers[writer]() for writer in writers), MAX_ANSWER
        )

    def write_without_reply(self) -> None:
        """Let the owner execute an Append, but hold its reply to the clerk."""
        # The clerk's retry later tests the duplicate table.
        scenario = self._scenario
        scenario.lose_reply(scenario.wait_for_leader(self.new)[0], scenario.new_client().Append, self.key, "apple")
        self._delays.stop_holding()

    def _begin_write(self, key: str) -> Client:
        """Use the key's last clerk again if it is free, because it first tries the owner that it knows."""
        writer = self._writers.get(key)
        if writer is None or not self._scenario.has_returned(writer):
            writer = self._writers[key] = self._scenario.new_client()
        self._writes += 1
        self._scenario.begin(writer.Append, key, f"({self._writes})")
        return writer

    def other_key_of(self, group: range) -> str:
        """After `moving_shard`: return a key from one of this group's shards that does not move."""
        return self._shards.key_of(group, unlike=self.key)

    def finish_and_check(self) -> None:
        """Call `scenario.finish_and_check`, move the shard once more, and check again."""
        # A group that is stuck cannot make that move.
        self._scenario.finish_and_check(*self.keys)
        self.move()
        self._scenario.new_client().Append(self.key, "end")
        self._scenario.finish_and_check(*self.keys)


class HeldMessage:
    """A message of a transfer that is on its way from the group `senders` to the leader `receiver` of `receivers`."""

    def __init__(self, shard: MovingShard, route: Route, caller: int, callee: int) -> None:
        self.senders, self.receivers = route.senders, route.receivers
        self.receiver = caller if route.is_reply else callee
        self._shard = shard
        self._scenario, self._delays = shard._scenario, shard._delays
        self._route = route
        self._caller = caller
        self._callee = callee
        self._has_answered: Callable[[], int] = lambda: 0
        self._requests_before_release = 0
        self._deadline = time.monotonic() + labrpc.LONG_DELAY_MS / 1000

    def let_retry_overtake(self) -> None:
        """Let retries through. If the caller is blocked in its Call, elect a new leader in its group."""
        # A Call to another server or about another shard is no retry: the caller may have a thread for each of these.
        route = self._route
        since = len(self._shard._requests)
        held = {request.args for request in self._delays.held_requests(self.senders, self.receivers)}

        def is_retried() -> bool:
            sent = {each.request.args for each in self._shard._requests[since:] if each.receiver == self._callee}
            return held <= sent

        self._delays.stop_holding()
        self._shard._lose_at_peers(route, self._callee)
        has_retried = self._scenario.happens(is_retried, MAX_RETRY)
        self._delays.stop_holding()
        if not has_retried:
            self._scenario.elect(next(server for server in route.callers if server != self._caller))

    def elect_caller(self) -> None:
        """If the message is a reply, make the server that sent the request the leader again."""
        if self._route.is_reply:
            self._scenario.elect(self._caller)

    def watch_retries(self) -> Callable[[], bool]:
        """Return a function that tells whether the request has been sent again since now. A reply has no retries."""
        since = len(self._shard._requests)
        return lambda: self._route.is_reply or self._shard._is_called(self._route, since)

    def lose_retries(self) -> None:
        """Drop retries again."""
        self._delays.drop_requests(self._route.callers, self._route.called, self._route.method)

    def release(self) -> None:
        """Deliver the message."""
        self._scenario.wait_until("the message arrives within 7 s", lambda: time.monotonic() < self._deadline, 0)
        self._has_answered = self._scenario.watch_replies([self.receiver], self.senders)
        self._requests_before_release = len(self._shard._requests)
        self._delays.release(self.senders, self._route.method)
        time.sleep(HANDLING_TIME)

    def wait_for_effect(self) -> None:
        """After `release`, wait until the receiver has reacted, and both groups have committed their entries."""
        self._scenario.happens(self._has_reacted, MAX_ANSWER)
        self._scenario.wait_for_heartbeats(self.receivers, self.senders)

    def _has_reacted(self) -> bool:
        """Whether the receiver has answered the request, or has made a further Call after the reply."""
        if self._route.is_reply:
            return any(each.sender == self.receiver for each in self._shard._requests[self._requests_before_release :])
        return self._has_answered() > 0
