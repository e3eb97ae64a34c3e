"""The invariants of Figure 2, checked on the recorded fields of the Rafts. A step is a critical section.

    confirmation, log_indices    trust a field as one of the paper's variables only if the messages agree with it
    instances                    each incarnation of a server, with its messages and the history of these fields
    the other modules            an invariant is a function that yields the WrongSteps of one Instance

An invariant is silent if it needs a field that is not confirmed. It must never accuse a correct Raft, so it judges
the state that a step leaves behind or that a message relies on, and no state in between. If the messages allow several
fields to be the term, a step must be wrong for each of them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from labrun.labs.lab2.model.cluster import RaftCall
from labrun.labs.lab2.model.history import History
from labrun.labs.lab2.steps import commit_index, entries, match_index, newer_terms, restarts, storage, terms
from labrun.labs.lab2.steps.confirmation import readings
from labrun.labs.lab2.steps.instances import Instance
from labrun.labs.lab2.steps.wrong_step import WrongStep
from labrun.labs.lab2.variables import Variables
from labwatch.findings.state_index import StateIndex

Invariant = Callable[[Instance], Iterable[WrongStep]]

INVARIANTS: list[Invariant] = [
    terms.older_request_changes_nothing,
    terms.term_never_decreases,
    terms.vote_is_constant,
    terms.older_vote_does_not_count,
    terms.candidate_yields,
    newer_terms.leader_steps_down,
    newer_terms.term_of_request_is_adopted,
    newer_terms.term_of_reply_is_adopted,
    match_index.match_is_acknowledged,
    entries.index_keeps_its_entry,
    commit_index.commit_has_a_reason,
]
"""If one step breaks several invariants, the first of them describes it."""

OF_SAVED_STATE: list[Invariant] = [
    storage.vote_is_saved,
    storage.entries_are_saved,
    storage.term_is_saved,
    restarts.state_is_restored,
    restarts.snapshot_is_restored,
]


def find_wrong_steps(
    state: StateIndex[RaftCall], history: History, variables: Variables, *, durable: bool
) -> list[WrongStep]:
    """Return the wrong steps of a trial, in order. `durable` says whether the servers must save their state."""
    saves = durable and any(server.saves for server in history.servers.values())
    invariants = [*INVARIANTS, *(OF_SAVED_STATE if saves else ())]
    by_reading = [_check(invariants, instances, state) for instances in readings(state, history, variables)]
    first, *others = by_reading or [[]]
    for found in others:
        places = {(wrong.kind, wrong.event.number) for wrong in found}
        first = [wrong for wrong in first if (wrong.kind, wrong.event.number) in places]
    return first


def _check(invariants: list[Invariant], instances: list[Instance], state: StateIndex[RaftCall]) -> list[WrongStep]:
    found: dict[object, WrongStep] = {}
    for invariant in invariants:
        for wrong in (wrong for instance in instances for wrong in invariant(instance)):
            if wrong.change and wrong.change.time > state.end:
                continue  # the servers run on after a failure in the background, but instances lack those messages
            step = state.step_of.get(wrong.change) if wrong.change else None
            found.setdefault(step or wrong, wrong)
    return sorted(found.values(), key=lambda wrong: wrong.event.number)
