"""Show the loop in which a server floods another group or the controller (labrun.trials.floods)."""

from __future__ import annotations

import statistics
from collections.abc import Iterator

from labrun.labs.lab4.diagnoses.sharded_model import ShardedModel
from labwatch.findings.finding import DEFECT, FLOOD, Finding, detects


@detects(FLOOD, DEFECT)
def flood_between_groups(trial: ShardedModel) -> Iterator[Finding]:
    """A flood of Calls to another group has ended a scenario."""
    evidence = trial.evidence
    if evidence.failure != "flood" or evidence.error is None:
        return
    sender, receiver = evidence.error.servers
    if any(sender in group and receiver in group for group in evidence.journal.groups):
        return
    requests = [call.sent for call in trial.calls.values() if (call.sent.server, call.sent.to) == (sender, receiver)]
    if not requests:
        return
    method = statistics.mode(sent.method_name for sent in requests)
    repeated = [sent for sent in requests if sent.method_name == method]
    yield Finding(
        f"server {sender} sent {method} to server {receiver} {len(repeated)} times",
        "does its loop pause after each attempt, and end when the request is no longer needed?",
        servers=[sender, receiver],
        times=[repeated[-1].time],
        lines=trial.lines_that_sent(repeated),
    )
