"""The diagnoses of a Raft, and the order in which they are tried."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from labrun.labs.lab2.diagnoses import (
    applying,
    elections,
    interface,
    leaders,
    persistence,
    pitfalls,
    replication,
    rpc_counts,
    rules,
    threads,
)
from labrun.labs.lab2.diagnoses.common import REACTION_TIME, first_message
from labrun.labs.lab2.model.trial_index import TrialIndex

Diagnoses = tuple[Callable[[TrialIndex], Iterator[str]], ...]

LOCKS: Diagnoses = (threads.call_with_lock_held, threads.lock_taken_twice)
"""While threads wait for each other, nothing else can work: if one of these applies, the symptoms are left out."""

PITFALLS: Diagnoses = (
    persistence.decoded_empty_state,
    persistence.decoded_none,
    pitfalls.untyped_field,
    pitfalls.lost_reply,
    pitfalls.decoded_dicts,
    pitfalls.late_binding,
    pitfalls.called_target,
    pitfalls.unreleased_lock,
    pitfalls.milliseconds_for_seconds,
    elections.election_storm,
)
"""Python mistakes that explain everything else. If one of these applies, it is the only cause."""

DEFECTS: Diagnoses = (
    interface.reused_reply,
    interface.start_on_a_follower,
    replication.next_index_below_1,
    rules.broken_rule,
    replication.removed_accepted_entries,
    *LOCKS,
    interface.wrong_return_value,
    interface.wrong_term_from_start,
    interface.wrong_first_index,
    interface.ignored_message,
    interface.undeclared_field,
)
"""Mistakes, whatever else happened in the trial."""

SYMPTOMS: Diagnoses = (
    threads.slow_handlers,
    threads.calls_wait_for_calls,
    threads.silent_during_a_call,
    elections.no_candidates,
    elections.election_in_term_0,
    elections.claims_to_lead,
    elections.leader_without_votes,
    elections.winner_does_not_lead,
    leaders.no_heartbeats,
    leaders.rare_heartbeats,
    replication.no_entries_sent,
    leaders.too_many_heartbeats,
    elections.heartbeats_do_not_reset_the_timer,
    elections.term_of_request_ignored,
    elections.newer_log_refused,
    elections.no_votes_granted,
    elections.voters_never_stand,
    elections.split_votes,
    leaders.heartbeats_to_itself,
    elections.no_election_without_a_leader,
    leaders.kept_leading,
    leaders.newer_term_ignored,
    leaders.obeyed_older_leader,
    persistence.nothing_saved,
    persistence.forgot_in_a_crash,
    applying.nothing_applied,
    replication.everything_refused,
    replication.no_op_sent,
    replication.majority_not_committed,
    replication.accepted_beyond_its_log,
    replication.committed_too_early,
    replication.entry_added_twice,
    replication.entry_differs_from_leader,
    applying.snapshot_not_saved,
    applying.older_snapshot_saved,
    applying.no_snapshots_sent,
    applying.applied_out_of_order,
    applying.log_not_trimmed,
    replication.lost_call_taken_for_refusal,
    replication.backs_up_in_small_steps,
    replication.entries_sent_again,
    elections.leader_became_candidate,
    elections.simultaneous_candidates,
    replication.entry_of_older_term_waits,
    elections.needless_elections,
)
"""Observations that point at a mistake. Only the first one is shown, because it may cause the others."""

TIMEOUTS: Diagnoses = (
    leaders.rare_heartbeats,
    elections.heartbeats_do_not_reset_the_timer,
    elections.split_votes,
    elections.no_election_without_a_leader,
    elections.simultaneous_candidates,
    elections.needless_elections,
    replication.entry_of_older_term_waits,
)
"""Symptoms of wrong timeouts.

They are left out if the solution's own threads or a hunt delay its messages, or if an exception has ended the trial.
"""


def likely_in_lab_2(trial: TrialIndex) -> list[str]:
    if pitfall := first_message(PITFALLS, trial):
        return pitfall
    found = [message for diagnose in DEFECTS for message in first_message([diagnose], trial)]
    found += first_symptom(trial, SYMPTOMS)
    if not set(first_message([leaders.too_many_heartbeats], trial)) & set(found):  # which names the Call, too
        found += first_message([rpc_counts.surplus_rpcs], trial)
    return found or first_symptom(trial, (interface.unknown_names,))


def first_symptom(trial: TrialIndex, symptoms: Diagnoses) -> list[str]:
    """The first message of those symptoms that can be trusted in this trial, or an empty list."""
    # While a process stands still, its servers look like ones that do not react.
    if first_message(LOCKS, trial) or max(trial.standstills(), default=0.0) >= REACTION_TIME:
        return []
    if trial.evidence.has_busy_loop and trial.evidence.failure == "no return":
        return []  # the loop holds the lock
    error = trial.evidence.error
    has_raised = error and error.line and trial.source.has_file(error.line.file)
    left_out = TIMEOUTS if has_raised or trial.evidence.holds_messages or threads.delay_messages(trial) else ()
    if trial.evidence.has_busy_loop:
        left_out = (*TIMEOUTS, threads.calls_wait_for_calls, threads.silent_during_a_call)
    return first_message([diagnose for diagnose in symptoms if diagnose not in left_out], trial)
