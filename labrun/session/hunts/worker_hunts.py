"""The hunts of the grader and of --check. Each is one item, which has all scenarios of a part."""

import pytest

from labrun.explain import explain
from labrun.hunt.execute import Outcome
from labrun.hunt.harm import is_off_topic, on_topic_wrong_step
from labrun.hunt.plan import hunts_of
from labrun.hunt.scenario import Tried
from labrun.hunt.search import Hunt
from labrun.hunt.written import Written
from labrun.installation.labs import lab_of_part
from labrun.record import COSTLY
from labrun.session.command_line.collection import hunted_parts
from labrun.session.hunts.hunt_runner import HuntRunner, to_saved
from labrun.session.items import WORKER
from labrun.session.items.item_runner import ItemRunner
from labrun.session.items.trial_report import whole_message
from labrun.session.result_store import SavedScenario
from labrun.stored_finding import warning_of
from labwatch.wording import shown

__tracebackhide__ = True

MAX_COSTLY_FAILURES = 3  # of scenarios, such as busy loops. The solution would spend as long in most others


class GradedHunt(HuntRunner):
    """Runs the scenarios of a student's `--hunt Nx` with the same seed, and ends with the first failure."""

    def search(self) -> None:
        self.hunt.run()

    def command(self, outcome: Outcome) -> str:
        """A student does not get the grader's files, so the command for a shrunk walk draws and shrinks it again."""
        found = self.hunt.found or self.hunt.warned
        return super().command(found.first if found else outcome)


class GradedScenarios(HuntRunner):
    """Runs a part's written scenarios until one fails in a way that costs points (labrun.report.scoring.is_charged).

    Without such a failure, it reports the first other one. The scenarios of an earlier part count only there, if that
    part is graded, too.
    """

    rules_first = False  # a broken rule must not hide an exception

    def search(self) -> None:
        hunt = self.hunt
        first_failure = None
        costly_failures = 0
        for written in self._scenarios():
            hunt.try_written(written, lambda: not hunt.found)
            if hunt.found is None:
                continue
            failure = hunt.found.first
            assert failure.kind is not None
            cause, _ = failure.kind
            if failure.is_harm or cause == "died":
                return
            first_failure, hunt.found = first_failure or hunt.found, None
            costly_failures += cause in COSTLY
            if costly_failures == MAX_COSTLY_FAILURES:
                break
        hunt.found, hunt.warned = first_failure, None

    def _scenarios(self) -> list[Written]:
        lab, part = lab_of_part(self.node.part), self.node.part
        graded_parts = list(hunted_parts(self.item.config, lab))
        earlier_plans = [hunts_of(lab)[earlier] for earlier in graded_parts[: graded_parts.index(part)]]
        covered = {subject for plan in earlier_plans for subject in plan.subjects}
        return [written for written in self.target.plan.written.values() if written.subject not in covered]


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
        self._failures_of_item: list[Outcome] = []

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
        failures, self._failures_of_item = self._failures_of_item, []
        is_aside = bool(self._worker.written and failures) and all(is_off_topic(self.target, each) for each in failures)
        self._worker.report_tried(Tried(seed, bool(failures), is_reached, notes=self._notes(), is_off_topic=is_aside))

    def _notes(self) -> tuple[str, ...]:
        return tuple(map(shown, [*self.hunt.unchecked, *self.hunt.notes, *self.explained.uninspected]))

    def inspect_scenario(self, outcome: Outcome) -> None:
        super().inspect_scenario(outcome)
        self._broken_in_item.update(outcome.reported_rules)
        if outcome.kind or outcome.reported_rules:
            self._failures_of_item.append(outcome)
        if outcome.rule:
            self._reported.add(outcome.rule)
            self.target.reported_rules.add(outcome.rule)

    def inspect_new(self, outcome: Outcome) -> None:
        """Report a mistake's harm first. The outcome's own report follows, in case that harm has another cause."""
        if better := self.hunt.better_failure(outcome) or on_topic_wrong_step(self.target, outcome):
            super().inspect_new(better)
        super().inspect_new(outcome)

    def report_symptoms(self, outcome: Outcome) -> None:
        if self.error is not None:
            self.explained.failure = explain(self.result).findings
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
