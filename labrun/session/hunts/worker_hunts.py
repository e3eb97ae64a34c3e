"""The hunts of the grader and of --check. Each is one item, which has a part's written scenarios and its walks."""

from __future__ import annotations

import pytest

from labrpc.harness.wording import shown
from labrun.check.result_store import SavedScenario
from labrun.explain import explain
from labrun.hunt.execute import Outcome
from labrun.hunt.scenario import Tried
from labrun.hunt.search import Hunt
from labrun.report.stored_finding import warning_of
from labrun.session.hunts.hunt_runner import HuntRunner, to_saved
from labrun.session.items import WORKER
from labrun.session.items.item_runner import ItemRunner
from labrun.session.items.trial_report import whole_message
from labrun.session.items.unexplained import plain_failure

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
    """A job of --check. It runs the stored or written scenarios of its task, or else its walks.

    It reports each new symptom and goes on. It leaves shrinking to the command that the check prints.
    """

    def __init__(self, item: pytest.Item) -> None:
        super().__init__(item)
        self._worker = item.config.stash[WORKER]
        self._has_kept_failure = True  # it keeps each failure that it inspects
        self._reported = set(self.settings.reported_rules)
        self._broken_in_item: set[str] = set()  # the reported rules that the running scenario has broken
        self._has_item_failed = False

    def search(self) -> None:
        hunt, worker = self.hunt, self._worker
        for saved in worker.scenarios:
            self._repeat(saved)
            self._report(hunt.seed)
        for name, passed in worker.written.items():
            hunt.written.clear()
            hunt.try_written(self.target.plan.written[name], lambda: True, without=passed)
            self._report(hunt.seed, is_reached=bool(passed) or any(t.is_reached for t in hunt.written.values()))
        while not (worker.scenarios or worker.written or hunt.is_over):
            self._report(hunt.try_walk().seed)
        hunt.found = hunt.warned = None  # they have been reported

    def _repeat(self, saved: SavedScenario) -> None:
        """Run a stored scenario past the rules that it ignored. Then report those that this check has not reported."""
        self._broken_in_item.clear()
        self.target.reported_rules.update(saved.reported_rules)
        self.fails_again(saved)
        self.target.reported_rules.intersection_update(self._reported)
        if not self._reported.issuperset(self._broken_in_item):
            self.hunt.try_stored(saved.scenario, saved.seed)

    def _after_each_run(self, hunt: Hunt) -> None:
        super()._after_each_run(hunt)
        if self._worker.written:
            situation, tries = next(reversed(hunt.written.items()))
            self._worker.report_tried(Tried(hunt.seed, tries.has_failed, tries.is_reached, situation, self._notes()))

    def _report(self, seed: int, *, is_reached: bool = True) -> None:
        """Say that the next stored scenario, written scenario or walk of the task has ended."""
        self._worker.report_tried(Tried(seed, self._has_item_failed, is_reached, notes=self._notes()))
        self._has_item_failed = False

    def _notes(self) -> tuple[str, ...]:
        return tuple(map(shown, [*self.hunt.unchecked, *self.hunt.notes, *self.explained.uninspected]))

    def inspect_scenario(self, outcome: Outcome) -> None:
        super().inspect_scenario(outcome)
        self._broken_in_item.update(outcome.reported_rules)
        self._has_item_failed |= bool(outcome.kind or outcome.reported_rules)
        if outcome.kind and outcome.kind[0] == "paper":
            self._reported.add(outcome.kind[1])
            self.target.reported_rules.add(outcome.kind[1])

    def report_symptoms(self, outcome: Outcome) -> None:
        if self.error is not None:
            self.explained.failure = explain(self.result).findings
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
