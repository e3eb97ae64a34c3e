"""The detectors of lab 4, with causes before their effects (labwatch.findings).

The detectors of labs 2 and 3 explain a mistake inside one group. This package adds what concerns configurations and
moves. A new `diagnosis` in any of its files gets a ShardedModel, and its family is PITFALL, DEFECT or SYMPTOM.
"""

from labrun.labs.raft import diagnoses as raft
from labrun.labs.raft.diagnoses.stages import untrimmed_log
from labrun.labs.service.diagnoses import (
    DISTORTIONS,
    MISTAKES_OF_SERVICE,
    WRONG_EFFECTS,
    commands,
    of_raft,
    of_service,
    of_wrong_result,
    replicated_state,
    service_progress,
    trail,
    wrong_answers,
    wrong_effects,
)
from labrun.labs.service.diagnoses.raft_below import suspects_raft
from labrun.labs.shards.diagnoses import floods, hangs, histories, results
from labrun.labs.shards.diagnoses.sharded_model import GroupModel, ShardedModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.detectors.waits import has_stalled
from labwatch.findings.finding import (
    DEFECT,
    PITFALL,
    SYMPTOM,
    Detector,
    Finding,
    about_operation,
    detects,
    diagnoses_in,
    only_if,
)
from labwatch.grouped_model import in_each_group


@detects(replicated_state.OUTSIDE_THE_LOG, DEFECT)
def changed_outside_the_log(trial: ShardedModel) -> list[Finding]:
    """The earliest change comes first."""
    findings = []
    for group in trial.of_groups.values():
        for finding in replicated_state.changed_by_another_thread(group.service, trial.wrong_result, trial.scene):
            findings.append(group.with_name(finding))
    return sorted(findings, key=lambda finding: finding.times[0])


def suspects_a_raft(trial: ShardedModel) -> bool:
    return any(suspects_raft(group) for group in trial.of_groups.values())


OF_SAVED_DATA: list[Detector[GroupModel]] = [*of_service(service_progress.saved_data_grows), untrimmed_log]

OF_WRONG_RESULT: list[Detector[ShardedModel]] = [
    *of_wrong_result(wrong_effects.field_lost_in_snapshot),
    results.executed_in_two_groups,
    *of_wrong_result(*WRONG_EFFECTS),
    *diagnoses_in(__name__, SYMPTOM),
]

DETECTORS: list[Detector[ShardedModel]] = [
    *general.WITHOUT_JOURNAL,
    floods.flood_between_groups,
    circumstances.incomplete_journal,
    hangs.states_of_groups,
    *general.PITFALLS,
    *in_each_group(*of_service(*MISTAKES_OF_SERVICE)),
    *general.DEFECTS,
    *diagnoses_in(__name__, PITFALL, DEFECT),
    locks.call_with_lock_held,
    *in_each_group(commands.changed_in_log, *of_raft(*raft.MISTAKES)),
    *about_operation(*of_wrong_result(wrong_answers.wrong_answer)),
    changed_outside_the_log,
    *in_each_group(*only_if(GroupModel.has_saved_too_much, *OF_SAVED_DATA)),
    *general.WAITS,
    *only_if(has_stalled, locks.call_blocks_handlers),
    results.saved_too_much,
    *about_operation(*OF_WRONG_RESULT),
    *of_wrong_result(trail.unexplained_result),
    *in_each_group(*DISTORTIONS),
    hangs.hanging_operation,
]

INSPECTIONS: list[Detector[ShardedModel]] = [
    *in_each_group(*of_raft(raft.wrong_steps.every_wrong_step), commands.changed_in_log),
    histories.wrong_controller_history,
    histories.wrong_history,
    locks.call_blocks_handlers,
    *general.INSPECTIONS,
]
"""The detectors of --inspect, which also get trials that have passed."""
