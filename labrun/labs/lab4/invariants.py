"""The invariants that a hunt checks at its end, as inspections of any trial's histories.

The lab's own tests keep their verdicts. So a passing trial may have a history that no correct solution produces.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from kvraft._harness.history import SHORT_SEARCH, judge
from labwatch.findings.examined_trial import AnyTrial
from labwatch.findings.finding import DEFECT, Finding, detects
from shardctrler._harness.invariants import violations


@detects("broken invariant of the controller", DEFECT)
def wrong_controller_history(trial: AnyTrial) -> Iterator[Finding]:
    for violation in itertools.islice(violations(trial.evidence.harness.controller_history), 1):
        yield Finding(f"{violation.message} ({violation.facts})", certainty="proved")


@detects("not linearizable", DEFECT)
def wrong_history(trial: AnyTrial) -> Iterator[Finding]:
    judgement = judge(trial.evidence.harness.history, SHORT_SEARCH)
    if judgement.verdict == "illegal":
        yield Finding(f"the history is not linearizable: {judgement.explanation}", certainty="proved")
