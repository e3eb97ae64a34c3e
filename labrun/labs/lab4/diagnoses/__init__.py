"""The detectors of lab 4, with causes before their effects (labwatch.findings).

Most are those of labs 2 and 3, which look at each group by itself. Lab 3's detectors that take a refusal, or a write
without an effect, for a mistake are left out: a group rightly does both for a key that it does not serve.
"""

from __future__ import annotations

from labrun.labs.lab2 import diagnoses as raft
from labrun.labs.lab2.diagnoses.stages import untrimmed_log
from labrun.labs.lab3.diagnoses import commands, of_raft, of_service, replicated_state, service_progress, unwritten
from labrun.labs.lab4.diagnoses import configurations, hangs, histories, results
from labrun.labs.lab4.diagnoses.sharded_model import GroupModel, ShardedModel
from labwatch import detectors as general
from labwatch.detectors import circumstances, locks
from labwatch.detectors.waits import has_stalled
from labwatch.findings.finding import Detector, only_if
from labwatch.grouped_model import in_each_group

OF_SAVED_DATA: list[Detector[GroupModel]] = [*of_service(service_progress.saved_data_grows), untrimmed_log]

DETECTORS: list[Detector[ShardedModel]] = [
    *general.WITHOUT_JOURNAL,
    circumstances.incomplete_journal,
    *general.PITFALLS,
    *in_each_group(*of_service(unwritten.unwritten_part)),
    *general.DEFECTS,
    locks.call_with_lock_held,
    *in_each_group(commands.changed_in_log, *of_raft(*raft.MISTAKES)),
    *in_each_group(*of_service(replicated_state.changed_by_another_thread)),
    *in_each_group(*only_if(GroupModel.has_saved_too_much, *OF_SAVED_DATA)),
    *general.WAITS,
    *only_if(has_stalled, locks.call_blocks_handlers),
    *in_each_group(*general.DISTORTIONS),
    results.saved_too_much,
    configurations.wrong_configuration,
    results.wrong_result,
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
