"""Inspect the histories of any trial for the invariants that a hunt checks at its end.

The lab's own tests keep their verdicts. So a passing trial may have a history that no correct solution produces.
"""

from collections.abc import Iterator

from kvraft._harness.history import SHORT_SEARCH, judge
from labrun.labs.shards.controller_harness.invariants import violations
from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labwatch.findings.finding import DEFECT, Finding, detects


@detects("wrong history of the controller", DEFECT)
def wrong_controller_history(trial: ShardedModel) -> Iterator[Finding]:
    if violation := next(violations(trial.evidence.harness.controller_history), None):
        yield Finding(f"{violation.message}: {violation.facts}", certainty="proved")


@detects("not linearizable", DEFECT)
def wrong_history(trial: ShardedModel) -> Iterator[Finding]:
    judgement = judge(trial.evidence.harness.history, SHORT_SEARCH)
    if judgement.verdict == "illegal":
        yield Finding(f"the history is not linearizable: {judgement.explanation}", certainty="proved")
