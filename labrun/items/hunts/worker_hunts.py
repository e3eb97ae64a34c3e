"""The hunts of the grader and of --check. Each is one item, which has a part's written scenarios and its walks."""

from __future__ import annotations

import pytest

from labrpc.harness.wording import shown
from labrun.hunt.execute import Outcome
from labrun.hunt.search import Hunt
from labrun.items import WORKER
from labrun.items.hunts.hunt_runner import HuntRunner, to_saved
from labrun.items.item_runner import ItemRunner
from labrun.items.lifecycle.explaining import diagnose
from labrun.items.trial_report import whole_message
from labrun.items.unexplained import plain_failure
from labrun.trials.examination import Examination
from labrun.worded_finding import warning_of

__tracebackhide__ = True


class GradedHunt(HuntRunner):
    """Runs the scenarios of a student's `--hunt Nx` with the same seed, and ends with the first failure."""

    def search(self) -> None:
        self.hunt.run()

    def command(self, outcome: Outcome) -> str:
        """A student does not get the grader's files, so the command for a shrunk walk draws and shrinks it again."""
        found = self.hunt.found or self.hunt.warned
        return super().command(found.first if found else outcome)


class CheckHunt(HuntRunner):
    """A job of --check. It runs the stored or written scenarios of its task, or else walks until its time is over.

    It reports each new symptom and goes on. It leaves shrinking to the command that the check prints.
    """

    final_window = None  # it has reported its failures already

    def __init__(self, item: pytest.Item) -> None:
        super().__init__(item)
        self._worker = item.config.stash[WORKER]
        self._has_kept_failure = True  # it keeps each failure that it inspects
        self._reported = set(self.settings.reported_rules)
        self._broken_reported: set[str] = set()

    def search(self) -> None:
        hunt, worker = self.hunt, self._worker
        for saved in worker.scenarios:
            self.target.reported_rules.update(saved.reported_rules)
            outcome = self.try_saved(saved)
            self.target.reported_rules.intersection_update(self._reported)
            if not self._reported.issuperset(outcome.reported_rules):  # only an earlier check has reported the rule
                self.try_saved(saved)
        for name, written in self.target.plan.written.items():
            if name in worker.written and not hunt.is_over:
                hunt.try_written(written, lambda: not hunt.is_over, only=worker.written[name] or None)
        while not (worker.scenarios or worker.written or hunt.is_over):
            hunt.try_walk()
        hunt.unchecked |= dict.fromkeys(map(shown, hunt.notes))  # a check shows no other line of its hunts

    def _after_each_run(self, hunt: Hunt) -> None:
        super()._after_each_run(hunt)
        self._worker.report_progress(hunt)

    def inspect_scenario(self, outcome: Outcome) -> None:
        super().inspect_scenario(outcome)
        self._broken_reported.update(outcome.reported_rules)
        if outcome.kind is None:
            self.hunt.failures += bool(outcome.reported_rules)
            return
        cause, rule = outcome.kind
        if cause == "paper":
            self._reported.add(rule)
            self.target.reported_rules.add(rule)

    def broken_reported_rules(self) -> tuple[str, ...]:
        return tuple(sorted(self._broken_reported))

    def report_symptoms(self, outcome: Outcome, examination: Examination) -> None:
        if self.error is not None:
            self.explained.failure = diagnose(examination)
        if outcome.kind and self.error is None:  # its repetition has ended differently
            record = plain_failure(self.item, self.settings, outcome.kind[0], outcome.message)
        else:
            record = ItemRunner.record(self, self.error)
        warnings = (warning_of(kind, text) for kind, text in outcome.warnings.items())
        record = record.with_findings([*(each for each in record.all_findings if not each.cost), *warnings])
        has_problem = not record.passed or record.all_findings
        record = record.changed(
            seed=self.hunt.seed,
            repeat=self.command(outcome) if has_problem else "",
            situation=self.target.plan.situation_of(outcome.scenario),
        )
        text = record.message if self.error is None else whole_message(self.error)
        self._worker.report_scenario(record, text, to_saved(outcome))
