"""The end of the output of --check: a row for each part, the first finding, what has not run, and the next command."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from labrpc.harness.wording import counted, listed
from labrun.check.checks import HUNT, ISOLATED, REAL, Check, Part
from labrun.check.estimate import Estimate, estimate
from labrun.check.results import Finding, Warned
from labrun.check.runner import Runner
from labrun.command_line import shell
from labrun.items.last_screen import count_rows, first_rows, fit_failure
from labrun.items.wrapping import wrap
from labrun.parts import part_of
from labrun.scoring import Policy
from labrun.trials_table import table

MAX_NAMES = 3  # of tests in a sentence
MAX_WARNINGS = 2  # that are shown
MIN_FINDING = 9  # rows that a finding gets, however many notes there are
WAYS = {
    "tests": "in virtual time",
    "race": "with the race detector",
    "isolated": "with isolated servers",
    "real": "on real threads",
}


@dataclass
class Screen:
    """The summary of a run of --check."""

    runner: Runner
    policy: Policy | None
    solution_options: Sequence[str]  # --raft and --service, with their values
    selection: Sequence[str]  # the paths, -m and -k of this run
    next_part: str  # the part to write after the selected ones, or ""
    is_interrupted: bool = False

    @property
    def finding(self) -> Finding | None:
        """The first finding in the first part that has one."""
        return next((f for part in self.runner.parts for f in self.runner.results.findings_in(part)), None)

    @property
    def title(self) -> str:
        results = self.runner.results
        runs = f" in {results.runs} runs" * (results.runs > 1)
        return f"lab: trials and scenarios of {results.seconds:.0f} s{runs}{', until Ctrl-C' * self.is_interrupted}"

    def lines(self, width: int, height: int) -> list[str]:
        """Return the lines below the title. They take at most `height` rows, unless that is very little."""
        top = [*self._table(), *wrap("\n".join(self._points()), width)] if self.policy else self._table()
        command = self._next_step()
        room = height - count_rows([*top, *command], width)
        notes = [row for note in self._notes() for row in wrap(note, width)]
        notes = first_rows(notes, width, max(room - MIN_FINDING * bool(self.finding), 1))
        finding = self._finding(width, room - count_rows(notes, width))
        return [*top, *finding, *notes, *command]

    def progress(self, part: Part) -> str:
        """Say what has run in a part so far."""
        if any(job.is_repetition for job in self.runner.planner.busy):
            return f"what failed in {part.title} before your change"
        return f"{part.title}: " + ", ".join(f"{check.name} {self._cell(part, check)}" for check in self.runner.checks)

    # --- the table ---

    def _table(self) -> list[str]:
        checks = self.runner.checks
        rows = [["part", *(check.name for check in checks), *["points"] * bool(self.policy), ""]]
        for part in self.runner.parts:
            points = [_points_cell(self._estimate(self.policy, part.name, part.tests))] if self.policy else []
            rows.append([part.title, *(self._cell(part, check) for check in checks), *points, self._verdict(part)])
        return table(rows)

    def _trials(self, part: Part, check: Check) -> int:
        return sum(self.runner.results.tally(check, test).trials for test in part.tests_of(check))

    def _cell(self, part: Part, check: Check) -> str:
        """The number of trials or scenarios, as in "40" or "40 (3 failed)"."""
        failed = sum(self.runner.results.tally(check, test).findings for test in part.tests_of(check))
        trials = self._trials(part, check)
        return f"{trials} ({failed} failed)" if failed else str(trials or "-")

    def _verdict(self, part: Part) -> str:
        results = self.runner.results
        if results.findings_in(part):
            return "FAILED"
        if not any(self._trials(part, check) for check in self.runner.checks):
            return "not run"
        if warnings := sum(warned.part == part.name for warned in results.warnings.values()):
            return counted(warnings, "warning")
        return "nothing yet" if any(self._untried(part, check) for check in self.runner.checks) else "nothing found"

    def _untried(self, part: Part, check: Check) -> list[str]:
        tests = self.runner.planner.untried(part, check)
        return [test for test in tests if check.name != REAL.name or test in self.runner.graded]

    # --- points ---

    def _estimate(self, policy: Policy, part: str, tests: Sequence[str]) -> Estimate:
        return estimate(policy, self.runner.results, part, tests)

    def _points(self) -> Iterator[str]:
        """Add up the points of all graded tests, also of those that only an earlier run has selected."""
        if policy := self.policy:
            parts = dict.fromkeys(map(part_of, policy.points))
            every = [self._estimate(policy, p, [test for test in policy.points if part_of(test) == p]) for p in parts]
            points, most = sum(e.points for e in every), sum(e.most for e in every)
            yield f"estimate: {points:g} of {most:g} points, from the trials that have run"
            if not_run := [test for e in every for test in e.not_run]:
                worth = sum(policy.points[test] for test in not_run)
                tests = listed(_by_part(not_run, policy.points), MAX_NAMES)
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
        record = finding.record
        screen = fit_failure(record.changed(repeat=""), finding.text, width, room + 2)  # without a section "repeat"
        causes = [" likely causes ".center(width, "-"), *screen.causes] if screen.causes else []
        return [f" first finding: {_where(finding)} ".center(width, "-"), *screen.message, *screen.facts, *causes]

    def _notes(self) -> Iterator[str]:
        runner, results = self.runner, self.runner.results
        yield from (f"could not run {error}" for error in runner.errors[:1])
        yield from self._warnings()
        yield from (f"paper: {reason}" for reason in results.unchecked)
        if ISOLATED.name not in [check.name for check in runner.checks]:
            yield "could not run: isolated servers, as in grading; they need Linux, macOS or WSL"
        if runner.unjudged:
            yield f"the machine was too busy to judge {counted(runner.unjudged, 'trial')} on real threads"
        if runner.repaired:
            repaired = listed([_where(f) for f in runner.repaired], MAX_NAMES)
            yield f"failed before your change, and passes now: {repaired}"
        if gaps := self._gaps():
            yield f"did not {'run' if self.is_interrupted else 'fit into the time'}: {'; '.join(gaps)}"

    def _warnings(self) -> Iterator[str]:
        warnings = self._selected_warnings()
        yield from (f"warning: {warned.text}" for warned in warnings[:MAX_WARNINGS])
        if len(warnings) > MAX_WARNINGS:
            yield f"and {counted(len(warnings) - MAX_WARNINGS, 'other warning')}"

    def _selected_warnings(self) -> list[Warned]:
        parts = [part.name for part in self.runner.parts]
        return [warned for warned in self.runner.results.warnings.values() if warned.part in parts]

    def _gaps(self) -> list[str]:
        """Describe what has never run, in the parts before the first finding."""
        gaps = []
        for part in self.runner.parts:
            if self.runner.results.findings_in(part):
                break
            missing = []
            for check in self.runner.checks:
                if untried := self._untried(part, check):
                    missing.append(
                        check.name + (f" ({counted(len(untried), 'test')})" * bool(self._trials(part, check)))
                    )
            if missing:
                gaps.append(part.title if self._verdict(part) == "not run" else f"{part.title} {', '.join(missing)}")
        return gaps

    def _next_step(self) -> list[str]:
        """Return the verdict with the purpose of the next command, and this command."""
        if self.finding:
            return ["Not done. Next, repeat the failure to see its full report:", self.finding.record.repeat]
        if warnings := self._selected_warnings():
            return ["Nothing failed, but there is a warning. Next, see it again:", warnings[0].repeat]
        again = ["pytest", *self.selection, *self.solution_options]
        if self._gaps() or self.runner.errors:
            return ["Nothing failed so far. Next, run the remaining checks:", shell.join([*again, "--check"])]
        done = "Done, as far as these checks can tell."
        if self.next_part:
            command = ["pytest", "-m", self.next_part, *self.solution_options, "--sim"]
            return [f"{done} Next, write part {self.next_part}:", shell.join(command)]
        if self.policy is None:
            return [f"{done} Last, try real threads once:", shell.join([*again, "-q"])]
        return [f"{done} To search for rarer mistakes:", shell.join([*again, "--check", "600"])]


def _where(finding: Finding) -> str:
    if finding.check == HUNT.name:
        return f"a scenario of the hunt in {finding.part}"
    return f"{finding.record.test} {WAYS[finding.check]}"


def _by_part(tests: Sequence[str], graded: Collection[str]) -> list[str]:
    """Name a part in place of its tests if these are all of its graded tests."""
    begun = {part_of(test) for test in graded if test not in tests} | {""}
    return list(dict.fromkeys(test if part_of(test) in begun else part_of(test) for test in tests))


def _points_cell(e: Estimate) -> str:
    return f"{'*' * bool(e.not_run or e.lacks_hunt)}{e.points:g} of {e.most:g}" if e.most else "-"
