"""The findings of the rules in one trial: violations, warnings, hints, and rules that cannot be checked."""

from dataclasses import replace

from labrun.labs.raft.rules.table import RULES
from labwatch import journal as j
from labwatch.findings.finding import HINT, WARNING, WRONG_STEP, Certainty, Finding


class Findings:
    """Collects what the rules find in one trial, and keeps the first finding of each kind and certainty.

    A broken rule is "proved", and a warning has the certainty "warning". If the messages allow another reading, the
    caller passes `is_certain=False`. The finding is then only "suspected": it may explain a failure, but it never fails
    a trial or costs points.
    """

    def __init__(self) -> None:
        self.has_stalls = False  # whether a thread has stalled, so that a late action says nothing about the solution
        self.first: dict[tuple[str, Certainty], Finding] = {}
        self.unchecked: dict[str, bool] = {}  # by text: whether it is about logs

    def report(self, rule: str, message: str, *events: j.Event, question: str = "", is_certain: bool = True) -> None:
        """Report a broken rule. The first and the last event contradict each other."""
        certainty: Certainty = "proved" if is_certain else "suspected"
        self._add(Finding(message, question, kind=rule, family=WRONG_STEP, certainty=certainty, events=events))

    def warn(
        self,
        kind: str,
        text: str,
        *events: j.Event,
        question: str = "",
        is_certain: bool = True,
        variables: tuple[str, ...] = (),
    ) -> None:
        certainty: Certainty = "warning" if is_certain else "suspected"
        self._add(
            Finding(text, question, kind=kind, family=WARNING, certainty=certainty, events=events, variables=variables)
        )

    def hint(self, kind: str, text: str) -> None:
        if not self.has_stalls:
            self.first.setdefault((kind, "suspected"), Finding(text, kind=kind, family=HINT))

    def _add(self, finding: Finding) -> None:
        rule = RULES[finding.kind]
        if self.has_stalls and rule.is_about_time:
            return
        key = finding.kind, finding.certainty
        finding = replace(finding, variables=finding.variables or rule.variables, needs_restart=rule.needs_restart)
        self.first[key] = replace(self.first[key], repetition=finding) if key in self.first else finding

    def skip(self, what: str) -> None:
        self.unchecked[f"not checked: {what}"] = False

    def skip_logs(self, what: str) -> None:
        self.unchecked[f"not checked: {what}"] = True
