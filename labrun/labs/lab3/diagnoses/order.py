"""The diagnoses of lab 3, and the order in which they are tried.

No service can work on a faulty Raft. So if the trial shows a fault of the Raft, this is the cause, and the service is
not blamed.
"""

from __future__ import annotations

from labrun.labs.lab2.diagnoses import applying, elections, interface, leaders, persistence, replication, rules
from labrun.labs.lab2.diagnoses import order as lab2
from labrun.labs.lab2.diagnoses.common import first_message
from labrun.labs.lab2.model.trial_index import ServiceEvidence, TrialIndex
from labrun.labs.lab3.diagnoses import service_progress, service_results
from labrun.labs.lab3.service_index import ServiceIndex

RAFT_FAULTS: lab2.Diagnoses = (
    replication.next_index_below_1,
    interface.start_on_a_follower,
    rules.broken_rule,
    replication.removed_accepted_entries,
    interface.wrong_return_value,
    interface.wrong_term_from_start,
    interface.wrong_first_index,
    interface.ignored_message,
    elections.claims_to_lead,
    elections.leader_without_votes,
    leaders.kept_leading,
    leaders.obeyed_older_leader,
    persistence.nothing_saved,
    persistence.forgot_in_a_crash,
    replication.accepted_beyond_its_log,
    replication.committed_too_early,
    applying.different_commands,
    applying.snapshot_not_saved,
    applying.older_snapshot_saved,
    applying.applied_out_of_order,
)
"""Faults that no service can cause."""

OF_EITHER_HALF: lab2.Diagnoses = (
    *lab2.LOCKS,
    interface.undeclared_field,
    interface.reused_reply,
)
"""Mistakes whose message names the line or the class, so that it shows which half has them."""

SERVICE_FAULTS = (
    service_results.answered_in_minority,
    service_progress.saved_data_grows,
    service_progress.source_waits_with_lock,
    service_progress.waits_with_lock,
    service_progress.slow_step,
    service_progress.service_stopped_reading,
    service_progress.handler_waits,
    service_progress.clerk_retries_in_vain,
    service_results.clerk_sent_nothing,
    service_results.contradicted_get,
    service_results.write_returned_early,
)

STALLED_RAFT: lab2.Diagnoses = (
    elections.no_candidates,
    elections.election_in_term_0,
    leaders.rare_heartbeats,
    replication.no_entries_sent,
    elections.heartbeats_do_not_reset_the_timer,
    elections.newer_log_refused,
    elections.no_votes_granted,
    elections.voters_never_stand,
    elections.split_votes,
    elections.no_election_without_a_leader,
    applying.nothing_applied,
    replication.everything_refused,
    replication.majority_not_committed,
    applying.no_snapshots_sent,
    replication.backs_up_in_small_steps,
    elections.needless_elections,
    elections.no_lasting_leader,
)
"""Reasons why a Raft makes no progress. They are tried if an operation hangs, and nothing else explains that."""


def likely_in_lab_3(trial: TrialIndex, evidence: ServiceEvidence) -> list[str]:
    service = ServiceIndex(trial, evidence)
    if empty := first_message([persistence.decoded_empty_state, persistence.decoded_none], trial):
        return empty
    if pitfall := first_message(lab2.PITFALLS, trial):
        return _in_raft(pitfall)
    two_commands = any(broken.rule == "two commands" for broken in trial.evidence.broken[:1])
    if two_commands and (changed := first_message([service_results.changed_command], service)):
        return changed  # in this way, a service makes a correct Raft break a rule
    found = first_message(OF_EITHER_HALF, trial)
    if fault := first_message(RAFT_FAULTS, trial):
        return found + _in_raft(fault)
    if trial.evidence.broken or first_message(lab2.LOCKS, trial):
        return found
    found += first_message(SERVICE_FAULTS, service)
    if not found and service_progress.hanging(service):
        return _in_raft(lab2.first_symptom(trial, STALLED_RAFT))
    return found


def _in_raft(causes: list[str]) -> list[str]:
    return [f"in the Raft: {cause}" for cause in causes]
