"""Show the loop or the threads with which a server floods another group or the controller (labrun.run.floods)."""

import statistics
from collections.abc import Iterator, Sequence

from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labwatch.findings.busy_senders import MIN_PILE
from labwatch.findings.fact import Fact
from labwatch.findings.finding import DEFECT, FLOOD, Finding, detects
from labwatch.journal import Sent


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
    yield from _sent_by_many_threads(trial, repeated)
    yield Finding(
        f"server {sender} sent {method} to server {receiver} {len(repeated)} times",
        "does its loop pause after each attempt, and end when the request is no longer needed?",
        servers=[sender, receiver],
        times=[repeated[-1].time],
        lines=trial.lines_that_sent(repeated),
    )


def _sent_by_many_threads(trial: ShardedModel, requests: Sequence[Sent]) -> Iterator[Finding]:
    """Show where the threads start, if many have sent the most frequent request."""
    state = trial.state
    if state is None:
        return
    args = statistics.mode(sent.request.args for sent in requests)
    copies = [sent for sent in requests if sent.request.args == args and sent.number in state.recording.origins]
    origins = [state.recording.origins[sent.number] for sent in copies]
    threads = len({origin.ident for origin in origins})
    start = state.start_of(origins[-1]) if threads >= MIN_PILE else None
    if start is None:
        return
    last = copies[-1]
    yield Finding(
        f"server {last.server} started {threads} threads that sent the same {last.method_name} to server {last.to}",
        "does it start a thread only when the last one for this request has ended, and after a pause?",
        servers=[last.server, last.to],
        times=[last.time],
        lines=start.stack[:2],
        facts=[Fact.at(start, state.owner_of(last), f"had started {threads} threads for this request")],
    )
