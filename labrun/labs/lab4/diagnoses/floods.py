"""Show the loop in which a server floods another group or the controller (labrun.trials.floods)."""

from __future__ import annotations

import statistics
from collections.abc import Iterator

from labrun.labs.lab4.diagnoses.sharded_model import ShardedModel
from labwatch.findings.finding import DEFECT, FLOOD, Finding, detects
from labwatch.journal import Sent
from labwatch.source.lines import Line

MAX_LINES = 3  # the Call, and the callers among which its loop probably is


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
        lines=_own_stack(trial, repeated)[:MAX_LINES],
    )


def _own_stack(trial: ShardedModel, requests: list[Sent]) -> list[Line]:
    """Return the solution's lines that sent the last recorded one of these requests, the innermost first."""
    recording = trial.evidence.recording
    if recording is None:
        return []
    for sent in reversed(requests):
        if origin := recording.origins.get(sent.number):
            return [line for line in origin.stack if line.file not in trial.evidence.references]
    return []
