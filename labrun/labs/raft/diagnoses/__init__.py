"""The detectors of a Raft's mistakes, with causes before their effects (labwatch.findings).

A new `diagnosis` in any file of this folder gets a RaftModel. Its family is PITFALL, DEFECT, WRONG_STEP or SYMPTOM.

A detector that needs something unknown, such as a field with another name than in the paper, yields nothing. Nothing
proves that an observation made the test fail, so the lab calls it a likely cause.
"""

from labrun.labs.raft.diagnoses import (
    applying,
    interface,
    logs_table,
    persistence,
    rules,
    stages,
    threads,
    traffic,
    wrong_steps,
)
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.findings.finding import DEFECT, PITFALL, SYMPTOM, WRONG_STEP, Detector, diagnoses_in, only_if

MISTAKES: list[Detector[RaftModel]] = [
    *diagnoses_in(__name__, PITFALL),
    *diagnoses_in(__name__, DEFECT),
    wrong_steps.first_wrong_step(  # if several steps are in one event, the first one here counts
        interface.start_on_a_follower,
        persistence.forgot_in_a_crash,
        applying.snapshot_not_saved,
        rules.broken_rule,
        rules.older_snapshot,
        applying.applied_another_command,
        applying.snapshot_rolled_back,
        *diagnoses_in(__name__, WRONG_STEP),
    ),
    stages.repeated_exchange,
]
"""Mistakes that no service can cause."""

SYMPTOMS: list[Detector[RaftModel]] = [
    threads.snapshot_hangs,
    traffic.calls_itself,
    rules.warning,
    *diagnoses_in(__name__, SYMPTOM),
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
    logs_table.logs_table,
]

INSPECTIONS: list[Detector[RaftModel]] = [wrong_steps.every_wrong_step, *general.INSPECTIONS]
"""The detectors of --inspect, which also get trials that have passed."""
