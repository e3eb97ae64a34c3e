"""Choose the facts for a failed trial."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain

from labrun.labs.lab2.facts.applying import different_commands, rejected_message, wrong_order
from labrun.labs.lab2.facts.broken_rules import changes_behind_rule
from labrun.labs.lab2.facts.lost_state import Variables, lost_in_restart, removed_entries, shared_objects
from labrun.labs.lab2.facts.progress import Progress, log_not_trimmed
from labrun.labs.lab2.model.trial_index import TrialIndex
from labrun.labs.lab2.variables import find_variables
from labrun.labs.lab2.variables.behaviour import observe
from labwatch.facts.exceptions import state_at_exception
from labwatch.facts.excess import expired_wait, frequent_rpcs
from labwatch.facts.state_index import StateIndex
from labwatch.findings.fact import Fact, as_lines
from labwatch.state.recording import Recording

RPC_COUNTS = ("RPCs for election", "RPCs for entries", "RPCs while idle", "RPC bytes")
WITHOUT_STATE = ("too slow", "snapshot too large")
"""Kinds of failures that no change of a field explains."""


def choose_facts(recording: Recording, trial: TrialIndex) -> list[str]:
    """Return at most six lines, in the order of time."""
    state = StateIndex(recording, trial)
    shared = list(shared_objects(state))
    if recording.raised is not None or trial.evidence.journal.dropped:  # the other choices need all events
        return as_lines(chain(shared, state_at_exception(state)))
    variables = find_variables(trial.source, observe(state))
    lost = _first(removed_entries(state, variables), lost_in_restart(state, variables))
    choices = changes_behind_rule, wrong_order, different_commands, rejected_message
    unsafe = _first(*(choose(state, variables) for choose in choices))
    return as_lines(chain(shared, lost + unsafe or _facts_of_failure(state, variables)))


def _facts_of_failure(state: StateIndex, variables: Variables) -> Iterator[Fact]:
    """The facts for a failure in which no Raft has visibly done anything unsafe."""
    evidence = state.trial.evidence
    if evidence.failure in WITHOUT_STATE or evidence.call or evidence.self_deadlocks:
        return
    yield from expired_wait(state)
    if evidence.failure in RPC_COUNTS:
        yield from frequent_rpcs(state)
    elif evidence.failure == "log too large":
        yield from log_not_trimmed(state, variables)
    elif evidence.service is not None:
        from labrun.labs.lab3.facts import facts_of_service  # here, because lab 2 must work without the package kvraft

        yield from _first(facts_of_service(state, evidence.service), Progress(state, variables).facts())
    elif evidence.failure != "no return":  # that message has the threads and their lines
        yield from Progress(state, variables).facts()


def _first(*choices: Iterable[Fact]) -> list[Fact]:
    """The facts of the first choice that has some."""
    return next(filter(None, map(list, choices)), [])
