"""The invariants of Figure 2, checked on the recorded fields of the Rafts.

A *transition* has the changes of one critical section. The manual calls one that breaks an invariant a *wrong step*.

    confirmation       trusts a field if it has a usual name (`named_fields`), and if the messages agree with it
                       (`agreement`, `log_indices`)
    instances          each incarnation of a server, with its messages and the history of these fields
    the other modules  an invariant is a function that yields the wrong steps of one Instance

An invariant is silent if it needs a field that is not confirmed. It must never accuse a correct Raft, so it judges
the state that a transition leaves behind or that a message relies on, and no state in between. If the messages allow
several fields to be the term, the vote or the log, a transition must be wrong for each of them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from labrun.labs.lab2.invariants import (
    commit_index,
    entries,
    match_index,
    newer_terms,
    next_index,
    restarts,
    storage,
    terms,
)
from labrun.labs.lab2.invariants.confirmation import Reading
from labrun.labs.lab2.invariants.instances import Instance
from labwatch.findings.finding import Finding
from labwatch.state.recording import Change

Invariant = Callable[[Instance], Iterable[Finding]]

INVARIANTS: list[Invariant] = [
    terms.older_request_changes_nothing,
    terms.term_never_decreases,
    terms.vote_is_constant,
    terms.voter_is_no_candidate,
    terms.older_vote_does_not_count,
    terms.candidate_yields,
    newer_terms.leader_steps_down,
    newer_terms.term_of_request_is_adopted,
    newer_terms.term_of_reply_is_adopted,
    match_index.match_is_acknowledged,
    next_index.next_is_reset,
    entries.index_keeps_its_entry,
    commit_index.commit_has_a_reason,
]
"""If one transition breaks several invariants, the first of them describes it."""

OF_SAVED_STATE: list[Invariant] = [
    storage.vote_is_saved,
    storage.entries_are_saved,
    storage.term_is_saved,
    restarts.state_is_restored,
    restarts.snapshot_is_restored,
]


def find_wrong_steps(reading: Reading, *, durable: bool) -> list[Finding]:
    """Return the wrong steps of a trial, in order. `durable` says whether the servers must save their state."""
    saves = durable and any(server.saves for server in reading.history.servers.values())
    invariants = [*INVARIANTS, *(OF_SAVED_STATE if saves else ())]
    wrong_steps = _check(invariants, reading)
    if not wrong_steps:
        return []
    for alternative in reading.alternatives():
        places = {(wrong.kind, wrong.events[0].number) for wrong in _check(invariants, alternative)}
        wrong_steps = [wrong for wrong in wrong_steps if (wrong.kind, wrong.events[0].number) in places]
    return wrong_steps


def _check(invariants: list[Invariant], reading: Reading) -> list[Finding]:
    state = reading.state
    found: dict[object, Finding] = {}
    for invariant in invariants:
        for wrong in (wrong for instance in reading.instances for wrong in invariant(instance)):
            change = wrong.recorded[0] if isinstance(wrong.recorded[0], Change) else None
            if change and change.time > state.end:
                continue  # the servers run on after a failure in the background, but instances lack those messages
            transition = state.transition_of.get(change) if change else None
            found.setdefault(transition or id(wrong), wrong)
    return sorted(found.values(), key=lambda wrong: wrong.events[0].number)
