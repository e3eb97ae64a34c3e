"""The states for which steps wait. Each function here is a kind of step, and gets the step's connected servers."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from labrpc.harness.wording import named_servers
from labrun.hunt.steps import WAIT, Step
from labrun.labs.lab2.model.likely import LikelyModel, LikelyServer, Log, snapshot_index

ELECTION_LIMIT = Step("wait", timeouts=6)
TIMEOUT_LIMIT = Step("wait", timeouts=2)
REPLICATION_LIMIT = Step("wait", beats=20)  # a leader may back up by one entry at each heartbeat
REPLICATION_GUESS = Step("wait", beats=2)  # in place of a wait, if the messages do not show the logs


class State(NamedTuple):
    text: str  # completes "wait until ..."
    is_reached: Callable[[], bool]
    limit: Step  # its pause is the longest wait

    @property
    def needs_the_leader(self) -> bool:
        """Whether only the leader's Calls can bring the state about."""
        return self.limit in (REPLICATION_LIMIT, REPLICATION_GUESS)


def await_leader(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """One of the servers leads the newest term."""
    return _leader(step, view, servers, "there is a leader", elections=1)


def await_election(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """One of the servers wins another election."""
    return _leader(step, view, servers, "there is a new leader", elections=view.elections + 1)


def await_timeout(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """Each of the servers starts another election, unless it leads."""
    before = {i: view.servers[i].timeouts for i in servers if not view.servers[i].leads}
    text = f"the election timer expires on {named_servers(before)}"
    return State(text, lambda: all(view.servers[i].timeouts > count for i, count in before.items()), TIMEOUT_LIMIT)


def await_entry(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """The servers have the leader's entry at the step's index, or else its last entry."""
    log = _leaders_log(view)[: step.at or None]
    is_reached = _each(view, servers, lambda server: server.log[: len(log)] == log)
    return State(f"entry {len(log)} is on {named_servers(servers)}", is_reached, _limit_for_messages(view))


def await_snapshot(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """A snapshot up to the step's index, or else any snapshot, has reached the servers."""
    is_reached = _each(view, servers, lambda server: server.offered >= max(1, step.at))
    return State(f"a snapshot reaches {named_servers(servers)}", is_reached, _limit_for_messages(view))


def await_sent(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """The step's index is on its way to the servers: in a snapshot if the step's method says so, or else in entries."""
    in_snapshot = step.method == "InstallSnapshot"

    def is_sent_to(i: int) -> bool:
        calls = [call for call in view.known.open_calls.values() if call.sent.to == i and not call.began]
        if in_snapshot:
            return max([view.servers[i].offered, *(snapshot_index(call) or 0 for call in calls)]) >= step.at
        return any((call.args.last or 0) >= step.at for call in calls)

    text = f"{'a snapshot with entry' if in_snapshot else 'entry'} {step.at} is sent to {named_servers(servers)}"
    return State(text, lambda: all(map(is_sent_to, servers)), _limit_for_messages(view))


def await_applied(step: Step, view: LikelyModel, servers: list[int]) -> State:
    """The services of the servers have received the step's index, or else the leader's last one."""
    index = step.at or len(_leaders_log(view))
    is_reached = _each(view, servers, lambda server: server.applied >= index)
    return State(f"entry {index} is applied on {named_servers(servers)}", is_reached, REPLICATION_LIMIT)


WAITS = {
    wait.__name__: wait
    for wait in (await_leader, await_election, await_timeout, await_entry, await_snapshot, await_sent, await_applied)
}
"""By kind of step."""


def _leader(step: Step, view: LikelyModel, servers: list[int], text: str, *, elections: int) -> State:
    def is_reached() -> bool:
        return view.elections >= elections and view.leader in servers and view.servers[view.leader].leads

    if step.roles:
        text = f"server {' or '.join(map(str, servers))} leads"
    return State(text, is_reached, ELECTION_LIMIT if servers else WAIT)


def _each(view: LikelyModel, servers: list[int], test: Callable[[LikelyServer], bool]) -> Callable[[], bool]:
    return lambda: all(test(view.servers[i]) for i in servers)


def _leaders_log(view: LikelyModel) -> Log:
    return () if view.leader is None else view.servers[view.leader].log


def _limit_for_messages(view: LikelyModel) -> Step:
    return REPLICATION_LIMIT if view.knows_logs else REPLICATION_GUESS
