"""The findings of the Raft rules (labrun.labs.lab2.rules), as likely causes of a failure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from labrun.labs.lab2.diagnoses.trial_index import TrialIndex
from labwatch import journal as j
from labwatch.findings.finding import WARNING, WRONG_STEP, Finding, detects

PERSISTENT = ("term", "vote", "log")


@detects("broken rule", WRONG_STEP)
def broken_rule(trial: TrialIndex) -> Iterator[Finding]:
    """The first rule that was broken. If one event breaks two rules, a question of the rule knows more."""
    findings = (finding for finding in trial.evidence.of_rules if finding.family is WRONG_STEP)
    for finding in sorted(findings, key=lambda finding: (finding.events[-1].number, not finding.question)):
        said = (
            f"the paper forbids this: {finding.observation}" if finding.certainty == "proved" else finding.observation
        )
        yield replace(finding, observation=said, question=_ask_about_restart(trial, finding) or finding.question)


def _ask_about_restart(trial: TrialIndex, finding: Finding) -> str:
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


@detects("warning of the rules", WARNING)
def warning(trial: TrialIndex) -> Iterator[Finding]:
    return (finding for finding in trial.evidence.of_rules if finding.family is WARNING)
