"""The findings of the Raft rules (labrun.labs.raft.rules), as likely causes of a failure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.diagnoses.stage_facts import start_of_election
from labwatch import journal as j
from labwatch.findings.finding import WARNING, WRONG_STEP, Finding, detects
from labwatch.findings.locate import functions_of, locate
from labwatch.source import Line

PERSISTENT = ("term", "vote", "log")
OF_EMPTY_REPLIES = ("no term in replies", "refusal without the term", "held back by refused votes")


@detects("broken rule", WRONG_STEP)
def broken_rule(trial: RaftModel) -> Iterator[Finding]:
    """The first rule that was broken. If one event breaks two rules, a question of the rule knows more."""
    findings = (finding for finding in _with_repetitions(trial) if finding.family is WRONG_STEP)
    for finding in sorted(findings, key=lambda finding: (finding.events[-1].number, not finding.question)):
        preamble = ("the paper forbids this",) if finding.certainty == "proved" else ()
        question = finding.question or _ask_about_restart(trial, finding)
        places = _readers_of_newer_term(trial, finding)
        if finding.kind == "leader lacks a committed entry" and not trial.has_field("vote", "lastlogterm"):
            question = "no field is recognised as LastLogTerm, so how does a voter compare logs (section 5.4.1)?"
            places = [trial.places.handler("vote")]
        elif finding.kind == "two leaders in GetState" and not _have_asked_for_votes(trial, finding.events):
            question = "one of them had never asked for votes; is GetState right?"
            places = [trial.source.head("GetState")]
        yield replace(finding, preamble=preamble, question=question, places=places)


def _with_repetitions(trial: RaftModel) -> Iterator[Finding]:
    """Yield the rules' first finding of each kind, and then the last ones. The servers may recover from the first."""
    yield from trial.evidence.of_rules
    yield from (finding.repetition for finding in trial.evidence.of_rules if finding.repetition)


def _have_asked_for_votes(trial: RaftModel, events: Sequence[j.Event]) -> bool:
    senders = {call.sent.server for call in trial.calls.values() if call.sent.number < events[-1].number}
    return all(event.server in senders for event in events if isinstance(event, j.Said))


def _readers_of_newer_term(trial: RaftModel, finding: Finding) -> Sequence[Line | None]:
    """The code that should have deposed a leader after a reply. It has changed nothing, so no variable leads there."""
    first = finding.events[0]
    if finding.kind != "leads an old term" or not isinstance(first, j.OfCall) or first.call not in trial.calls:
        return finding.places
    return [*trial.places.after_call(trial.calls[first.call].kind), *trial.places.term_adopters()]


def _ask_about_restart(trial: RaftModel, finding: Finding) -> str:
    """Ask about a persistent variable, if the server that broke the rule was restarted between its events."""
    first, last = finding.events[0], finding.events[-1]
    if finding.variables[0] not in PERSISTENT or not isinstance(last, j.OfServer):
        return ""
    call = trial.calls.get(last.call) if isinstance(last, j.Delivered) else None
    server = call.sent.to if call else last.server
    restarts = [start.time for start in trial.servers[server].starts[1:] if first.time < start.time <= last.time]
    if not restarts:
        return ""
    return (
        f"did server {server} save its {finding.variables[0]}, and read it when it restarted at {restarts[-1]:.3f} s?"
    )


@detects("older snapshot saved", WRONG_STEP)
def older_snapshot(trial: RaftModel) -> Iterator[Finding]:
    """This warning of the rules is a wrong step, whose harm shows only after a restart."""
    for finding in trial.evidence.of_rules:
        if finding.kind == older_snapshot.kind:
            yield replace(finding, places=[trial.source.head("Snapshot"), trial.places.handler("install")])


@detects("warning of the rules", WARNING, explains=("heartbeats pause",))
def warning(trial: RaftModel) -> Iterator[Finding]:
    for finding in _with_repetitions(trial):
        if finding.family is WARNING and _may_be_cause(trial, finding):
            yield _with_start_of_election(trial, finding)


def _with_start_of_election(trial: RaftModel, finding: Finding) -> Finding:
    """Show the line that began a needless election, beside the request that should have postponed it."""
    request = finding.events[-1] if finding.kind == "needless election" and finding.events else None
    if not isinstance(request, j.Sent):
        return finding
    earlier = replace(finding, events=finding.events[:-1] or finding.events)
    places = [*functions_of(earlier, trial), *trial.places.way_to_call("vote")[1:]]
    if trial.state is None:
        return replace(finding, places=places)
    start = list(start_of_election(trial.state, trial.variables, request))
    in_handler = list(locate(earlier, trial))
    # If the handler has changed a field that the election's condition reads, such as a deadline, it has done its part.
    if any(change.time >= earlier.events[-1].time for change in start[1:]):
        return replace(finding, facts=[start[0], *in_handler, *start[1:]], places=[start[0].stack[0], *places])
    return replace(finding, facts=[*in_handler[:1], *start, *in_handler[1:]], places=places)


def _may_be_cause(trial: RaftModel, finding: Finding) -> bool:
    if finding.kind in OF_EMPTY_REPLIES:  # the handler may have set the value in a field that is not sent
        return not any(map(trial.has_incomplete_reply, trial.calls.values()))
    return True
