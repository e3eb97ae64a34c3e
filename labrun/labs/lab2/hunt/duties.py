"""The duties that a scenario has put in question, and the servers that must show them (raft._harness.scenarios.duties).

A cluster works for as long as one server can lead. So the last check of a scenario misses a server whose threads have
ended, or whose flags are stuck, since it changed its role. Each duty takes time to check, so one server stands for all
that have gone through the same change.
"""

from __future__ import annotations

from collections.abc import Callable

from labrun.labs.lab2.model.likely import LikelyModel

Change = Callable[[LikelyModel, int], bool]
"""Tells whether a server has gone through a change."""


def has_stepped_down(view: LikelyModel, server: int) -> bool:
    return any(term < view.servers[server].term for term in _terms_led(view, server))


def has_restarted(view: LikelyModel, server: int) -> bool:
    return view.servers[server].has_restarted


def has_lost_an_election(view: LikelyModel, server: int) -> bool:
    return not has_restarted(view, server) and view.servers[server].timeouts > len(_terms_led(view, server))


def has_installed_a_snapshot(view: LikelyModel, server: int) -> bool:
    return view.servers[server].offered > 0


def _terms_led(view: LikelyModel, server: int) -> list[int]:
    """Return the terms that a server has led since it was last started."""
    leaders = (leader for leader in view.known.leader_of.values() if leader.server == server)
    return [leader.term for leader in leaders if leader.first.number > view.servers[server].started]


CHANGES: tuple[Change, ...] = (has_stepped_down, has_restarted, has_installed_a_snapshot, has_lost_an_election)
"""After each of these changes, a server must still be able to start an election, win it, lead and commit."""


def servers_to_lead(view: LikelyModel, servers: int) -> list[int]:
    """Return few servers that together have gone through all changes of the scenario.

    The current leader has just passed the last check, so its own changes are no longer in question.
    """
    changes_of = {i: {change for change in CHANGES if change(view, i)} for i in range(servers)}
    chosen = [] if view.leader is None else [view.leader]
    for change in CHANGES:
        concerned = [i for i, changes in changes_of.items() if change in changes]
        if concerned and set(concerned).isdisjoint(chosen):
            chosen.append(max(concerned, key=lambda i: len(changes_of[i])))
    return [i for i in chosen if i != view.leader]
