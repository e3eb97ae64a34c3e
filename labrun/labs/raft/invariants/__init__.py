"""The invariants of Figure 2, checked on the recorded fields of the Rafts.

A *transition* has the changes of one critical section. The manual calls one that breaks an invariant a *wrong step*.

    confirmation       trusts a field if it has a usual name (`named_fields`), and if the messages agree with it
                       (`agreement`, `log_indices`, `log_doubts`)
    instances          each incarnation of a server, with its messages and the history of these fields
    refutation         checks the sentence of a wrong step against the messages and the results
    the other modules  an invariant is a function that yields the wrong steps of one Instance

An invariant is silent if it needs a field that is not confirmed. It must never accuse a correct Raft, so it judges
the state that a transition leaves behind or that a message relies on, and no state in between. If the messages allow
several fields to be the term, the vote or the log, a transition must be wrong for each of them.

The docstring of an invariant states its property, and then the correct designs that it must not accuse. Its parameter
`server` is one Instance. A name such as `withdrawn-vote` refers to a Raft in tests/harness/tools/correct_rafts.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from labrun.labs.raft.invariants import (
    commit_index,
    consistency_check,
    entries,
    match_index,
    new_entries,
    newer_terms,
    next_index,
    refutation,
    requests,
    restarts,
    storage,
    terms,
)
from labrun.labs.raft.invariants.confirmation import Reading
from labrun.labs.raft.invariants.instances import RaftInstance
from labrun.labs.raft.model.cluster import RaftCall
from labwatch.findings.finding import Finding
from labwatch.findings.state_index import Transition
from labwatch.state.recording import Change


class Invariant(NamedTuple):
    """A check. Any check may expect a critical section to be short, because no thread stalls while it holds a lock."""

    check: Callable[[RaftInstance], Iterable[Finding]]
    is_about_time: bool  # whether it expects a thread to act promptly; in a trial with stalls, it then proves nothing


INVARIANTS = [
    Invariant(terms.older_request_changes_nothing, is_about_time=False),
    Invariant(terms.term_never_decreases, is_about_time=False),
    Invariant(terms.vote_is_constant, is_about_time=False),
    Invariant(terms.voter_is_no_candidate, is_about_time=True),
    Invariant(terms.older_vote_does_not_count, is_about_time=False),
    Invariant(terms.candidate_yields, is_about_time=True),
    Invariant(newer_terms.leader_steps_down, is_about_time=False),
    Invariant(newer_terms.term_of_request_is_adopted, is_about_time=True),
    Invariant(newer_terms.term_of_reply_is_adopted, is_about_time=True),
    Invariant(consistency_check.success_needs_the_entry, is_about_time=False),
    Invariant(match_index.match_is_acknowledged, is_about_time=False),
    Invariant(next_index.next_is_reset, is_about_time=False),
    Invariant(entries.index_keeps_its_entry, is_about_time=False),
    Invariant(commit_index.commit_has_a_reason, is_about_time=False),
    Invariant(commit_index.commit_covers_the_snapshot, is_about_time=False),
    Invariant(new_entries.only_the_leader_creates_entries, is_about_time=False),
]
"""If one transition breaks several invariants, the first of them describes it."""

OF_STATEMENTS = [
    Invariant(requests.candidate_describes_its_log, is_about_time=False),
    Invariant(requests.vote_needs_an_up_to_date_log, is_about_time=False),
    Invariant(requests.leader_sends_its_log, is_about_time=False),
    Invariant(requests.leader_sends_its_commit_index, is_about_time=False),
    Invariant(requests.snapshot_has_its_term, is_about_time=False),
    Invariant(consistency_check.success_stores_the_entries, is_about_time=False),
    Invariant(new_entries.start_returns_its_entry, is_about_time=False),
]
"""The invariants that compare what a server says with the logs.

Correct code says wrong things about a corrupt log. So these count only until a trial's first harmful step.
"""

OF_SAVED_STATE = [
    Invariant(storage.vote_is_saved, is_about_time=False),
    Invariant(storage.entries_are_saved, is_about_time=False),
    Invariant(storage.term_is_saved, is_about_time=False),
    Invariant(storage.saves_keep_their_order, is_about_time=False),
    Invariant(restarts.state_is_restored, is_about_time=True),
    Invariant(restarts.snapshot_is_restored, is_about_time=False),
]
"""The invariants that apply only from part 2C on, and only if some server has saved anything."""


def find_wrong_steps(reading: Reading, *, durable: bool) -> list[Finding]:
    """Return the wrong steps of a trial, in order. `durable` says whether the servers must save their state."""
    invariants = INVARIANTS + OF_STATEMENTS
    has_saves = any(server.saves for server in reading.history.servers.values())
    if durable and has_saves:
        invariants += OF_SAVED_STATE

    wrong_steps = _check(invariants, reading)
    if not wrong_steps:
        return []  # the usual case, which needs no search for alternatives

    # A confirmed field may be only a copy of the real one. So keep the steps that are wrong in every reading.
    for alternative in reading.alternatives():
        also_wrong = {_kind_and_event(step) for step in _check(invariants, alternative)}
        wrong_steps = [step for step in wrong_steps if _kind_and_event(step) in also_wrong]
    return wrong_steps


def _kind_and_event(step: Finding) -> tuple[str, int]:
    """Return a key that is equal for the same wrong step in different readings."""
    return step.kind, step.events[0].number


def _check(invariants: list[Invariant], reading: Reading) -> list[Finding]:
    """Return the wrong steps of one reading in the order of their events, with at most one for each transition."""
    state = reading.state
    wrong_steps = []
    blamed_transitions: set[Transition[RaftCall]] = set()
    for step in _run_invariants(invariants, reading):
        culprit = step.recorded[0]  # a change, or else a decision or a fact that stands for a missing change
        if isinstance(culprit, Change):
            if culprit.time > state.end:
                continue  # the servers run on after a failure in the background, but instances lack those messages
            transition = state.transition_of.get(culprit)  # a change in Make has no transition
            if transition in blamed_transitions:
                continue
            if transition is not None:
                blamed_transitions.add(transition)
        wrong_steps.append(step)
    return sorted(wrong_steps, key=lambda step: step.events[0].number)


def _run_invariants(invariants: list[Invariant], reading: Reading) -> Iterator[Finding]:
    """Yield the findings of the first invariant for all instances, then the findings of the second, and so on."""
    found: list[tuple[Invariant, Finding]] = []
    for invariant in invariants:
        for instance in reading.instances:
            for step in invariant.check(instance):
                if fact := step.refutation or refutation.of_term_and_role(instance, step.events[0]):
                    reading.misread.setdefault(step.kind, fact)
                    continue
                is_doubtful = invariant.is_about_time and bool(reading.state.stalls)
                found.append((invariant, replace(step, certainty="suspected") if is_doubtful else step))

    harmful = [step.events[0].number for _, step in found if step.certainty == "proved" and step.has_effect]
    first_harm = min(harmful, default=math.inf)
    for invariant, step in found:
        # A trial with stalls is long, so the harm of one step has time to spread to correct code.
        may_be_effect = invariant in OF_STATEMENTS or bool(reading.state.stalls)
        if not may_be_effect or step.events[0].number <= first_harm:
            yield step
