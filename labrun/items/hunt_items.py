"""The hunt as a test of pytest: one for each part of the lab, and for each worker of xdist.

Worker k uses the seed of trial k. A failure has a Record like that of any lab test. Its report shows the scenario as a
lab test for a file of its own. pytest's cache keeps the scenario, and the next hunt with the same options starts with
it. --check leaves shrinking to this next hunt.
"""

from __future__ import annotations

import contextlib
import sys
import time
import traceback
import zlib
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
from labrun.hunt.search import Found, Hunt
from labrun.hunt.steps import Scenario, Step
from labrun.items import RUNNER
from labrun.items.identities import TRIAL, id_of_trial
from labrun.items.item_runner import ItemRunner
from labrun.record import Record, cause_of, facts_of, message_of
from labrun.solution.locate import SolutionError
from labrun.trial_id import TrialId, hunt_of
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
        self._target = Target(solutions, node.part, s.schedule, s.race_share, s.extended_rules)
        self.hunt = Hunt(self._target, s.seeds.of(node.trial), s.hunt or Amount(scenarios=0), self._progress)
        self._error: Exception | None = None  # of `execution`
        self._progress_time = 0.0  # when progress was last shown
        self.execution = self._target.trial(Scenario(node.part, 3, ()), self.hunt.seed, habits=None)

    def run(self) -> None:
        self.print_line(f"Hunt ({self.node.part}): {PARTS[self.node.part].subject} ...")
        try:
            with no_output():
                found = self._repeat_last() or self.hunt.run()
        except KeyboardInterrupt:
            if self.hunt.last and (self.settings.picture or self.settings.columns or self.settings.watch):
                self._repeat_with_journal(self.hunt.last)
            raise
        finally:
            self._clear_progress()
            hunt = self.hunt
            self.print_line(
                f"  {counted(hunt.scenarios, 'scenario')} in {hunt.search_time:.1f} s, {hunt.rate:.0f} a second; "
                f"{hunt.cpu:.1f} s of processor time"
            )
        if found:
            self._save(found)
            self._repeat_with_journal(found.outcome)
            raise HuntFailure(found, self._stack_of_error() or self._rest_of_message())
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

    def _repeat_with_journal(self, outcome: Outcome) -> None:
        self.execution = self._target.trial(
            outcome.scenario,
            outcome.seed,
            self._target.habits,
            wait_for_calls=outcome.waited_for_calls,
            keep_journal=True,
        )
        self.execution.window = Window()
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

    @property
    def _cache_keys(self) -> list[str]:
        """The keys in pytest's cache: for a hunt with these options, and the one that earlier releases used for all."""
        target = self._target
        base, *above = (solution.file for solution in target.solutions)
        options = str(base), " ".join(map(str, above)) or None, target.schedule, target.race_share
        return [f"lab/hunt/{self.node.part}-{zlib.crc32(str(key).encode()):08x}" for key in (options, base)]

    def _repeat_last(self) -> Found | None:
        cache = getattr(self.item.config, "cache", None)
        if not cache:
            return None
        for key in self._cache_keys:
            saved = cache.get(key, None)
            if saved is None:
                continue
            steps = tuple(Step(*step) for step in saved["steps"])
            checks_duties = saved.get("checks_duties", False) and self._target.extended_rules == "all"
            scenario = Scenario(self.node.part, saved["servers"], steps, checks_duties)
            found = self.hunt.try_scenario(scenario, saved["seed"])
            self.print_line(f"  the scenario that failed in the last hunt {'fails again' if found else 'passes now'}")
            if found:
                return found if saved.get("is_shrunk", True) else self.hunt.run()
            cache.set(key, None)  # not at the end of the hunt, when another process may have saved a new scenario
        return None

    def _save(self, found: Found) -> None:
        cache = getattr(self.item.config, "cache", None)
        if cache:
            scenario = found.outcome.scenario
            saved = {"servers": scenario.servers, "steps": scenario.steps, "seed": found.outcome.seed}
            saved |= {"is_shrunk": self.hunt.amount.shrinks, "checks_duties": scenario.checks_duties}
            cache.set(self._cache_keys[0], saved)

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

    def record(self, report: pytest.TestReport, error: BaseException | None) -> Record:
        record = super().record(report, error)
        found, s = self.hunt.found, self.settings
        if found:
            s = replace(s, hunt=Amount(scenarios=max(1, found.number)))
            record = record.changed(story=self._as_test(found.outcome))
        elif self.hunt.scenarios:
            record = record.changed(unchecked=tuple(map(shown, self._target.habits.unchecked)))
        repeat = repeat_command(self.item.config, s, self.node)
        return record.changed(seed=self.hunt.seed, repeat=repeat)
