"""The waits with which a written scenario steers servers into its situation, as `cfg.scenario`.

    with make_config(3) as cfg, cfg.scenario as scenario:
        leader, follower, other = scenario.wait_for_leader()
        cfg.delays.hold_requests([leader], [follower])
        scenario.wait_until_held([leader], [follower])
        ...

No wait judges the solution, because a correct design may rule out the state for which it waits. A wait in vain ends the
`with` block, and sets `missed`. In lab 2, a liveness check then decides whether a server has owed an action. A
service's scenario goes on instead (labrun.labs.service.harness.steering).

A pass must show that the situation has happened. So a scenario calls `confirm` for each part of its situation that none
of its waits has shown, such as a snapshot that it relies on.

Servers are numbers in the trial. The waits read no field of a message, so they work with any names.
"""

import time
from collections.abc import Callable, Collection, Hashable, Sequence
from typing import Any, Self, cast

from labrpc.harness.config import Cluster
from labrpc.harness.persister import Persister
from labrpc.harness.wording import named_servers
from labrun.labs.raft.harness.crashes import stop_in_save
from labrun.labs.raft.harness.delays import Delays, Message
from labrun.labs.raft.harness.duties import Duties, favouring
from labrun.labs.raft.harness.services import Services
from raft.config import RaftGroup

__tracebackhide__ = True

POLL = 0.01  # s between two looks at a state
MAX_WAIT = 5.0  # s. The lab allows as long for an election, and a held message is lost after 7 s
HANDLING_TIME = 0.005  # s in which a server reacts to a message
MAX_VICTORY_TIME = 0.15  # s in which a candidate counts a vote, even if it does so only at its next tick
MAX_SNAPSHOT_TIME = 0.5  # s in which a server saves or passes on a snapshot that it has got
MAX_RIVALS = 20  # elections in `elect_rival`
MAX_QUICK_REPLIES = 2000  # in a scenario
FAILED_ELECTIONS = (4, 8)  # after which `elect` lets its server catch up; a voter may ignore the first few
REPLY_GAP = 0.005  # s between two further replies from one server to another


class _NotReached(Exception):
    """A wait has ended without its state."""


class Steering:
    """Steers the Rafts of a cluster."""

    _reply_gap = REPLY_GAP

    def __init__(self, cluster: Cluster, delays: Delays) -> None:
        self.missed = ""  # the state for which the scenario has waited in vain
        self._cluster = cluster
        self._groups = cast("list[RaftGroup]", cluster._groups)
        self._delays = delays
        self._replies: list[Message] = []  # that servers have sent, whether or not they arrive
        self._next_reply: dict[Hashable, float] = {}  # by `_lane_of`: its earliest time

    def __enter__(self) -> Self:
        self._take_over_network()
        return self

    def _take_over_network(self) -> None:
        self._cluster.net.LongDelays(False)  # only the scenario delays a Call for seconds
        self._delays.follow_replies(self._note_reply)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if error is None and self.missed:
            self._cluster.print(
                f"  this pass may show nothing, because the scenario timed out waiting until {self.missed}"
            )
        if not isinstance(error, _NotReached):
            return False
        self.missed = self.missed or str(error)
        self._cluster.print(f"  this pass shows nothing, because the scenario timed out waiting until {self.missed}")
        return True

    def _note_reply(self, reply: Message) -> None:
        """Keep a reply. Slow down a leader that retries for ever, because a flood takes long to simulate."""
        self._replies.append(reply)
        if len(self._replies) > MAX_QUICK_REPLIES:
            now = time.monotonic()
            lane = self._lane_of(reply)
            due = max(now, self._next_reply.get(lane, now))
            self._next_reply[lane] = due + self._reply_gap
            time.sleep(due - now)

    def _lane_of(self, reply: Message) -> Hashable:
        """Return a value that is equal for the replies that wait for each other during a flood."""
        return reply.sender, reply.receiver

    # --- any state ---

    def happens(self, condition: Callable[[], object], seconds: float = MAX_WAIT) -> bool:
        """Wait up to `seconds` until `condition()` is true, and return whether it is. The scenario goes on."""
        for _ in range(round(seconds / POLL)):
            if condition():
                return True
            self._cluster.sleep(POLL)
        return bool(condition())

    def wait_until(self, state: str, condition: Callable[[], object], seconds: float = MAX_WAIT) -> None:
        """Wait until `condition()` is true. In the output, `state` continues the words "wait until"."""
        self._require(state, condition, seconds)

    def confirm(self, state: str, condition: Callable[[], object], seconds: float = 0) -> None:
        """Count the scenario as not reached unless `condition()` is true within `seconds`. The scenario goes on."""
        if not (condition() or self._waits_for(state, condition, seconds)):
            self.missed = self.missed or state

    def _waits_for(self, state: str, condition: Callable[[], object], seconds: float) -> bool:
        """Wait for a state that a design may skip, and return whether it is reached. The log shows both outcomes."""
        with self._cluster._checks.step(f"wait until {state}"):
            is_reached = self.happens(condition, seconds)
        if not is_reached:
            self._cluster._note(f"timed out waiting until {state}")
        return is_reached

    def _require(self, state: str, condition: Callable[[], object], seconds: float) -> None:
        """Wait for a state without which no scenario can go on."""
        with self._cluster._checks.step(f"wait until {state}"):
            is_reached = self.happens(condition, seconds)
        if not is_reached:
            raise _NotReached(state)

    # --- terms and leaders ---

    def term(self, server: int) -> int:
        """Return the term of a server, which must be running."""
        return self._state(server)[0]

    def leads(self, server: int) -> bool:
        """Return whether a server is running, and says that it is the leader."""
        return self._runs(server) and self._state(server)[1]

    def confirm_leader(self, server: int) -> None:
        """Count the scenario as not reached unless this server says that it leads."""
        self.confirm(f"server {server} leads", lambda: self.leads(server))

    def wait_for_leader(self, servers: Collection[int] | None = None) -> list[int]:
        """Wait until all running servers, or the given ones, are in one leader's term. Return them, leader first."""
        if servers is None:
            servers = self._groups[0].numbers
        among = [server for server in servers if self._runs(server)]
        leaders: list[int] = []

        def has_leader() -> bool:
            states = {server: self._state(server) for server in among}
            leaders[:] = [server for server, (_, is_leader) in states.items() if is_leader]
            return bool(leaders) and len({term for term, _ in states.values()}) == 1

        self._require(f"there is a leader among {named_servers(among)}", has_leader, 2 * MAX_WAIT)
        return [leaders[0], *(server for server in among if server != leaders[0])]

    def wait_for_term(self, servers: Collection[int], term: int) -> None:
        """Wait until the servers have reached a term."""
        elections = max(1, term - min(map(self.term, servers)))
        state = f"the term is {term} on {named_servers(servers)}"
        self.wait_until(state, lambda: min(map(self.term, servers)) >= term, (elections + 1) * MAX_WAIT / 2)

    def elect(self, server: int) -> None:
        """Drop the other servers' requests until this server is the leader.

        If its log is behind, it first gets time to catch up with another leader.
        """
        # A server that lacks a committed entry cannot win, and gets no entries while the requests are dropped.
        for elections in FAILED_ELECTIONS:
            if self._wins_within(server, elections):
                return
            self._let_catch_up(server)
        with favouring(*self._place_of(server)):
            self.wait_until(f"server {server} leads", lambda: self.leads(server), MAX_WAIT)

    def _wins_within(self, server: int, elections: int) -> bool:
        """Favour a server until it leads, or until a peer has answered it in several elections."""
        group, i = self._place_of(server)
        answers = [self.watch_replies([peer], [server]) for peer in group.numbers]

        def is_decided() -> bool:
            return self.leads(server) or any(count() > elections for count in answers)

        with favouring(group, i), self._cluster._checks.step(f"wait until server {server} leads"):
            self.happens(is_decided, 2 * MAX_WAIT)
        return self.leads(server)

    def _let_catch_up(self, server: int) -> None:
        """Wait until a server leads, or has answered the requests with which a leader repairs its log."""
        peers = self._place_of(server)[0].numbers
        if not self.happens(lambda: any(map(self.leads, peers))):
            return
        answers = self.watch_replies([server], [peer for peer in peers if self.leads(peer)])
        self.happens(lambda: self.leads(server) or answers() >= 2, 1)

    # --- messages ---

    def wait_until_held(self, senders: Collection[int], receivers: Collection[int], count: int = 1) -> None:
        """Wait until `count` messages from these senders to these receivers are held."""
        self.wait_until("a message is held", lambda: self._delays.count_held(senders, receivers) >= count)

    def wait_for_replies(self, senders: Collection[int], receiver: int, count: int = 1) -> None:
        """Wait until each sender has answered `count` more requests of the receiver, even if the replies are lost."""
        answers = [self.watch_replies([sender], [receiver]) for sender in senders]

        def have_answered() -> bool:
            return all(of_sender() >= count for of_sender in answers)

        self.wait_until(f"there are further replies of {named_servers(senders)}", have_answered)
        self._cluster.sleep(HANDLING_TIME)

    def watch_replies(self, senders: Collection[int], receivers: Collection[int]) -> Callable[[], int]:
        """Return a function that counts the replies which these senders send to these receivers from now on."""
        before = len(self._replies)
        return lambda: sum(reply.sender in senders and reply.receiver in receivers for reply in self._replies[before:])

    def wait_until_received(self, servers: Collection[int], text: str) -> None:
        """From part 2B on: wait until each server has answered a peer's request that contains a text."""

        def have_received() -> bool:
            return {reply.sender for reply in self._replies if reply.receiver >= 0 and reply.has(text)} >= {*servers}

        self.wait_until(f"{text!r} reaches {named_servers(servers)}", have_received)

    def deliver(self, senders: Collection[int] | None = None) -> None:
        """Deliver these senders' held messages in their original order, and give the receivers time to react.

        If there is none, the scenario is not reached.
        """
        self.confirm("a held message arrives", lambda: self._delays._holds_message_of(senders))
        self._delays.release(senders, in_order=True)
        self._cluster.sleep(HANDLING_TIME)

    def heal(self) -> None:
        """Stop holding, dropping and delaying messages, drop the held ones, start crashed servers, and connect all."""
        self._delays.stop_holding()
        self._delays.lose()
        for group in self._groups:
            for i in range(group.n):
                if group._instances[i] is None:
                    group.start1(i)
                group.connect(i)

    # --- snapshots ---

    def confirm_snapshots(self, *servers: int) -> None:
        """Count the scenario as not reached unless each of these servers has saved a snapshot, or does so soon."""

        def have_saved() -> bool:
            return all(self._persister_of(server).SnapshotSize() for server in servers)

        self.confirm(f"there is a saved snapshot on {named_servers(servers)}", have_saved, MAX_SNAPSHOT_TIME)

    def confirm_installed(self, server: int) -> None:
        """Count the scenario as not reached unless this server's service has got a snapshot on `applyCh`.

        Only the time since the server's last start counts.
        """
        state = f"the service of server {server} gets a snapshot"
        self.confirm(state, lambda: self._has_installed(server), MAX_SNAPSHOT_TIME)

    def _has_installed(self, server: int) -> bool:
        """Each subclass knows its own services."""
        raise NotImplementedError

    # --- crashes ---

    def restart(self, *servers: int) -> None:
        """Crash servers, start them with their saved state, and connect them."""
        places = list(map(self._place_of, servers))
        for group, i in places:
            group.crash1(i)
        for group, i in places:
            group.start1(i)
            group.connect(i)

    def crash_after_save(self, server: int) -> None:
        """From part 2C on: wait until a server saves a change, and crash it before `Save` returns. It stays down."""
        group, i = self._place_of(server)
        instance = group._instances[i]
        assert instance is not None, f"server {server} is down"
        persister = self._persister_of(server)
        observer = persister._observer
        assert observer is not None
        before = persister.ReadRaftState(), persister.ReadSnapshot()
        has_saved = False

        def wait_for_crash(state: bytes, snapshot: bytes) -> None:
            nonlocal has_saved
            observer(state, snapshot)
            has_saved |= (state, snapshot) != before
            if has_saved:
                stop_in_save(self._cluster, instance)

        persister._observer = wait_for_crash
        try:
            self.wait_until(f"server {server} saves a change", lambda: has_saved)
        except _NotReached:
            persister._observer = observer  # no crash follows, and the server must be free for a liveness check
            raise
        group.crash1(i)

    def _place_of(self, server: int) -> tuple[RaftGroup, int]:
        group = next(group for group in self._groups if server in group.numbers)
        return group, group.numbers.index(server)

    def _persister_of(self, server: int) -> Persister:
        group, i = self._place_of(server)
        return cast(Persister, group._saved[i])

    def _runs(self, server: int) -> bool:
        group, i = self._place_of(server)
        return i in group._running

    def _state(self, server: int) -> tuple[int, bool]:
        group, i = self._place_of(server)
        return group.GetState(i)


class RaftSteering(Steering):
    """Steers the Rafts of lab 2, whose services belong to the harness."""

    def __init__(self, cluster: Cluster, delays: Delays, services: Services, duties: Duties) -> None:
        super().__init__(cluster, delays)
        self._services = services
        self._duties = duties
        self._awaits_commit = False

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if isinstance(error, _NotReached):
            self._check_owed_action()
        return super().__exit__(kind, error, traceback)

    def _check_owed_action(self) -> None:
        """End the scenario's own faults, and fail if a server still does not do what Figure 2 demands.

        Only one check runs, because each can wake a server that the other would find stuck.
        """
        group = self._groups[0]
        self._delays.stop_holding()
        if not self._awaits_commit:
            self._delays.drop_requests(group.numbers, group.numbers)  # no request may restart a timer
        self._delays.lose()
        for i in group._running:
            group.connect(i)
        if not self._awaits_commit:
            self._duties.check_timeouts()
            self._delays.stop_holding()
        elif len(group._running) > group.n // 2:
            self._duties.check_applied()

    def _has_installed(self, server: int) -> bool:
        return self._services.has_installed(server)

    def check_progress(self, command: Any = None) -> None:
        """In lab 2: check that the connected servers catch up by themselves. Only then let them agree on `command`."""
        self._duties.check_applied()
        if command is not None:
            self._duties._one(command, len(self._duties._connected()), True)

    def take_snapshot(self, server: int, index: int) -> None:
        """In part 2D: let a server's service call `Snapshot` with any index that it has applied, even an old one."""
        group, i = self._place_of(server)
        self.wait_until(f"entry {index} is applied on server {server}", lambda: self._services.last_applied(i) >= index)
        rf = group.rafts[i]
        assert rf is not None, f"server {server} is down"
        self._services.take_snapshot(i, rf, index)

    def start(self, server: int, *commands: Any) -> int:
        """In lab 2, from part 2B on: submit commands to a leader, and return the index of the last one."""
        group, i = self._place_of(server)
        rf = group.rafts[i]
        assert rf is not None, f"server {server} is down"
        for command in commands:
            index, _, is_leader = rf.Start(command)
            if not is_leader:
                raise _NotReached(f"server {server} accepts a command")
        return index

    def wait_until_applied(self, servers: Collection[int], index: int) -> None:
        """In lab 2, from part 2B on: wait until these servers have applied an index."""
        state = f"entry {index} is applied on {named_servers(servers)}"
        self._awaits_commit = True
        self.wait_until(state, lambda: self._services.applied(index).keys() >= {*servers})
        self._awaits_commit = False
        self._cluster.sleep(HANDLING_TIME)  # for the service's call of Snapshot

    def commit(self, servers: Sequence[int], *commands: Any) -> None:
        """In lab 2, from part 2B on: submit commands to the first server, and wait until all have applied them."""
        self.wait_until_applied(servers, self.start(servers[0], *commands))

    def elect_rival(self, server: int, others: Sequence[int]) -> None:
        """In lab 2: if a server leads, cut it off, and let the others hold elections until they are in its term.

        If it has won without a majority, a second server then leads that term.
        """
        if not self.happens(lambda: self.leads(server), MAX_VICTORY_TIME):
            return
        term = self.term(server)
        self._delays.stop_holding()
        self._delays.lose()
        self._groups[0].partition([i for i in self._groups[0].numbers if i not in others], list(others))
        for _ in range(MAX_RIVALS):
            leader, successor, *_ = self.wait_for_leader(others)
            if self.term(leader) >= term:
                return
            self.elect(successor)

    def depose_by_reply(self, leader: int, follower: int, *, containing: str) -> None:
        """In lab 2: cut a leader off until it has a successor.

        Then deliver only its requests to the follower that contain a text, including the held ones, until it steps
        down.
        """
        others = [server for server in self._groups[0].numbers if server != leader]
        self._delays.drop_requests([leader], others)
        self._delays.drop_requests(others, [leader])
        self.wait_for_leader(others)
        self._delays.hold_requests([leader], [follower], containing=containing)
        answers = self.watch_replies([follower], [leader])

        def has_stepped_down() -> bool:
            self._delays.release([leader])
            return not self.leads(leader)

        self.wait_until("the old leader steps down", has_stepped_down)
        self.confirm("the follower answers the old leader", answers, HANDLING_TIME + POLL)
