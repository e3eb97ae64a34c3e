"""The items of `pytest --hunt`: a written scenario, or the walks of a part.

Without --seed, each begins with its earlier failures. With it, an item depends on no earlier run.
"""

import contextlib
import math
import time
import warnings
from dataclasses import replace
from types import FrameType

import pytest

from labrpc.harness.wording import counted
from labrun.guards.debugger_calls import debugger_replaced
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Outcome
from labrun.hunt.search import Hunt
from labrun.run.trial_run import new_run
from labrun.run.trial_settings import LabTest, Window
from labrun.session.command_line.collection import is_named
from labrun.session.command_line.options import get_option
from labrun.session.command_line.repeat_command import command_for_tests
from labrun.session.hunts.budget import budget_of
from labrun.session.hunts.hunt_runner import HuntRunner, to_saved
from labrun.session.items.identities import TRIAL
from labrun.session.items.judging import is_debugger_exit
from labrun.session.result_store import StoredResult, StoredSolution, store_of
from labrun.session.terminal.terminal_details import NOT_RUN, Coverage
from labrun.solution.locate import SolutionError
from labrun.stored_finding import StoredFinding, first_wrong_step
from labsim import Unsupported
from labwatch.wording import shown

__tracebackhide__ = True

MAX_READABLE_LINES = 20  # a longer walk that fails again is shrunk again


class UserHunt(HuntRunner):
    """The base of both kinds of item. `name` is that of the written scenario, or "" for walks."""

    def __init__(self, item: pytest.Item, name: str) -> None:
        super().__init__(item)
        config = item.config
        self._name = name
        self._budget = budget_of(config)
        self._is_chosen = is_named(config, self.node.function)
        self._store = store_of(config)
        self._solution = StoredSolution.of(self.target.solutions, config.rootpath)
        self._with_wrong_step: dict[object, Outcome] = {}  # by the key of each finding of --inspect
        self._has_named_failure = self._budget.has_failed  # the checklist names the later ones

    def run(self) -> None:
        hunt, has_failed = self.hunt, True
        try:
            super().run()
            has_failed = False
        except pytest.skip.Exception:  # another item reports the failure
            has_failed = False
            raise
        except SolutionError, Unsupported:  # no scenario can run
            self._budget.work_after_failure = math.inf
            raise
        finally:
            self._budget.count(self.node.part, hunt.seconds, hunt.work, has_failed=has_failed)
        if self.explained.polling:
            self.print_line(f"  {self.explained.polling.message}")
        self._show_passed_scenario()

    def warn(self, finding: StoredFinding, *, counts: bool = True) -> None:
        """Print only the first warning of each kind, because many scenarios may have it."""
        if finding.kind in self._budget.shown_warnings:
            self.warnings.append(replace(finding, cost="points"))
        else:
            super().warn(finding, counts=counts)
            self._budget.shown_warnings.add(finding.kind)

    # --- earlier failures ---

    def _try_earlier_failures(self) -> None:
        """Run this item's stored scenarios, the newest first, until one fails again. Retire the others."""
        if get_option(self.item.config, "--seed") is not None:
            return
        name, version = self._solution
        problems = self._store.problems_of(name, version, context=version)
        problems = [each for each in problems if (each.test, each.way) == (self.target.test, self.settings.way)]
        reason, has_passed = "", False
        for saved in dict.fromkeys(each.scenario for each in problems):
            if saved is None or saved.scenario.name != self._name or saved.reported_rules:
                continue
            if self.fails_again(saved):
                return
            self._store.retire([each for each in problems if each.scenario == saved], context=version)
            reason, has_passed = reason or self.why_inconclusive, True
        if self.hunt.warned or self.explained.findings:  # the store also has such scenarios
            return
        if reason:
            self.notes.append(f"an earlier failure may still be there: its scenario cannot be repeated, as {reason}")
        elif has_passed and not self._name:
            self.notes.append("the walk that the last hunt reported passes now")

    def keep_failure(self, outcome: Outcome) -> None:
        self._remember(outcome)
        super().keep_failure(outcome)

    def _remember(self, outcome: Outcome) -> None:
        self._store.add(
            StoredResult(
                solution=self._solution.name,
                version=self._solution.version,
                test=self.target.test,
                way=self.settings.way,
                settings=self.settings.of_pytest,
                seed=outcome.seed,
                verdict="failure" if outcome.kind else "warning",
                is_problem=True,
                scenario=to_saved(outcome),
            )
        )

    def report_symptoms(self, outcome: Outcome) -> None:
        """Give the wrong steps of a passing scenario a command that runs only this scenario."""
        if outcome.kind or not self.explained.findings:
            return
        self._remember(outcome)
        findings = self.explained.findings
        self.explained.findings = tuple(replace(finding, repeat=self.command(outcome)) for finding in findings)
        for finding in findings:
            self._with_wrong_step.setdefault(finding.key, outcome)

    # --- the visible run ---

    def _wants_to_see_run(self) -> bool:
        """Whether the user has asked for the fields, the picture or the solution's prints."""
        shows_prints = self.item.config.getoption("capture", "") == "no"
        return bool(self.settings.watch or self.settings.picture or shows_prints)

    def _show_passed_scenario(self) -> None:
        """Without a failure, run the scenario of a wrong step or a new warning, or the one that the user has named."""
        s, hunt = self.settings, self.hunt
        outcome = hunt.last if self._is_chosen and hunt.walks <= 1 else None
        if self.explained.findings:
            outcome = self._with_wrong_step[first_wrong_step(self.explained.findings).key]
        elif hunt.warned and (self.lines or outcome):
            outcome = hunt.warned.outcome
        if hunt.warned:
            self._remember(hunt.warned.outcome)

        if outcome:
            self.run_visibly(outcome)
            with self.progress_line.showing_time("recording the scenario"):
                self.repeat_with_journal(outcome, Window() if s.watch or s.picture else None)
        elif not self._name and self._wants_to_see_run():
            command = command_for_tests(self.item.config, s, self.node.part)
            self.notes.append(
                f"a hunt shows a passing scenario only if -k names it. To see the lab's tests instead:\n{command}"
            )

    def run_visibly(self, outcome: Outcome) -> None:
        if self.item.config.getoption("capture", "") == "no":
            self.print_line("  the scenario runs once more, with your output:")
        has_terminal = not hasattr(self.item.config, "workerinput")
        debugger = contextlib.nullcontext() if has_terminal else debugger_replaced(self._note_debugger)
        run = new_run(self.settings_of(outcome))
        run.rehearse(LabTest())
        began = time.monotonic()
        try:
            with debugger, warnings.catch_warnings(action="ignore"):  # the recorded run collects the warnings
                run.run(LabTest())
        except Exception as e:
            if is_debugger_exit(e) or isinstance(e, pytest.exit.Exception):
                pytest.exit("Quitting debugger")
        self.hunt.began += time.monotonic() - began  # the user may have spent minutes in the debugger

    def _note_debugger(self, call: str, caller: FrameType) -> None:
        note = f"{shown(call)} has no effect with -n: paste the command for repeating the scenario, which has no -n"
        if note not in self.notes:
            self.notes.append(note)


class WrittenHunt(UserHunt):
    """Runs one written scenario, with all its cases. pytest counts it as skipped if it reaches no situation."""

    def __init__(self, item: pytest.Item) -> None:
        super().__init__(item, item.stash[TRIAL].function)
        self._written = self.target.plan.written[self._name]

    def run(self) -> None:
        budget, hunt = self._budget, self.hunt
        is_needless_sweep = budget.has_failed and self._written.learned
        is_dispensable = budget.is_used_up or is_needless_sweep
        if is_dispensable and not self._is_chosen:
            pytest.skip(NOT_RUN)
        super().run()
        missed = tuple(hunt.missed.values())
        self.coverage = Coverage(len(hunt.written), len(hunt.cases[self._name]), missed)
        has_missed_all = len(missed) == len(hunt.written)
        has_found_something = self.warnings or self.explained.findings
        if has_missed_all and not has_found_something:
            reason = missed[0] if missed else next(iter(hunt.unchecked), "your design rules out its cases")
            self.coverage = replace(self.coverage, missed=missed or (reason,))
            pytest.skip(f"not reached: {reason}")

    def search(self) -> None:
        hunt = self.hunt
        self._try_earlier_failures()
        if not hunt.found:
            seconds = self._time_for_cases()

            def goes_on() -> bool:
                if hunt.found:
                    return False
                return not hunt.written or hunt.seconds < seconds  # the first case always runs

            hunt.try_written(self._written, goes_on)

    def _after_each_run(self, hunt: Hunt) -> None:
        if hunt.found and len(self.item.session.items) > 1:
            self._give_way(hunt.found.first)
        super()._after_each_run(hunt)

    def _give_way(self, failure: Outcome) -> None:
        """Leave a failure to the item of a scenario that shows it better, if this run has that item."""
        better = self.hunt.better_failure(failure)
        if better is None:
            return
        for item in self.item.session.items:
            trial = item.stash.get(TRIAL, None)
            if trial and (trial.part, trial.function) == (self.node.part, better.scenario.name):
                reason = f'the rule "{failure.rule}" is broken, which {better.scenario.name} shows'
                self.coverage = Coverage(missed=(reason,))
                pytest.skip(f"not reached: {reason}")

    def _time_for_cases(self) -> float:
        sweeps = [written for written in self.target.plan.written.values() if written.learned]
        if self._is_chosen or self._written not in sweeps:
            return math.inf
        sweeps_left = len(sweeps) - sweeps.index(self._written)
        return self._budget.for_sweep(self.node.part, self.hunt.amount.seconds, sweeps_left)


class WalksHunt(UserHunt):
    """Runs walks until one fails, and shrinks it."""

    def __init__(self, item: pytest.Item) -> None:
        super().__init__(item, "")
        if limit := self.hunt.amount.seconds:
            self.hunt.amount = Amount(seconds=self._budget.for_walks(self.node.part, limit))

    def run(self) -> None:
        if self._budget.has_failed and not self._is_chosen:
            pytest.skip(NOT_RUN)
        try:
            super().run()
        except KeyboardInterrupt:
            self.print_line(f"  {counted(self.hunt.walks, 'walk')} until Ctrl-C")
            raise
        finally:
            self.coverage = Coverage(self.hunt.walks, self.hunt.walks)

    def search(self) -> None:
        hunt = self.hunt
        self._try_earlier_failures()
        hunt.began = time.monotonic()  # the limit is for new walks
        is_shrunk = hunt.found is not None and len(hunt.found.first.lines) <= MAX_READABLE_LINES
        if not is_shrunk and (found := hunt.run_walks()):
            self._remember(found.outcome)
