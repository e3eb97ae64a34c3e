"""Checks that servers still do their duties after faults, as `cfg.duties`. Hunts use them; the lab's tests do not.

    cfg.duties.check_applied()        # the servers recover without a further command or a forced election
    cfg.duties.check_leader(2)        # server 2 starts an election, wins it, and sends heartbeats
    cfg.duties.check_leader(2, 7)     # it also commits the command 7
    cfg.duties.check_timeouts()       # each follower and candidate starts an election if it hears nothing

A majority must be connected, and all delays must have ended. For `check_leader`, all servers must be connected. A check
warns if a server takes more than 10 s for one step, and fails the test after 20 s. It ends without a verdict if the
server gets no chance to do its duty, and a written scenario is then not reached.
"""

import contextlib
import itertools
import time
from collections import Counter
from collections.abc import Callable, Collection, Generator, Iterator
from typing import Any, NamedTuple, NoReturn

import labrpc
from labrpc.harness.config import TIME_LIMIT
from labrpc.harness.wording import named_servers
from labrun.labs.raft.harness.delays import LOSS_TIME
from labrun.labs.raft.harness.idle_traffic import PERIOD, IdleTraffic
from labrun.labs.raft.harness.services import Services
from raft._harness.observed_raft import last_accepted
from raft.config import RaftGroup

__tracebackhide__ = True

SLOW = 10.0  # s for one step: the lab's limit for an agreement after the last fault
MAX_DELAY = 20.0  # s for one step. A Call from the time of the faults may have taken 7 s of them
MAX_WAIT_FOR_CHANCE = 30.0  # s
LAST_MOMENT = TIME_LIMIT - 25  # s since the test began. The test needs the rest for an agreement
MAX_WASTED_ELECTIONS = 5  # a correct voter may ignore the first few, because it has lately heard its leader
POLL = 0.05  # s

CATCHING_UP = "the servers catch up without a further command"


class Due(NamedTuple):
    """A step that a server owes. Its time counts for as long as all fields stay the same."""

    server: int | None  # None for an election, which no single server owes
    message: str
    facts: str


Looks = Generator[Due | None]
"""Looks at the servers, one after each pause, until a duty is done. Each yields the step that is due, if any."""


class Duties:
    """The duties of a cluster of Rafts. `warnings` has the first warning of each kind.

    `one` is the method of Config that lets the cluster agree on a command.
    """

    def __init__(self, group: RaftGroup, services: Services, one: Callable[[Any, int, bool], int]) -> None:
        self.warnings: dict[str, str] = {}
        self.missed = ""  # the aim of the first check that has ended without a verdict
        self.has_ended_with_one_way_cut = False  # whether a check has failed while it dropped the followers' requests
        self._group = group
        self._cluster = group._cluster
        self._services = services
        self._one = one

    def check_applied(self) -> None:
        """The connected servers must hear from a leader, and apply its entries, although nothing prompts them.

        Meanwhile no command arrives, and the leader's service takes no snapshot. The check covers the entries that the
        leader has applied, or has accepted in its term.
        """
        with self._left_alone() as looks:
            self._watch(CATCHING_UP, looks)

    def _check_applied_patiently(
        self, usual_time: float, extra_time: float, overdue: Callable[[], contextlib.AbstractContextManager[None]]
    ) -> None:
        """Wait for `usual_time`. Only then begin `check_applied`, within `overdue()` and with extra time for a step."""
        cluster = self._cluster
        deadline = cluster.seconds() + usual_time
        with self._left_alone() as looks:
            with cluster._checks.step(f"wait until {CATCHING_UP}"):
                while (due := next(looks, None)) and cluster.seconds() < deadline:
                    cluster.sleep(POLL)
            if due:
                with overdue():
                    self._watch(CATCHING_UP, looks, extra_time)

    def check_leader(self, server: int, command: Any = None) -> None:
        """Let only this server win an election. It must win, send heartbeats, and commit `command` if there is one."""
        # The requests to this server are dropped until it sends one. From then on, all requests of the others are
        # dropped, so only this server can win, even if voters stick to their leader.
        if not self._lead(server, command) and command is not None:
            self._one(command, self._group.n, True)  # makes the logs equal again for the next check

    def check_timeouts(self) -> None:
        """Drop all requests. Each connected follower and candidate must start an election, or send a PreVote."""
        senders: set[int] = set()

        def lose(sender: int, receiver: int) -> bool:
            senders.add(sender)
            time.sleep(LOSS_TIME)
            return False

        self._cluster._note("lose all requests", "hold")
        with _intercepting(self._group, lose):
            self._watch("each server without a leader starts an election", self._timing_out(senders))
        self._cluster._note("lose no further requests")

    def check_idle_traffic(self, away: int, seconds: float) -> bool:
        """Disconnect the server `away` for some seconds. If a server sends too many requests, warn and return False."""
        traffic = IdleTraffic(away)
        with _intercepting(self._group, traffic.lets_pass):
            for _ in range(round(seconds / PERIOD)):
                self._cluster.sleep(PERIOD)
                if excess := traffic.end_period():
                    self._warn("too many idle RPCs", f"too many idle RPCs: {excess}")
                    return False
        return True

    # --- waiting and judging ---

    def _watch(self, name: str, looks: Looks, extra_time: float = 0.0) -> bool:
        """Wait for a duty. Return whether it was done, or False if the check has no verdict."""
        cluster = self._cluster
        began = since = cluster.seconds()
        limit = MAX_DELAY + extra_time
        last: Due | None = None
        with cluster._checks.begin(name) as check:
            for due in looks:
                now = cluster.seconds()
                if due != last:
                    self._warn_if_slow(last, since, SLOW + extra_time)
                    last, since = due, now
                if due and now > since + limit:
                    self._fail(due.server, due.message, f"{due.facts}; unchanged for {limit:.0f} s")
                if (since if due else now) > began + MAX_WAIT_FOR_CHANCE or now > LAST_MOMENT:
                    check.success, self.missed = "ended", self.missed or name
                    return False
                cluster.sleep(POLL)
            self._warn_if_slow(last, since, SLOW + extra_time)
        return True

    def _warn_if_slow(self, due: Due | None, since: float, limit: float) -> None:
        now = self._cluster.seconds()
        if due and now > since + limit:
            warning = f"slow in a liveness check: from {since:.2f} s to {now:.2f} s, {due.message}: {due.facts}"
            self._warn("slow duty", warning)

    def _warn(self, kind: str, warning: str) -> None:
        self.warnings.setdefault(kind, warning)
        self._cluster.print(f"  warning: {warning}")

    def _fail(self, server: int | None, message: str, facts: str) -> NoReturn:
        if server is None:
            self._cluster.fail(message, facts, kind="no election")
        self._cluster.fail(message, facts, kind="duty", cause="duty", servers=[server])

    def _connected(self) -> list[int]:
        return [i for i in self._group._running if self._group.connected[i]]

    def _states(self) -> dict[int, tuple[int, bool]]:
        return {i: self._group.GetState(i) for i in self._connected()}

    def _newest_leader(self) -> tuple[int, int] | None:
        """Return the newest term that a connected server says it leads, and this server."""
        return max(((term, i) for i, (term, leads) in self._states().items() if leads), default=None)

    # --- recovering ---

    @contextlib.contextmanager
    def _left_alone(self) -> Iterator[Looks]:
        """Only watch the servers, because a command, an election or a snapshot can heal a stuck one.

        Only a leader's snapshot can heal a follower. The followers still take snapshots, which finds deadlocks.
        """
        links: set[tuple[int, int]] = set()

        def note(sender: int, receiver: int) -> bool:
            links.add((sender, receiver))
            return True

        with self._services.postponing_snapshots() as postpone, _intercepting(self._group, note):
            yield self._recovering(links, postpone)

    def _recovering(self, links: Collection[tuple[int, int]], postpone_snapshots: Callable[[int], object]) -> Looks:
        """`links` has the sender and the receiver of each request, and grows meanwhile. The leader may change."""
        connected = self._connected()
        while True:
            if not (newest := self._newest_leader()):
                yield Due(None, "expected one leader, got none", f"the connected servers are {connected}")
                continue
            term, leader = newest
            postpone_snapshots(leader)
            if neglected := [i for i in connected if i != leader and (leader, i) not in links]:
                yield _without_heartbeats(leader, term, neglected)
            elif due := self._unapplied(leader, term, self._last_owed(leader, term)):
                yield due
            else:
                return

    def _last_owed(self, leader: int, term: int) -> int:
        """A leader commits the entries of older terms only together with one of its own, so it owes no others."""
        index = self._services.last_command(leader)
        accepted_index, accepted_term = last_accepted(self._group.rafts[leader])
        return max(index, accepted_index) if accepted_term == term else index

    def _unapplied(self, leader: int, term: int, index: int) -> Due | None:
        """Return the step that is due until all servers have applied the entries of a leader up to an index."""
        everyone = set(self._connected())
        if index <= 0 or self._services.applied(index).keys() >= everyone:
            return None
        for first in itertools.count(1):
            if late := sorted(everyone - self._services.applied(first).keys()):
                break
        if not self._services.applied(first):
            facts = f"it leads term {term}, and no server has applied its entry {first}"
            return Due(leader, f"server {leader} leads, but gets no agreement", facts)
        facts = f"{named_servers(self._services.applied(first))} applied entry {first}, and term {term} has a leader"
        return Due(late[0], f"server {late[0]} does not apply a committed entry", facts)

    # --- leading ---

    def _timing_out(self, senders: Collection[int]) -> Looks:
        """Look at each server until it is among the `senders`, which grow meanwhile."""
        connected = self._connected()
        if len(connected) < 2:
            return  # the network shows no request to a disconnected server
        for server in connected:
            while server not in senders and not self._group.GetState(server)[1]:
                yield _silence_of(server)

    def _lead(self, server: int, command: Any) -> bool:
        self.has_ended_with_one_way_cut = True  # if the check fails
        with favouring(self._group, server) as network:
            has_led = self._watch(f"server {server} can lead", self._leading(network, command))
        self.has_ended_with_one_way_cut = False
        return has_led

    def _leading(self, network: _Favouring, command: Any) -> Looks:
        server = network.server
        while True:
            term = yield from self._standing(network)
            for due in itertools.chain(self._heartbeats(network, term), self._committing(server, term, command)):
                yield due
                if self._group.GetState(server) != (term, True):
                    break
            else:
                return

    def _standing(self, network: _Favouring) -> Generator[Due | None, None, int]:
        """Look at a server until it leads, and return its term.

        The others raise their terms, too. An election counts only if it was the first of its term, without a rival.
        """
        server = network.server
        elections: list[int] = []  # their terms
        states = self._states()
        senders: set[int] = set()  # since the previous look
        while not states[server][1]:
            newest, sent = max(term for term, _ in states.values()), network.sent.copy()
            yield None if server in senders else _silence_of(server)
            states, senders = self._states(), {sender for sender, _ in network.sent - sent}
            if senders == {server} and states[server][0] > newest:
                elections.append(states[server][0])
            if len(elections) > MAX_WASTED_ELECTIONS and not states[server][1] and self._has_whole_log(server):
                terms = ", ".join(map(str, elections[:-1]))
                facts = f"it was the first candidate in the terms {terms}, and had a complete log; checked"
                self._fail(server, f"server {server} wins no election", facts)
        return states[server][0]

    def _has_whole_log(self, server: int) -> bool:
        """Whether a server certainly has all committed entries. A leader may add an entry without a command."""
        return not self._services.max_index or server in self._services.applied(self._services.max_index)

    def _heartbeats(self, network: _Favouring, term: int) -> Looks:
        server, before = network.server, network.sent.copy()
        peers = [i for i in range(self._group.n) if i != server]
        while neglected := [i for i in peers if network.sent[server, i] == before[server, i]]:
            yield _without_heartbeats(server, term, neglected)

    def _committing(self, server: int, term: int, command: Any) -> Looks:
        if command is None:
            return
        rf = self._group.rafts[server]
        assert rf is not None
        while not (answer := rf.Start(command))[2]:
            yield Due(server, f"server {server} leads, but refuses commands", f"it says that it leads term {term}")
        while due := self._unapplied(server, term, answer[0]):
            yield due


def _without_heartbeats(leader: int, term: int, neglected: Collection[int]) -> Due:
    facts = f"it says that it leads term {term}, and {named_servers(neglected)} got no request"
    return Due(leader, f"server {leader} leads, but sends no heartbeats", facts)


def _silence_of(server: int) -> Due:
    return Due(server, f"server {server} starts no election", "it hears no leader, and sends no request")


@contextlib.contextmanager
def _intercepting(group: RaftGroup, lets_pass: Callable[[int, int], bool]) -> Iterator[None]:
    """Ask a function about each request within a group, given its sender and its receiver."""
    links = {name: (i, to) for i, names in enumerate(group._endnames) for to, name in enumerate(names)}
    net = group._cluster.net
    before = net.detain

    def detain(request: labrpc.Request, is_reply: bool) -> bool:
        if not is_reply and request.endname in links and not lets_pass(*links[request.endname]):
            group._cluster._observer.detained(request, is_reply, "dropped")
            return False
        return before is None or before(request, is_reply)

    net.detain = detain
    try:
        yield
    finally:
        net.detain = before


@contextlib.contextmanager
def favouring(group: RaftGroup, server: int) -> Iterator[_Favouring]:
    """A context in which only this server of a group can win an election."""
    cluster = group._cluster
    number = group.numbers[server]
    cluster._note(f"lose the requests to {number} until it sends one, and then all requests of the others", "hold")
    network = _Favouring(server)
    with _intercepting(group, network.lets_pass):
        yield network
    cluster._note("lose no further requests")


class _Favouring:
    """Loses the requests that would keep a server from leading. `sent` counts all requests by sender and receiver."""

    def __init__(self, server: int) -> None:
        self.server = server
        self.sent: Counter[tuple[int, int]] = Counter()
        self._has_sent = False  # whether the server has sent a request

    def lets_pass(self, sender: int, receiver: int) -> bool:
        self.sent[sender, receiver] += 1
        self._has_sent |= sender == self.server
        if sender == self.server or not (self._has_sent or receiver == self.server):
            return True
        time.sleep(LOSS_TIME)
        return False
