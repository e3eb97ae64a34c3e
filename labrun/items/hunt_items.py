"""The hunt as a test of pytest: one for each part of the lab, and for each worker of xdist.

Worker k uses the seed of trial k. A failure has a Record like that of any lab test. Its report shows the scenario as a
lab test for a file of its own. pytest's cache keeps the scenario, and the next hunt with the same options starts with
it. --check leaves shrinking to this next hunt.

With --inspect, the search records only the changes of fields. A scenario with a new symptom then runs again with a full
recording, and only that run is reported.
"""

from __future__ import annotations

import contextlib
import sys
import time
import traceback
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from labrpc.harness.stacks.threads import Place
from labrpc.harness.wording import counted, shown
from labrun.catalog import PARTS, lab_of_part
from labrun.command_line.collection import wanted_labs
from labrun.command_line.options import Amount
from labrun.command_line.repeat_command import repeat_command
from labrun.command_line.settings import get_settings
from labrun.hunt.execute import Target
from labrun.hunt.plan import Outcome
from labrun.hunt.saved import SavedScenarios
from labrun.hunt.search import Found, Hunt
from labrun.hunt.steps import Scenario
from labrun.items import RECORDED, REPORT_SCENARIO, RUNNER
from labrun.items.identities import TRIAL, id_of_trial
from labrun.items.item_runner import ItemRunner
from labrun.record import Record, cause_of, facts_of, message_of
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId, hunt_of
from labrun.trials.trial_run import LabTest
from labrun.trials.virtual_time import Window
from labrun.trials.world_trial import no_output
from labsim import Unsupported
from labwatch.findings.explanation import Explanation

__tracebackhide__ = True

SECONDS_BETWEEN_LINES = 0.5  # of progress
MAX_STACK = 5  # lines


class HuntFailure(Exception):
    """A hunt has found a failure, and has its cause. `details` are further lines of its message."""

    def __init__(self, found: Found, details: Sequence[str] = ()) -> None:
        where = "in the scenario that failed in the last hunt"
        if found.number:
            where = f"in scenario {found.number}, after {found.cpu:.1f} s of processor time"
        if found.runs or found.is_out_of_time:
            where += f"; shrunk from {found.first.steps} steps to {found.outcome.steps} in {counted(found.runs, 'run')}"
        if found.is_out_of_time:
            where += ", until the time for shrinking was over"
        if found.origin:
            where += f"\nthe hunt looked for this harm after it had seen: {found.origin}"
        below = "".join(f"\n  {line}" for line in details)
        super().__init__(f"{found.outcome.message}{below}\n\n{where}")
        assert found.outcome.kind is not None
        self.cause = found.outcome.kind[0]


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
        self.stash[RUNNER] = runner = HuntRunner(self)
        runner.run()

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, None, self.name

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        if isinstance(excinfo.value, (HuntFailure, SolutionError, Unsupported)):
            return str(excinfo.value)
        return super().repr_failure(excinfo, style)


class HuntRunner(ItemRunner):
    """Runs a hunt. After a failure, `execution` is the trial that failed."""

    def __init__(self, item: HuntItem) -> None:
        node = item.stash[TRIAL]
        super().__init__(item, node, get_settings(item.config))
        s = self.settings
        solutions = s.solutions.of(lab_of_part(node.part))
        self._target = Target(solutions, node.part, s.schedule, s.race_share, s.extended_rules, s.is_graded)
        self.hunt = Hunt(self._target, s.seeds.of(node.trial), s.hunt or Amount(scenarios=0), self._progress)
        self.hunt.inspect = self._inspect_scenario if s.inspect else None
        self._report_scenario = item.config.stash.get(REPORT_SCENARIO, None)
        self._saved = SavedScenarios(getattr(item.config, "cache", None), self._target, self.hunt.seed)
        self._error: Exception | None = None  # of `execution`
        self._progress_time = 0.0  # when progress was last shown
        self.execution = self._target.trial(Scenario(node.part, 3, ()), self.hunt.seed, habits=None)

    def run(self) -> None:
        self.print_line(f"Hunt ({self.node.part}): {PARTS[self.node.part].subject} ...")
        try:
            with no_output():
                found = self._search()
        except KeyboardInterrupt:
            if self.hunt.last and (self.settings.picture or self.settings.columns or self.settings.watch):
                self._repeat_with_journal(self.hunt.last, Window())
            raise
        finally:
            self._clear_progress()
            hunt = self.hunt
            if hunt.scenarios:
                speed = f"{counted(hunt.scenarios, 'scenario')} in {hunt.search_time:.1f} s, {hunt.rate:.0f} a second"
                self.print_line(f"  {speed}; {hunt.cpu:.1f} s of processor time")
        if found:
            if not self._report_scenario:
                self._saved.save(found.outcome)
            self._repeat_with_journal(found.outcome, None if self._report_scenario else Window())
            raise HuntFailure(found, self._details())
        self._show_coverage()
        if hunt.warned:
            self._show_warnings(hunt.warned.outcome)

    def _show_coverage(self) -> None:
        """Say how many of the patterns' situations the hunt has reached, and name those that it has tried in vain."""
        coverage, habits = self.hunt.coverage, self._target.habits
        reached = sum(tries.is_reached for tries in coverage.values())
        untried = sum(not tries.count for tries in coverage.values())
        self.print_line(f"  {habits.summary}")
        rest = f"; hunt longer to try {untried} more" if untried else ""
        self.print_line(f"  reached {reached} of {len(coverage)} situations{rest}")
        plan = self._target.plan
        if ruled_out := len({pattern.situation for pattern in (*plan.patterns, *plan.boundaries)} - coverage.keys()):
            self.print_line(f"  this design rules out {counted(ruled_out, 'other situation')}")
        for situation, tries in coverage.items():
            if tries.count and not tries.is_reached:
                self.print_line(f"  never reached in {counted(tries.count, 'scenario')}: {situation}")

    def _repeat_with_journal(self, outcome: Outcome, window: Window | None) -> None:
        self.execution = self._target.trial(
            outcome.scenario,
            outcome.seed,
            self._target.habits,
            wait_for_calls=outcome.waited_for_calls,
            keep_journal=True,
        )
        self.execution.window, self._error = window, None
        try:
            with no_output():
                self.execution.run()
        except Exception as e:
            self._error = e

    def _rest_of_message(self) -> list[str]:
        if self._error is None:
            return []
        return facts_of(self._error).removeprefix(message_of(self._error).rstrip("\n")).lstrip(":\n ").splitlines()

    def _stack_of_error(self) -> list[str]:
        """Describe the solution's lines in the traceback of an exception that has ended the scenario or a thread."""
        error: BaseException | None = self._error
        if error is not None and cause_of(error) == "died" and error.__cause__ is not None:
            error = error.__cause__
        frames = reversed(list(traceback.walk_tb(error.__traceback__))) if error is not None else ()
        places = (Place(frame.f_code.co_name, frame.f_code.co_filename, line) for frame, line in frames)
        return [shown(str(place)) for place in places if self._target.solutions.owns(place.file)][:MAX_STACK]

    def explain(self, error: BaseException | None = None) -> Explanation:
        return super().explain(error if self._error is None else self._error)

    def _show_warnings(self, shrunk: Outcome) -> None:
        """Show the warnings of the shrunk scenario with its test, and then those of other kinds."""
        for kind, warning in shrunk.warnings.items():
            self.warn(kind, warning)
        self.print_line("  to see this again, save these lines as test_scenario.py, and run it with the same solution:")
        for line in self._as_test(shrunk).splitlines():
            self.print_line(line)
        for kind, warning in self.hunt.warnings.items():
            if kind not in shrunk.warnings:
                self.warn(kind, f"in another scenario: {warning}")

    def _as_test(self, outcome: Outcome) -> str:
        marker = f"seed={outcome.seed}"
        if self.settings.race_share is not None:
            marker += f", race={self.settings.race_share}"
        if self.settings.schedule != "random":
            marker += f', schedule="{self.settings.schedule}"'
        return self._target.plan.as_test(outcome.scenario, outcome.lines, marker)

    def _search(self) -> Found | None:
        """Begin with the saved scenarios. A job of --check repeats one of them, or searches on after a failure."""
        hunt, saved_scenarios = self.hunt, self._saved.load(self.hunt.amount.scenarios or 0)
        if self._report_scenario:
            if hunt.amount.scenarios is None:
                hunt.run_to_the_limit()
            elif saved := next(saved_scenarios, None):
                hunt.try_scenario(saved.scenario, saved.seed)
            return hunt.found
        for saved in saved_scenarios:
            if found := hunt.try_scenario(saved.scenario, saved.seed):
                self.print_line("  the scenario that failed in the last hunt fails again")
                return found if saved.is_shrunk else hunt.run()
            self._saved.note_pass(saved)  # not at the end of the hunt, when another process may have saved a new one
        if hunt.last and not (hunt.warned or self.findings):
            self.print_line("  the scenario that failed in the last hunt passes now")
        return hunt.run()

    def _inspect_scenario(self, outcome: Outcome, number: int) -> None:
        """Repeat a scenario with a full recording if it has a new symptom. The first scenario also shows the waits."""
        recorded = self.item.config.stash.setdefault(RECORDED, {})
        new = [symptom for symptom in (self.node.test, *outcome.symptoms) if symptom not in recorded]
        if not new:
            return
        recorded.update(dict.fromkeys(new, (self.node.test, "")))
        earlier = self.findings
        self._repeat_with_journal(outcome, Window())
        self.inspect(LabTest(), self._error)
        if self._report_scenario:
            number = number or self.hunt.amount.scenarios or 1
            self._saved.save(outcome, number)
            warnings = {"warnings": tuple(outcome.warnings.values()), "warning_kinds": tuple(outcome.warnings)}
            record = super().record(self._error).changed(seed=self.hunt.seed, repeat=self._command(number), **warnings)
            self._report_scenario(record, "\n  ".join([record.message, *self._details()]), number)
        self.findings = tuple({finding.key: finding for finding in (*self.findings, *earlier)}.values())

    def _details(self) -> list[str]:
        return self._stack_of_error() or self._rest_of_message()

    def _command(self, scenarios: int) -> str:
        """Return the command that repeats the hunt up to a scenario; 0 stands for the saved one."""
        scenarios = scenarios or self.hunt.amount.scenarios or 1
        return repeat_command(self.item.config, replace(self.settings, hunt=Amount(scenarios=scenarios)), self.node)

    def _progress(self, hunt: Hunt) -> None:
        now = time.monotonic()
        if now < self._progress_time + SECONDS_BETWEEN_LINES or not sys.__stdout__ or not sys.__stdout__.isatty():
            return
        self._progress_time = now
        if hunt.found:
            left = f"one fails: shrunk from {hunt.found.first.steps} to {hunt.found.outcome.steps} steps"
        else:
            left = f"{hunt.left:.0f}{' s' if hunt.amount.scenarios is None else ''} left"
        self._write(f"\r\x1b[K  {hunt.scenarios} scenarios, {hunt.rate:.0f} a second, {left}")

    def _clear_progress(self) -> None:
        if self._progress_time:
            self._write("\r\x1b[K")

    def _write(self, text: str) -> None:
        capture = self.item.config.pluginmanager.getplugin("capturemanager")
        with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
            print(text, end="", file=sys.__stdout__, flush=True)

    def record(self, error: BaseException | None) -> Record:
        record, found = super().record(error).changed(seed=self.hunt.seed), self.hunt.found
        if found:
            return record.changed(story=self._as_test(found.outcome), repeat=self._command(found.number))
        if self.hunt.scenarios:
            return record.changed(
                unchecked=(*map(shown, self._target.habits.unchecked), *self.uninspected), broken=(), broken_rules=()
            )
        return record
