"""`cfg.scenario` for services (see labrun.labs.raft.harness.steering): operations that stay open during faults.

A scenario runs with the key/value service, the controller and the sharded service if it gets its servers from
`one_group` and its clients from `new_client`, calls only their `write`, `overwrite` and `read`, and ends with
`finish_and_check`. Apart from `cfg.scenario`, it may use only `cfg.delays`, `cfg.sleep` and `cfg.check_answers`.

Unlike in lab 2, a scenario goes on after a wait in vain: its faults are legal in any state, so its last check is still
valid. Therefore a scenario may wait for an operation only where the servers have to answer whatever it has missed.
"""

import threading
from collections.abc import Callable, Collection, Sequence
from typing import Any, cast

from kvraft._harness.clerk_config import ClerkUser
from labrpc.harness.config import TIME_LIMIT
from labrun.labs.raft.harness.delays import Delays, Message
from labrun.labs.raft.harness.steering import HANDLING_TIME, MAX_WAIT, Steering
from labrun.labs.service.harness.cluster import ServiceCluster, state_size_of_majority
from labrun.labs.service.harness.group import ObservedGroup
from labrun.labs.service.harness.recovery import Recovery
from labrun.labs.service.harness.similar_operations import PlannedOperation, similar_pairs

__tracebackhide__ = True

LAST_MISS = TIME_LIMIT / 2  # s since the test began. A later wait in vain ends the scenario, before the time limit does
MAX_GROWTH_TIME = 0.5  # s after which `fill_log` concludes that a design does not log a kind of entry
MAX_FILLINGS = 200  # entries of more than 40 bytes exceed the limit of 8,000 bytes by then


class ServiceSteering(Steering):
    """Steers the servers of a service, and their clerks. `make_client` returns a client that reaches all servers."""

    _groups: list[ObservedGroup]  # type: ignore[assignment]

    def __init__(self, cfg: ServiceCluster, delays: Delays, make_client: Callable[[], ClerkUser[Any]]) -> None:
        super().__init__(cfg, delays)
        self._cfg = cfg
        self._make_client: Callable[[], Any] = make_client
        self._open: dict[ClerkUser[Any], threading.Thread] = {}
        self._avoided_ends: list[str] = []

    # --- any state ---

    def wait_until(self, state: str, condition: Callable[[], object], seconds: float = MAX_WAIT) -> None:
        """Wait until a condition holds, or else set `missed` and go on. `state` continues the words "wait until"."""
        if self._waits_for(state, condition, seconds):
            return
        self.missed = self.missed or state
        if self._cfg.seconds() > LAST_MISS:
            self._require(state, condition, 0)

    # --- servers ---

    def one_group(self) -> range:
        """Return the servers that execute all operations of the clients."""
        return self._groups[0].numbers

    def elect(self, server: int) -> None:
        """Also lose the requests of clerks and other groups, whose entries would leave the server behind."""
        group = self._place_of(server)[0].numbers

        def may_pass(message: Message) -> bool:
            return message.is_reply or message.sender in group or message.receiver not in group

        with self._delays.filtering(may_pass):
            self._let_catch_up(server)
            super().elect(server)

    def wait_for_heartbeats(self, *groups: Collection[int]) -> None:
        """Wait for each group's leader, and then up to 1 s until each follower has answered it twice more."""
        # The group has then committed the entries that its leader had.
        answers = []
        for group in groups:
            leader, *followers = self.wait_for_leader(group)
            answers += [self.watch_replies([follower], [leader]) for follower in followers]
        self.happens(lambda: all(of_follower() >= 2 for of_follower in answers), 1)

    def crash(self, server: int) -> None:
        """Crash a server. It stays down until `restart` or `finish`."""
        group, i = self._place_of(server)
        group.crash1(i)

    def cut_off(self, server: int) -> None:
        """Cut a server off from its peers until `finish`. Clerks and other groups still reach it."""
        group, i = self._place_of(server)
        group.partition([i], [peer for peer in range(group.n) if peer != i])

    def separate(self, one: Collection[int], other: Collection[int]) -> None:
        """Drop all requests between two sets of servers."""
        self._delays.drop_requests(one, other)
        self._delays.drop_requests(other, one)

    # --- a deposed leader ---

    def depose(self, group: Collection[int]) -> list[int]:
        """Separate a leader from its followers, and wait for its successor. Return both, and then the others."""
        deposed, *followers = self.wait_for_leader(group)
        self.separate([deposed], followers)
        return [deposed, *self.wait_for_leader(followers)]

    def hold_entries(self, successor: int, deposed: int) -> None:
        """Hold one request that carries the new leader's entries to the deposed leader, and drop all later ones."""
        # `deliver([successor])` then replaces the deposed leader's entries at once, before a handler's timeout.
        self._delays.hold_requests([successor], [deposed])
        self.wait_until_held([successor], [deposed])
        self._delays.drop_requests([successor], [deposed])

    def similar_operations(self) -> tuple[list[PlannedOperation], list[PlannedOperation]]:
        """Return two lists for `send_in_order`. Operations at one position differ in the clerk, key, value or kind."""
        pairs = list(similar_pairs(self.new_client, suffix=str(len(self._open))))  # each call gets new keys
        return [earlier for earlier, _ in pairs], [later for _, later in pairs]

    def send_in_order(self, server: int, operations: Sequence[PlannedOperation]) -> None:
        """Begin operations of different clerks, and deliver their requests only to this server, in this order."""
        clerks = self.numbers_of(*(operation.client for operation in operations))
        self._delays.drop_requests(clerks, self._place_of(server)[0].numbers)
        self._delays.hold_requests(clerks, [server])
        for operation in operations:
            self.begin(*operation.call)
        self.wait_until(
            "the requests are held", lambda: all(self._delays.count_held([clerk], [server]) for clerk in clerks)
        )
        self._delays.delay_requests(clerks, [server], HANDLING_TIME)  # retries pass
        for clerk in clerks:
            self._delays.release([clerk], in_order=True)

    # --- clients ---

    def new_client(self, avoiding: int | None = None) -> Any:
        """Return a client with a new clerk, which cannot reach the server `avoiding` until `finish`."""
        client = self._make_client()
        client.number = -1 - self.numbers_of(client)[0]  # as the log of `cfg.delays` calls it
        if avoiding is not None:
            self._cfg._allow(client.ends[avoiding], False)
            self._avoided_ends.append(client.ends[avoiding])
        return client

    def numbers_of(self, *clients: ClerkUser[Any]) -> list[int]:
        """Return the clients' numbers, which are negative, as senders or receivers for `cfg.delays`."""
        return [self._cfg._routes[next(iter(client.ends.values()))][0] for client in clients]

    def begin(self, operation: Callable[..., Any], *args: Any) -> None:
        """Begin an operation, such as `client.Append`, in the background."""
        client = _client_of(operation)
        self._open[client] = self._cfg._activity[client].thread = self._cfg.spawn(
            f"client {client.number}", operation, *args
        )

    def aim_at(self, server: int, operation: Callable[..., Any], *args: Any) -> None:
        """Begin an operation, hold its request to this server, and drop its requests to the server's peers."""
        client = self.numbers_of(_client_of(operation))
        self._delays.drop_requests(client, self._place_of(server)[0].numbers)
        self._delays.hold_requests(client, [server])
        self.begin(operation, *args)
        self.wait_until_held(client, [server])

    def lose_reply(self, leader: int, operation: Callable[..., Any], *args: Any) -> None:
        """Begin an operation, and wait until the leader replies. The clerk receives no reply until `finish`."""
        client = self.numbers_of(_client_of(operation))
        self._delays.hold_replies([leader], client)
        self.begin(operation, *args)
        self.wait_until_held([leader], client)
        self.confirm_leader(leader)  # or else the reply is a refusal
        self._delays.hold_requests(client, [server for group in self._groups for server in group.numbers])

    def has_returned(self, *clients: ClerkUser[Any]) -> bool:
        """Return whether the operations of these clients have returned; by default, those of all clients."""
        return not any(self._open[client].is_alive() for client in clients or self._open)

    def wait_for_first(self, *clients: ClerkUser[Any]) -> None:
        """Wait until the operation of any of these clients has returned."""
        self.wait_until("an operation returns", lambda: any(map(self.has_returned, clients)))

    # --- saved states ---

    def has_saved(self, servers: Collection[int], text: str, times: int = 1) -> bool:
        """Return whether the saved log of any of these servers contains a text, at least `times` times."""
        return any(self._persister_of(server).ReadRaftState().count(text.encode()) >= times for server in servers)

    def _has_installed(self, server: int) -> bool:
        place, i = self._place_of(server)
        group = cast(ObservedGroup, place)
        return group._deliveries.has_installed(group._instance_of(i))

    def wait_for_save(self, server: int) -> None:
        """Wait until a server saves a changed state, as after a new entry."""
        persister = self._persister_of(server)
        before = persister.ReadRaftState()
        self.wait_until(f"server {server} saves an entry", lambda: persister.ReadRaftState() != before)

    def has_snapshots(self, servers: Collection[int], text: str) -> bool:
        """Return whether the snapshots of all these servers contain a text."""
        return all(text.encode() in self._persister_of(server).ReadSnapshot() for server in servers)

    def wait_for_snapshots(self, servers: Collection[int], text: str) -> None:
        """Wait until the snapshots of all these servers contain a text."""
        self.wait_until(f"{text!r} is in a snapshot", lambda: self.has_snapshots(servers, text))

    def fill_log(self, servers: range, add_entry: Callable[..., object] | None = None, *args: Any) -> None:
        """Repeat an operation until the group trims its log. Fail the test if the log stays over its size limit.

        Without an operation, only watch the log while other activity fills it, such as a clerk's retries.
        """
        group = cast(ObservedGroup, self._place_of(servers[0])[0])
        limit = self._cfg._trial.maxraftstate

        def size_after_entry(before: int) -> int:
            if add_entry:
                add_entry(*args)
            self.happens(lambda: state_size_of_majority(group) != before, MAX_GROWTH_TIME)
            return state_size_of_majority(group)

        size = size_after_entry(state_size_of_majority(group))  # an earlier kind may still cause this snapshot
        for _ in range(MAX_FILLINGS):
            before, size = size, size_after_entry(size)
            if not before < size <= 8 * limit:
                break
        self._cfg._check_sizes([group], limit)

    # --- checks ---

    def finish(self) -> None:
        """Call `heal`, and let each clerk reach all servers. The servers must catch up, and the operations return."""
        self.heal()
        while self._avoided_ends:
            self._cfg._allow(self._avoided_ends.pop(), True)
        recovery = Recovery(self._cfg, {group: group.All() for group in self._groups})
        for client, thread in self._open.items():
            self._cfg.wait_for_client(thread, client)
        recovery.check()

    def finish_and_check(self, *keys: str, at: int | None = None) -> None:
        """Call `finish`, read these keys and all earlier ones with a new clerk, and check the history.

        With `at`, that server is then elected. The scenario is reached only if it answers the same reads.
        """
        self.finish()
        if at is None:
            self._read_and_check(keys)
            return
        if not self.leads(at):
            self._read_and_check(keys)  # before the election can heal anything
            self.elect(at)
        state = self._state(at)
        self._read_and_check(keys)
        self.confirm(f"server {at} answers the last reads", lambda: self.leads(at) and self._state(at) == state)

    def _read_and_check(self, keys: Sequence[str]) -> None:
        client = self.new_client()
        for key in dict.fromkeys([*keys, *(operation.key for operation in self._cfg.history)]):
            client.Get(key)
        self._cfg.check_history()


def _client_of(method: Any) -> ClerkUser[Any]:
    client = getattr(method, "__self__", None)
    if not isinstance(client, ClerkUser):
        raise TypeError(f"an operation is a method of a client, such as client.Append, and not {method!r}")
    return client
