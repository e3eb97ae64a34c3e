"""Count the verdicts of trials, for the terminal, --check and the grader."""

from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Literal

from labrun.record import Record
from labrun.trial_id import TrialKey
lazy from labrun.report.scoring import Counted

Verdict = Literal["passed", "warning", "rule", "unsafe", "race", "duty", "failure"]
"""The worst thing in a trial. All but the last have passed the test's own checks, and a policy says what they cost."""

WARNINGS: tuple[Verdict, ...] = ("warning",)
FAILURES: tuple[Verdict, ...] = ("rule", "unsafe", "race", "duty", "failure")


def verdict_of(record: Record) -> Verdict:
    if record.passed:
        return "warning" if record.warnings else "passed"
    if record.cause == "paper":
        return "unsafe" if record.breaks_safety else "rule"
    return record.cause if record.cause in ("race", "duty") else "failure"


@dataclass
class Tally:
    """One verdict for each trial. A trial for which the machine was too busy has none, so it can run again."""

    verdicts: dict[str, dict[int, Verdict]] = field(default_factory=dict)  # by test and trial
    unjudged: dict[str, int] = field(default_factory=dict)  # by test: how often the machine was too busy

    @classmethod
    def of(cls, records: Iterable[Record]) -> Tally:
        """Count every record as a trial of its own. Records of several runs may have equal numbers."""
        tally = cls()
        for number, record in enumerate(records):
            tally.add(record.changed(trial=number))
        return tally

    def add(self, record: Record) -> bool:
        """Count a record, and return whether it was new. The first verdict of a trial stays."""
        if record.cause == "load":
            self.unjudged[record.test] = self.unjudged.get(record.test, 0) + 1
            return True
        if record.key in self:
            return False
        self.verdicts.setdefault(record.test, {})[record.trial] = verdict_of(record)
        return True

    def __contains__(self, key: TrialKey) -> bool:
        return key.trial in self.verdicts.get(key.test, ())

    def count(
        self,
        test: str,
        trials: Collection[int] | None = None,
        *,
        failures: Collection[Verdict] = FAILURES,
        warnings: Collection[Verdict] = WARNINGS,
    ) -> Counted:
        """Count some trials of a test, or all. `failures` and `warnings` say which verdicts count as such."""
        verdicts = self.verdicts.get(test, {}).copy()  # other threads may add trials
        found = Counter(verdicts.values() if trials is None else (verdicts[k] for k in trials if k in verdicts))
        known = found.total()
        return Counted(known, known - sum(found[v] for v in failures), any(found[v] for v in warnings))

    def count_all(self) -> Counted:
        """Count the trials of all tests."""
        return Counted.sum(map(self.count, list(self.verdicts)))
