"""The findings of the rules in one trial: violations, warnings, hints, and rules that cannot be checked."""

from __future__ import annotations

from labwatch import journal as j
from labwatch.findings.finding import Broken

EXTENDED_RULES = frozenset(
    {
        "loses acknowledged entries",
        "applies again",
        "follower stays behind",
        "constant election timeout",
        "older snapshot saved",
    }
)
"""The rules and kinds of warnings that cost points only if a policy asks for it. Add each new one here."""


class Findings:
    """The first finding of each kind."""

    def __init__(self, ignored: frozenset[str]) -> None:
        self._ignored = ignored  # rules and kinds of warnings
        self.violations: dict[str, Broken] = {}  # by rule
        self.warnings: dict[str, str] = {}  # by kind
        self.hints: list[str] = []
        self.unchecked: dict[str, bool] = {}  # by text: whether it is about logs

    def report(self, rule: str, message: str, first: j.Event, second: j.Event) -> None:
        if rule not in self._ignored:
            self.violations.setdefault(rule, Broken(rule, message, second.time, (first.number, second.number)))

    def warn(self, kind: str, text: str) -> None:
        if kind not in self._ignored:
            self.warnings.setdefault(kind, f"{kind}: {text}")

    def hint(self, kind: str, text: str) -> None:
        if not any(hint.startswith(kind) for hint in self.hints):
            self.hints.append(kind + text)

    def skip(self, what: str) -> None:
        self.unchecked[f"not checked: {what}"] = False

    def skip_logs(self, what: str) -> None:
        self.unchecked[f"not checked: {what}"] = True
