"""The stages of Raft, in order. If a test waits in vain, the first stage that has not happened is the cause.

For example, if a server asks for votes and gets them, but never leads, the report is about `leads`. The stages are
judged in the trial's last seconds, after the test's last change of the network (`LastPhase`).

A stage needs only the journal, so it also explains code that is not written yet, and trials without a recording.
"""

from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.raft.diagnoses import election_stages, log_stages, traffic
from labrun.labs.raft.diagnoses.last_phase import LastPhase
from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.diagnoses.stage_facts import StageFacts, recorded
from labwatch.detectors.waits import has_stalled
from labwatch.findings.finding import FLOOD, HINT, STAGE, SYMPTOM, Finding, detects, first_missing
from labwatch.wording import time_of

UNWRITTEN = [election_stages.tells_its_state, election_stages.ever_sends_heartbeats]
"""The stages that have not happened once in the whole trial. They explain a wrong result, too."""

STAGES = [
    *UNWRITTEN,
    election_stages.asks_for_votes,
    election_stages.gets_votes,
    election_stages.leads,
    election_stages.sends_heartbeats,
    election_stages.keeps_its_term,
    log_stages.accepts_commands,
    log_stages.replicates,
    log_stages.commits,
    log_stages.applies,
]

WITHOUT_STATE = ("too slow", "snapshot too large")  # kinds of failures that no change of a field explains


@detects("stalled stage", STAGE)
def stalled_stage(trial: RaftModel) -> Iterator[Finding]:
    """Report the first stage that is missing. A finding without a sentence only supplies facts and code."""
    evidence, phase = trial.evidence, LastPhase(trial)
    if evidence.error is None:
        yield from _needless_election(trial, phase)
        return
    has_own_facts = evidence.failure == "no return" and trial.serves_the_test  # that message has threads and lines
    if not phase.servers or evidence.failure in WITHOUT_STATE or has_own_facts:
        return
    leader = phase.leader
    if found := first_missing(UNWRITTEN, phase):
        yield replace(found, explains=(HINT,))
    elif leader and not phase.has_majority and not phase.newest:  # a minority's leader, which has been silent
        yield Finding()
    elif found := first_missing([*STAGES, log_stages.has_entry_of_its_term, election_stages.keeps_its_command], phase):
        is_cause = found.observation and has_stalled(trial) and phase.has_majority  # and not after a wrong result
        yield replace(found, explains=(HINT,)) if is_cause else replace(found, observation="")
    elif leader:
        yield Finding(facts=recorded(phase, StageFacts.last_command, leader))


def _needless_election(trial: RaftModel, phase: LastPhase) -> Iterator[Finding]:
    """The test has passed, but warns that the term has changed. Explain that if nothing has disturbed the servers."""
    is_calm = not any(call.lost for call in trial.calls.values()) and phase.calm < phase.since / 10
    if is_calm and len(trial.leaders) > 1:
        missing = first_missing([*UNWRITTEN, election_stages.sends_heartbeats], phase)
        yield missing or election_stages.new_election(phase)


@detects(FLOOD, SYMPTOM)
def repeated_exchange(trial: RaftModel) -> Iterator[Finding]:
    """A flood has ended a scenario. The last phase also has the scenario's own faults, so only one stage counts."""
    error = trial.evidence.error
    if trial.evidence.failure != "flood" or error is None or error.servers[0] not in trial.numbers:
        return
    sender, receiver = error.servers
    behind = []
    for finding in log_stages.replicates(LastPhase(trial)):
        is_about_others = bool(finding.servers) and receiver not in finding.servers
        if finding.observation and not is_about_others:
            behind.append(finding)
    calls = [call for call in trial.calls.values() if (call.sent.server, call.sent.to) == (sender, receiver)]
    for finding in behind or traffic.in_quick_succession(trial, calls):
        yield replace(finding, explains=(STAGE, HINT))


@detects("log not trimmed", STAGE)
def untrimmed_log(trial: RaftModel) -> Iterator[Finding]:
    """The test has failed because a log is too large."""
    saves = [known.saves[-1] for known in trial.servers.values() if known.saves]
    if trial.evidence.failure != "log too large" or not saves:
        return
    saved = max(saves, key=lambda saved: saved.state)
    if snapshots := trial.servers[saved.server].made_snapshots:
        made = snapshots[-1]
        yield Finding(
            f"the service of server {saved.server} called Snapshot with index {made.index} at {time_of(made)}, and the "
            f"saved state has {saved.state} bytes",
            ("" if trial.serves_the_test else "is that the last index that the service has applied, and ")
            + "does Snapshot discard the log up to its index, and save?",
            places=[trial.source.head("Snapshot")],
            lines=[trial.source.head("Snapshot")],
            servers=[saved.server],
            times=[made.time],
        )
    yield Finding()
