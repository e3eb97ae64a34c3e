"""The hunt as a test of pytest: one for each part of the lab, and for each worker of xdist.

Worker k uses the seed of trial k. A user's hunt begins with known failures and the fixed scenarios, and ends with the
first failure. A hunt of --check reports each new symptom and goes on. It leaves shrinking to the command that the
check prints.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from labrun.command_line.collection import wanted_labs
from labrun.command_line.options import Amount
from labrun.command_line.seeds import MAX_SEED, known_failures
from labrun.hunt.plan import Outcome
from labrun.hunt.search import Found
from labrun.items import RUNNER, WORKER
from labrun.items.hunt_runner import HuntFailure, HuntRunner, to_saved
from labrun.items.identities import TRIAL, id_of_trial
from labrun.items.item_runner import ItemRunner
from labrun.items.lifecycle.explaining import diagnose
from labrun.items.unexplained import plain_failure
from labrun.known_failures.old_releases import OldFailures
from labrun.known_failures.store import (
    KnownFailure,
    SavedScenario,
    StoredSolution,
    digest,
    has_tried_enough,
    lasting_doubt,
)
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId, hunt_of
from labrun.trials.examination import Examination
from labrun.worded_finding import warning_of
from labsim import Unsupported

__tracebackhide__ = True


class HuntFile(pytest.File):
    def collect(self) -> Iterable[pytest.Item]:
        workers = getattr(self.config, "workerinput", {}).get("workercount", 1)
        for part in (part.name for lab in wanted_labs(self.config) if lab.has_hunts for part in lab.parts):
            for k in range(workers):
                test = hunt_of(part)
                item = HuntItem.from_parent(self, name=f"{test}[{id_of_trial(k)}]" if workers > 1 else test)
                item.stash[TRIAL] = TrialId(test=test, trial=k, file=self.path.as_posix(), function=test, part=part)
                item.add_marker(part)
                if self.config.pluginmanager.hasplugin("timeout"):
                    item.add_marker(pytest.mark.timeout(0))  # it has its own limit
                yield item


class HuntItem(pytest.Item):
    """The hunt for one part of the lab, in one process."""

    def runtest(self) -> None:
        worker = self.config.stash.get(WORKER, None)
        self.stash[RUNNER] = runner = CheckHunt(self) if worker and worker.is_of_check else UserHunt(self)
        runner.run()

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, None, self.name

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        if isinstance(excinfo.value, (HuntFailure, SolutionError, Unsupported)):
            return str(excinfo.value)
        return super().repr_failure(excinfo, style)


class UserHunt(HuntRunner):
    """The hunt of `pytest --hunt`, and of the grader, which has no store."""

    def __init__(self, item: HuntItem) -> None:
        super().__init__(item)
        self._store = known_failures(item.config)
        self._solution = StoredSolution.of(self.target.solutions, item.config.rootpath)

    def search(self) -> Found | None:
        if not self._try_known_failures():
            self.hunt.try_fixed(() if self.target.is_graded else self.target.plan.fixed)
            self.hunt.run()
        found, warned = self.hunt.found, self.hunt.warned
        if found and not found.outcome.reported_rules:
            self._remember(replace(self.save(found.outcome, found.number), is_shrunk=True))
        elif warned and warned.number:
            self._remember(to_saved(warned.outcome, self.hunt.target.plan, self.hunt.seed, 0))
        return found

    def _try_known_failures(self) -> bool:
        """Run the scenario that the command names, and those of earlier hunts. Return whether the hunt is over."""
        doubt = ""
        for failure in self._known_failures():
            saved = failure.scenario
            assert saved is not None
            self.origin = saved
            self.doubts.clear()
            if saved.is_listed:
                if self._try_listed(saved):
                    return True
            elif self._fails_again(saved):
                self.print_line("  the scenario that failed in the last hunt fails again")
                return saved.is_shrunk
            elif saved.is_shrunk:  # --check repeats the original scenario, too
                self._store.drop(failure)
            doubt = doubt or lasting_doubt(self.doubts)
        if doubt:
            self.print_line(
                f"  cannot repeat the scenario that failed in the last hunt: {doubt}. "
                "Only a new search can show whether the mistake is gone"
            )
        elif self.hunt.last and not (self.hunt.warned or self.explained.findings):
            self.print_line("  the scenario that failed in the last hunt passes now")
        return False

    def _known_failures(self) -> list[KnownFailure]:
        """Return the scenarios that the command names, and then the other shrunk ones."""
        s, part, number = self.settings, self.node.part, self.hunt.amount.scenarios
        if cache := getattr(self.item.config, "cache", None):
            old = OldFailures(cache, self._store, self.item.config.rootpath, lambda _: self.target.solutions.main_files)
            old.move_hunt(part, s.way, s.schedule, s.race_share)
            old.move_listed_scenario(part, self.hunt.seed, number or 0)
        listed, named, shrunk = [], [], []
        for failure in self._store.of(self._solution.name, self._solution.former_name):
            saved = failure.scenario
            if saved is None or (failure.test, failure.way) != (self.node.test, s.way):
                continue
            is_named = (saved.hunt_seed, saved.number) == (self.hunt.seed, number)
            if is_named and saved.is_listed:
                listed.append(failure)
            elif is_named:
                named.append(failure)
            elif saved.is_shrunk:
                shrunk.append(failure)
        return [*listed, *named, *shrunk]

    def _try_listed(self, saved: SavedScenario) -> bool:
        """Run a scenario as --check did. If it shows anything, shrink it and return True."""
        hunt = self.hunt
        self.target.reported_rules.update(saved.listed_rules)
        outcome = self.try_saved(saved)
        if not (hunt.found or hunt.warned or self.explained.findings):
            self.target.reported_rules.clear()
            return False
        self.print_line("  only the scenario that --check has listed runs; for a search, remove --seed")
        if outcome.reported_rules:
            self.print_line(
                f"  as in the check, it goes on past these broken rules: {', '.join(outcome.reported_rules)}"
            )
        hunt.amount = Amount(scenarios=0)
        hunt.run()
        return True

    def _fails_again(self, saved: SavedScenario) -> bool:
        began, tries = time.monotonic(), 0
        while not has_tried_enough(tries, time.monotonic() - began):
            if self.try_saved(replace(saved, seed=saved.seed + tries)).kind:
                return True
            tries += 1
        return False

    def report(self, report: pytest.TestReport, call: pytest.CallInfo[None]) -> None:
        super().report(report, call)
        hunt = self.hunt
        if report.when == "call" and report.passed and hunt.fixed_scenarios < len(hunt.fixed):
            report.lab_note = (  # type: ignore[attr-defined]
                f"lab: the hunt of part {self.node.part} had time for only {hunt.fixed_scenarios} of its "
                f"{len(hunt.fixed)} fixed scenarios; give --hunt more seconds, or run them all with --hunt 1x"
            )

    def keep_failure(self, outcome: Outcome, number: int) -> None:
        if number:
            self._remember(self.save(outcome, number))
        super().keep_failure(outcome, number)

    def report_symptoms(self, outcome: Outcome, number: int, examination: Examination) -> None:
        if number and self.explained.findings and not outcome.kind:
            self._remember(to_saved(outcome, self.hunt.target.plan, self.hunt.seed, 0))

    def _remember(self, saved: SavedScenario) -> None:
        failure = KnownFailure(self._solution.name, self.node.test, self.settings.way, saved, self.settings.of_pytest)
        self._store.add(failure, saved.seed, version=self._solution.version)


class CheckHunt(HuntRunner):
    """A job of --check. It runs the stored or fixed scenarios of its task, or else searches until its time is over.

    It reports failures one by one. Its own outcome serves the estimate of points, and so leaves out the scenarios that
    a grader's hunt does not have.
    """

    final_window = None  # it has reported its failures already

    def __init__(self, item: HuntItem) -> None:
        super().__init__(item)
        self._worker = item.config.stash[WORKER]
        self._has_kept_failure = True  # it keeps each failure that it inspects
        self._reported = set(self.settings.reported_rules)
        self._broken_reported: set[str] = set()
        self._graded_failure: Found | None = None  # the first one
        self.target.reported_rules.update(self._reported)

    def search(self) -> Found | None:
        for saved in self._worker.scenarios:
            self.origin = saved
            self.target.reported_rules.update(saved.listed_rules)
            outcome = self.try_saved(saved)
            self.target.reported_rules.intersection_update(self._reported)
            if not self._reported.issuperset(outcome.reported_rules):  # only an earlier check has reported the rule
                self.try_saved(saved)
        if self._worker.fixed:
            self.hunt.try_fixed(self.target.plan.fixed, only=self._worker.fixed, stops_at_failure=False)
        elif not self._worker.scenarios:
            self.hunt.run_to_the_limit()
        self.hunt.found = self._graded_failure
        return self.hunt.found

    def inspect_scenario(self, outcome: Outcome, number: int) -> None:
        super().inspect_scenario(outcome, number)
        if outcome.is_graded:
            self._broken_reported.update(outcome.reported_rules)
            if outcome.kind and not self._graded_failure:
                self._graded_failure = Found(outcome, number, outcome, self.hunt.cpu)
        if outcome.kind is None:
            self.hunt.failures += bool(outcome.reported_rules)
            return
        cause, rule = outcome.kind
        if cause == "paper":
            self._reported.add(rule)
            self.target.reported_rules.add(rule)

    def _unchecked(self) -> list[str]:
        """A check shows no lines of its hunts, so the note on walks joins the things that were not checked."""
        notes = [self._note_on_own_raft()] if self.hunt.extra else []
        return [*super()._unchecked(), *notes]

    def broken_reported_rules(self) -> tuple[str, ...]:
        return tuple(sorted(self._broken_reported))

    def save(self, outcome: Outcome, number: int) -> SavedScenario:
        """A fixed scenario gets a command that no other entry has, and so does a repeated one that has changed."""
        saved = replace(super().save(outcome, number), is_listed=True)
        if (number and not outcome.scenario.fixed_name) or saved == self.origin:
            return saved
        content = digest(to_saved(outcome, self.hunt.target.plan, 0, 0))
        return replace(saved, hunt_seed=int(content, 16) % MAX_SEED, number=1)

    def report_symptoms(self, outcome: Outcome, number: int, examination: Examination) -> None:
        saved = self.save(outcome, number)
        if self.error is not None:
            self.explained.failure = diagnose(examination)
        if outcome.kind and self.error is None:  # its repetition has ended differently
            record = plain_failure(self.item, self.settings, outcome.kind[0], outcome.message)
        else:
            record = ItemRunner.record(self, self.error)
        warnings = (warning_of(kind, text) for kind, text in outcome.warnings.items())
        record = record.with_findings([*(each for each in record.all_findings if not each.cost), *warnings]).changed(
            seed=self.hunt.seed,
            repeat=self.command(saved),
            situation=self.target.plan.situation_of(outcome.scenario),
        )
        self._worker.report_scenario(record, "\n  ".join([record.message, *self.details()]), saved)
