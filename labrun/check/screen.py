"""The end of the output of --check: a row for each part, the findings, what has not run, and the next command."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from labrpc.harness.wording import counted, joined, listed
from labrun.check.checks import HUNT, ISOLATED, TESTS, Check, Part
from labrun.check.estimate import Estimate, estimate
from labrun.check.limits import Limits
from labrun.check.results import Finding, Warned
from labrun.check.runner import Runner
from labrun.command_line import shell
from labrun.command_line.options import DEFAULT_CHECK
from labrun.items.identities import WITHOUT_FIXTURE
from labrun.items.inspection_summary import distinct_findings, inspection_lines
from labrun.items.last_screen import count_rows, first_rows, fit_failure, rows_of
from labrun.items.wrapping import wrap
from labrun.record import Record
from labrun.scoring import Policy
from labrun.trials_table import table

MAX_NAMES = 3  # of tests in a sentence
MAX_WARNINGS = 2  # that are shown
LIMITS_TITLE = "lab: limits of this check"
WAYS = {
    "tests": "in virtual time",
    "steps": "in virtual time",
    "race": "with the race detector",
    "isolated": "with isolated servers",
    "real": "on real threads",
}


@dataclass
class Screen:
    """The summary of a run of --check."""

    runner: Runner
    policy: Policy | None
    solution_options: Sequence[str]  # the options that name the solution, with their values
    selection: Sequence[str]  # the paths, -m and -k of this run
    next_part: str  # the part to write after the selected ones, or ""
    other_tests: Sequence[str] = ()  # that are selected, but lack the lab's fixture
    optional_tests: Mapping[str, str] = field(default_factory=dict)  # that were left out, with their parts

    @property
    def finding(self) -> Finding | None:
        """The first finding in the first part that has one."""
        return self.runner.results.first_finding(self.runner.parts)

    @property
    def inspected(self) -> list[Record]:
        """The trials of the selected tests that have shown a wrong step, or a warning of --inspect."""
        return self.runner.results.inspected_in(*self.runner.parts)

    @property
    def has_mistake(self) -> bool:
        return self.finding is not None or bool(_distinct(self.inspected, "proved"))

    @property
    def title(self) -> str:
        results = self.runner.results
        runs = f" in {results.runs} runs" if results.runs > 1 else ""
        signal = self.runner.interruptions.signal_name
        return f"lab: trials and scenarios of {results.seconds:.0f} s{runs}{signal and f', until {signal}'}"

    @property
    def obstacles(self) -> dict[str, str]:
        """Why some of the selected tests cannot give a verdict, by their names."""
        return self.runner.obstacles | dict.fromkeys(self.other_tests, WITHOUT_FIXTURE)

    def inspection_lines(self, width: int) -> list[str]:
        """Return the full list of the findings of --inspect, which stands above the title."""
        return wrap("\n".join(inspection_lines(self.inspected)), width) if self.inspected else []

    @property
    def _limits(self) -> Limits:
        return Limits.of(self.runner.results, self.runner.parts)

    def limit_lines(self, width: int) -> list[str]:
        """Return the full list of the unchecked rules and unreached situations, which stands above the title."""
        return [row for line in self._limits.details() for row in wrap(line, width)]

    def lines(self, width: int, height: int) -> list[str]:
        """Return the lines below the title. They take at most `height` rows, unless that is very little."""
        top = [*self._table(width), *wrap("\n".join(self._points()), width)] if self.policy else self._table(width)
        command = self._next_step()
        limits = [row for line in self._limits.summary() for row in first_rows(wrap(line, width), width, 1)]
        room = height - count_rows([*top, *limits, *command], width)
        notes = [row for note in self._notes(width) for row in wrap(note, width)]
        finding = self._finding(width, room - bool(notes))
        notes = first_rows(notes, width, max(room - count_rows(finding, width), 1))
        return [*top, *finding, *limits, *notes, *command]

    def progress(self) -> str:
        """Say what has run so far."""
        runner = self.runner
        if repeated := next((job for job in runner.planner.busy if job.is_repetition), None):
            return f"what was found in {repeated.part.title} before your change"
        numbers = {
            "wrong step": len(_distinct(self.inspected, "proved")),
            "warning": len(_distinct(self.inspected, "warning")) + len(self._selected_warnings()),
        }
        trials = {check.name: sum(self._trials(part, check) for part in runner.parts) for check in runner.checks}
        cells = [counted(number, noun) for noun, number in numbers.items() if number]
        cells += [f"{name} {number}" for name, number in trials.items() if number]
        return ", ".join(cells) or "the first trials"

    # --- the table ---

    def _table(self, width: int) -> list[str]:
        lines = table(self._rows(is_narrow=False))
        return lines if max(map(len, lines)) <= width else table(self._rows(is_narrow=True))

    def _rows(self, *, is_narrow: bool) -> list[list[str]]:
        checks = self.runner.checks
        rows = [["part", *(check.name for check in checks), *(["points"] if self.policy else []), ""]]
        for part in self.runner.parts:
            points = [_points_cell(self._estimate(self.policy, part.name, part.tests))] if self.policy else []
            cells = [self._cell(part, check, is_narrow=is_narrow) for check in checks]
            rows.append([part.title, *cells, *points, self._verdict(part)])
        return rows

    def _trials(self, part: Part, check: Check) -> int:
        return sum(self.runner.results.trials(check, test) for test in part.tests_of(check))

    def _cell(self, part: Part, check: Check, *, is_narrow: bool = False) -> str:
        """The number of trials or scenarios, as in "40" or "40 (3 failed)"; in a narrow table "3/40"."""
        failed = sum(self.runner.results.tally(check).count(test).failed for test in part.tests_of(check))
        trials = self._trials(part, check)
        if not failed:
            return str(trials or "-")
        return f"{failed}/{trials}" if is_narrow else f"{trials} ({failed} failed)"

    def _verdict(self, part: Part) -> str:
        results = self.runner.results
        if results.findings_in(part):
            return "FAILED"
        inspected = results.inspected_in(part)
        if _distinct(inspected, "proved"):
            return "wrong step"
        if any(test in self.runner.obstacles for test in part.tests):
            return "incomplete"
        if not self._trials(part, TESTS):
            return "not run"
        of_trials = sum(warned.part == part.name for warned in results.warnings.values())
        if warnings := of_trials + len(_distinct(inspected, "warning")):
            return counted(warnings, "warning")
        lacks_trials = any(self.runner.planner.untried(part, check) for check in self.runner.checks)
        return "nothing yet" if lacks_trials else "nothing found"

    # --- points ---

    def _estimate(self, policy: Policy, part: str, tests: Sequence[str]) -> Estimate:
        return estimate(policy, self.runner.results, part, tests)

    def _points(self) -> Iterator[str]:
        """Add up the points of all graded tests, also of those that only an earlier run has selected."""
        if policy := self.policy:
            parts = dict.fromkeys(policy.parts.values())
            every = [self._estimate(policy, p, [t for t, part in policy.parts.items() if part == p]) for p in parts]
            points, most = sum(e.points for e in every), sum(e.most for e in every)
            yield f"estimate: {points:g} of {most:g} points, from the trials that have run"
            if not_run := [test for e in every for test in e.not_run]:
                worth = sum(policy.points[test] for test in not_run)
                tests = listed(_by_part(not_run, policy.parts), MAX_NAMES)
                yield f"not run yet, and worth {worth:g} more points: {tests}"
            if unhunted := [part for part, e in zip(parts, every, strict=True) if e.lacks_hunt]:
                yield f"the grader's hunt may cost points in {', '.join(unhunted)}; it has not run yet"
            if self.finding and not any(e.has_lost for e in every):
                yield "the finding below has cost no points so far, but it shows a real mistake"

    # --- below the table ---

    def _finding(self, width: int, room: int) -> list[str]:
        finding = self.finding
        if finding is None:
            return []
        screen = fit_failure(finding.record.changed(repeat=""), finding.text, width, room)
        title = f" first finding: {_where(finding)} ".center(width, "-")
        return [title, *screen.message, *rows_of(screen.sections, width)]

    def _notes(self, width: int) -> Iterator[str]:
        runner, results = self.runner, self.runner.results
        if file := runner.interruptions.changed_file:
            yield f"{file.name} changed during the check, which stopped; trials that ended afterwards do not count"
        if runner.errors:
            yield f"could not run {runner.errors[0]}"
        yield from self._inspection_note()
        yield from self._obstacles()
        yield from self._warnings(width)
        if results.polling:
            yield results.polling.message
        if ISOLATED.name not in [check.name for check in runner.checks]:
            yield "could not run: isolated servers, as in grading; they need Linux, macOS or WSL"
        if runner.unjudged:
            yield f"the machine was too busy to judge {counted(runner.unjudged, 'trial')} on real threads"
        if runner.retries and not (runner.errors or self.finding):
            yield f"started {counted(runner.retries, 'job')} again, because a process ended early or was killed"
        if runner.repaired:
            repaired = listed([_where(f) for f in runner.repaired], MAX_NAMES)
            yield f"failed before your change, and passes now: {repaired}"
        if self.optional_tests and not self.has_mistake:
            test, part = next(iter(self.optional_tests.items()))
            command = shell.join(["pytest", "-m", part, "-k", test, *self.solution_options, "--check"])
            yield f"optional, and not checked: {listed(list(self.optional_tests), MAX_NAMES)}. To check one: {command}"
        if gaps := self._gaps():
            yield f"did not {'run' if runner.interruptions.has_happened else 'fit into the time'}: {'; '.join(gaps)}"

    def _obstacles(self) -> Iterator[str]:
        tests: dict[str, list[str]] = {}
        for test, reason in self.obstacles.items():
            tests.setdefault(reason, []).append(test)
        for reason, names in tests.items():
            yield f"could not check {listed(names, MAX_NAMES)}: {'it' if len(names) == 1 else 'each'} {reason}"

    def _inspection_note(self) -> Iterator[str]:
        """Refer to the list above the title, which may have left the screen."""
        proved, warnings = (_distinct(self.inspected, certainty) for certainty in ("proved", "warning"))
        numbers = [
            counted(len(found), noun) for found, noun in ((proved, "wrong step"), (warnings, "warning")) if found
        ]
        if numbers:
            yield f"{joined(numbers)} in the list above; the list costs no points"

    def _warnings(self, width: int) -> Iterator[str]:
        """Show the first warnings, and all leaks in one row. Beside a failure, all warnings share one row."""
        warnings = self._selected_warnings()
        if self.finding:
            yield from _in_one_row(warnings, "warning", width)
            return
        others = [warned for warned in warnings if not warned.is_leak]
        yield from (f"warning: {warned.text}" for warned in others[:MAX_WARNINGS])
        if len(others) > MAX_WARNINGS:
            yield f"and {counted(len(others) - MAX_WARNINGS, 'other warning')}"
        yield from _in_one_row([warned for warned in warnings if warned.is_leak], "leak", width)

    def _selected_warnings(self) -> list[Warned]:
        """Return the warnings of the selected parts, with the leaks last."""
        parts = [part.name for part in self.runner.parts]
        selected = (warned for warned in self.runner.results.warnings.values() if warned.part in parts)
        return sorted(selected, key=lambda warned: warned.is_leak)

    def _gaps(self) -> list[str]:
        """Describe what has never run, in the parts before the first finding."""
        gaps = []
        for part in self.runner.parts:
            if self.runner.results.findings_in(part):
                break
            missing = []
            for check in self.runner.checks:
                if untried := self.runner.planner.untried(part, check):
                    has_begun = self._trials(part, check)
                    missing.append(f"{check.name} ({counted(len(untried), 'test')})" if has_begun else check.name)
            if missing:
                gaps.append(part.title if self._verdict(part) == "not run" else f"{part.title} {', '.join(missing)}")
        return gaps

    def _next_check(self) -> list[str]:
        """Return the option for a check that has the time for all remaining trials."""
        minutes = math.ceil(self.runner.planner.seconds_for_first_round() / 60)
        is_enough = 60 * minutes <= float(DEFAULT_CHECK) or self.runner.interruptions.has_happened
        return ["--check"] if is_enough else ["--check", str(60 * minutes)]

    def _next_step(self) -> list[str]:
        """Return the verdict with the purpose of the next command, and this command."""
        again = ["pytest", *self.selection, *self.solution_options]
        if self.runner.interruptions.changed_file:
            return ["Your files have changed. Next, check them again:", shell.join([*again, "--check"])]
        if self.finding:
            return ["Not done. Next, repeat the failure to see its full report:", self.finding.record.repeat]
        if wrong_steps := _distinct(self.inspected, "proved"):
            return [
                "Not done, although no test has failed. Next, see the first wrong step again:",
                wrong_steps[0].repeat,
            ]
        warned: list[Record | Warned] = [*_distinct(self.inspected, "warning"), *self._selected_warnings()]
        if warned:
            return ["Nothing failed, but there is a warning. Next, see it again:", warned[0].repeat]
        if self._gaps() or self.runner.errors:
            return ["Nothing failed so far. Next, run the remaining checks:", shell.join([*again, *self._next_check()])]
        if self.obstacles:
            command = [*again, "--sim", "-ra"]
            return ["Nothing failed, but some tests were not checked. Next, run them as usual:", shell.join(command)]
        done = "Done, as far as these checks can tell."
        if self.next_part:
            command = ["pytest", "-m", self.next_part, *self.solution_options, "--sim"]
            return [f"{done} Next, write part {self.next_part}:", shell.join(command)]
        if self.policy is None:
            return [f"{done} Last, run all tests on real threads:", shell.join([*again, "-q"])]
        return [f"{done} To search for rarer mistakes:", shell.join([*again, "--check", "600"])]


def _distinct(inspected: Sequence[Record], certainty: str) -> list[Record]:
    """Return one trial for each different finding of this certainty."""
    return [record for finding, record in distinct_findings(inspected) if finding.certainty == certainty]


def _in_one_row(warnings: Sequence[Warned], noun: str, width: int) -> list[str]:
    """Count some warnings, and quote the beginning of the first one."""
    if not warnings:
        return []
    label = noun if len(warnings) == 1 else f"{counted(len(warnings), noun)}, such as"
    return first_rows(wrap(f"{label}: {warnings[0].text.removeprefix('LeakWarning: ')}", width), width, 1)


def _where(finding: Finding) -> str:
    if finding.check == HUNT.name:
        return f"a scenario of the hunt in {finding.part}"
    return f"{finding.record.test} {WAYS[finding.check]}"


def _by_part(tests: Sequence[str], parts: Mapping[str, str]) -> list[str]:
    """Name a part in place of its tests if these are all of its graded tests. `parts` has the part of each one."""
    begun = {part for test, part in parts.items() if test not in tests} | {""}
    return list(dict.fromkeys(test if parts[test] in begun else parts[test] for test in tests))


def _points_cell(e: Estimate) -> str:
    star = "*" if e.not_run or e.lacks_hunt else ""
    return f"{star}{e.points:g} of {e.most:g}" if e.most else "-"
