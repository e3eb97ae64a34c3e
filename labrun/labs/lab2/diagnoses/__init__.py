"""The detectors of a Raft's mistakes, with causes before their effects (labwatch.findings).

A detector that needs something unknown, such as a field with another name than in the paper, yields nothing. Nothing
proves that an observation made the test fail, so the lab calls it a likely cause.
"""

from __future__ import annotations

from labrun.labs.lab2.diagnoses import (
    applying,
    interface,
    persistence,
    rules,
    stages,
    threads,
    traffic,
    wrong_steps,
)
from labrun.labs.lab2.diagnoses.raft_model import RaftModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.finding import Detector, only_if

MISTAKES: list[Detector[RaftModel]] = [
    interface.empty_handler,
    threads.long_sleep,
    threads.uncancelled_timers,
    interface.wrong_return_value,
    interface.wrong_term_from_start,
    interface.placeholder_sent,
    interface.wrong_first_index,
    interface.ignored_message,
    persistence.nothing_saved,
    wrong_steps.first_wrong_step(
        interface.start_on_a_follower,
        persistence.forgot_in_a_crash,
        applying.snapshot_not_saved,
        rules.broken_rule,
        rules.older_snapshot,
        applying.applied_another_command,
        applying.different_commands,
        applying.snapshot_rolled_back,
        applying.applied_out_of_order,
        applying.rejected_message,
    ),
    stages.repeated_exchange,
]
"""Mistakes that no service can cause."""

SYMPTOMS: list[Detector[RaftModel]] = [
    threads.snapshot_hangs,
    traffic.calls_itself,
    rules.warning,
    threads.slow_handlers,
    threads.full_pool,
    threads.waits_for_a_call,
]
"""Reasons why a Raft makes slow progress. They say more than the stage at which it stops."""

DETECTORS: list[Detector[RaftModel]] = [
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
    *only_if(traffic.is_flood_the_failure, traffic.flood),
    stages.untrimmed_log,
    stages.stalled_stage,
    interface.unknown_names,
]

INSPECTIONS: list[Detector[RaftModel]] = [wrong_steps.every_wrong_step, *general.INSPECTIONS]
"""The detectors of --inspect, which also get trials that have passed."""
