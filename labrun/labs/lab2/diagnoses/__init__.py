"""The detectors of a Raft's mistakes, with causes before their effects (labwatch.findings).

A detector that needs something unknown, such as a field with another name than in the paper, yields nothing. Nothing
proves that an observation made the test fail, so the lab calls it a likely cause.
"""

from __future__ import annotations

from labrun.labs.lab2.diagnoses import (
    applying,
    duties,
    elections,
    interface,
    leaders,
    persistence,
    progress,
    replication,
    rules,
    threads,
    traffic,
    wrong_steps,
)
from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.finding import Detector, only_if

MISTAKES: list[Detector[TrialIndex]] = [
    elections.milliseconds_for_seconds,
    elections.election_storm,
    interface.wrong_return_value,
    interface.wrong_term_from_start,
    interface.wrong_first_index,
    interface.ignored_message,
    replication.next_index_below_1,
    persistence.nothing_saved,
    wrong_steps.first_wrong_step(
        interface.start_on_a_follower,
        elections.claims_to_lead,
        persistence.forgot_in_a_crash,
        replication.accepted_beyond_its_log,
        applying.applied_too_early,
        applying.snapshot_not_saved,
        rules.broken_rule,
        rules.older_snapshot,
        applying.different_commands,
        applying.applied_out_of_order,
        applying.rejected_message,
    ),
]
"""Mistakes that no service can cause."""

SYMPTOMS: list[Detector[TrialIndex]] = [
    threads.delayed_calls,
    rules.warning,
    threads.slow_handlers,
    threads.waits_for_a_call,
    duties.stands_no_more,
    duties.neglected_peer,
    elections.no_candidates,
    elections.election_in_term_0,
    elections.winner_does_not_lead,
    leaders.no_heartbeats,
    leaders.rare_heartbeats,
    replication.no_entries_sent,
    elections.newer_log_refused,
    elections.no_votes_granted,
    elections.voters_never_stand,
    elections.split_votes,
    leaders.heartbeats_to_itself,
    elections.no_election_without_a_leader,
    applying.nothing_applied,
    replication.everything_refused,
    replication.no_op_sent,
    replication.majority_not_committed,
    applying.no_snapshots_sent,
    applying.log_not_trimmed,
    replication.lost_call_taken_for_refusal,
    replication.backs_up_in_small_steps,
    replication.entries_sent_again,
    elections.simultaneous_candidates,
    replication.entry_of_older_term_waits,
    elections.heartbeats_pause,
]
"""Reasons why a Raft makes no progress, or makes it slowly."""

DETECTORS: list[Detector[TrialIndex]] = [
    *general.WITHOUT_JOURNAL,
    *only_if(lambda trial: trial.evidence.journal.dropped, traffic.flood),
    circumstances.incomplete_journal,
    *general.PITFALLS,
    *general.DEFECTS,
    locks.call_with_lock_held,
    *MISTAKES,
    *general.DISTORTIONS,
    *general.WAITS,
    *SYMPTOMS,
    *general.WAITING_LOOPS,
    traffic.flood,
    progress.untrimmed_log,
    progress.stalled_stage,
    interface.unknown_names,
]

INSPECTIONS: list[Detector[TrialIndex]] = [wrong_steps.every_wrong_step, *general.INSPECTIONS]
"""The detectors of --inspect, which also get trials that have passed."""
