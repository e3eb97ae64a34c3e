"""Run the hunt of one pytest item, and report it.

A failure has a Record like that of any lab test. Its report shows the scenario as a lab test, and a command that
repeats it in any folder: with a seed if that leads to this very run, and otherwise with a file that has the test. The
file's command is printed only after a rerun of its code has ended in the same way.

All runs of the search are hidden. A user's hunt then runs the reported scenario once more, with her prints and
breakpoints, and another hidden run records it for the explanation.

With --inspect, the search records only the changes of fields. A scenario with a new symptom then runs again with a full
recording, and only that run is reported.
"""

import time
import traceback
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from labrpc.harness.failures import kind_of
from labrpc.harness.wording import counted
from labrun.explain import explain
from labrun.explain.differences import describe_difference, ending_of, first_difference
from labrun.explain.reruns import try_without_stalls
from labrun.hunt.amount import Amount
from labrun.hunt.execute import Outcome, Target
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt, HuntFinding
from labrun.installation.labs import lab_of_part
from labrun.record import Record, cause_of, facts_of, message_of
from labrun.run.hiding import no_output
from labrun.run.trial_result import TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import LabTest, TrialSettings, Window
from labrun.session.command_line.repeat_command import command_for_file, repeat_command
from labrun.session.command_line.seeds import Seeds
from labrun.session.command_line.settings import Settings, get_settings, scenario_folder
from labrun.session.debugging.progress import progress_line
from labrun.session.items.claims import EarlierExplanation, claims_of
from labrun.session.items.identities import TRIAL
from labrun.session.items.item_runner import ItemRunner
from labrun.session.items.unexplained import keep_unexplained, plain_failure
from labrun.session.result_store import SavedScenario, digest
from labrun.stored_finding import NO_FAILURE, warning_of
from labsim.scheduler.thread_exit import untraced
from labwatch.stacks.threads import Place
from labwatch.wording import shown

__tracebackhide__ = True

MAX_STACK = 5  # lines
MIN_TRIES, MAX_TRIES = 3, 20  # of a stored scenario
ENOUGH_SECONDS = 2.0  # for these tries
ONE_WALK = Amount(scenarios=1)
TIME_TO_SHRINK = Amount(seconds=300)  # for the command that shrinks a walk further
NO_TIME_TO_EXPLAIN = "the hunt had no time left to explain this failure; the command below repeats and explains it"

_TARGETS = pytest.StashKey[dict[str, Target]]()  # by part, so that its items share what they have learned


class HuntFailure(Exception):
    """A hunt has found a failure, and has its cause. `details` and `origin` are further lines of its message."""

    def __init__(self, outcome: Outcome, details: Sequence[str], origin: str) -> None:
        below = "".join(f"\n  {line}" for line in details)
        super().__init__(f"{outcome.message}{below}\n\n{origin}")
        assert outcome.kind is not None
        self.cause = outcome.kind[0]


class HuntRunner(ItemRunner):
    """Runs a hunt. After a failure, `result` is that of the scenario that failed."""

    rules_first = True  # as in TrialSettings

    def __init__(self, item: pytest.Item) -> None:
        node = item.stash[TRIAL]
        s = get_settings(item.config).for_trial(node)
        amount = s.hunt or ONE_WALK  # an editor runs a written scenario without the option
        super().__init__(item, node, replace(s, hunt=amount, sim=True, isolate=False, paper="fail"))
        targets = item.config.stash.setdefault(_TARGETS, {})
        if node.part not in targets:
            solutions = s.solutions.of(lab_of_part(node.part))
            targets[node.part] = Target(
                solutions,
                node.part,
                s.schedule,
                s.race_share,
                set(s.reported_rules),
                honours_dismissals=s.honours_dismissals,
                rules_first=self.rules_first,
            )
        self.target = targets[node.part]
        self.hunt = Hunt(self.target, s.seeds.of(node.trial), amount, self._after_each_run)
        self.hunt.inspect = self.inspect_scenario if s.inspect else None
        self.why_inconclusive = ""  # why the passes of the last stored scenario prove nothing
        self.progress_line = progress_line(item.config)
        self.result = TrialResult(self.target.settings_for(Scenario(), self.hunt.seed))
        self._has_kept_failure = False
        self._has_named_failure = False

    def run(self) -> None:
        hunt = self.hunt
        try:
            with self.progress_line.showing(self._describe_progress), no_output(), untraced():
                self.search()
        except KeyboardInterrupt:
            wants_view = self.settings.picture or self.settings.columns or self.settings.watch
            if hunt.last and wants_view:
                self.repeat_with_journal(hunt.last, Window())
            raise
        if hunt.found:
            raise self.explain_failure(hunt.found)
        self.notes += hunt.notes
        if hunt.warned:
            self._show_warnings(hunt.warned.outcome)

    @abstractmethod
    def search(self) -> None:
        """Run the scenarios of `hunt`."""

    def _describe_progress(self) -> str:
        hunt = self.hunt
        if (found := hunt.found or hunt.warned) and (shrinking := found.shrinking):
            return (
                f"shrinking: {len(found.outcome.lines)} of {len(found.first.lines)} lines after {shrinking.runs} runs"
            )
        if not self.node.is_walks:
            return f"{self.node.function.replace('_', ' ')}, {hunt.seconds:.0f} s so far"
        left = f"{max(0, hunt.left):.0f} {'s ' if hunt.amount.scenarios is None else ''}left"
        return f"{counted(hunt.walks, 'walk')}, {left}"

    def _after_each_run(self, hunt: Hunt) -> None:
        if hunt.found and not self._has_kept_failure:
            self.keep_failure(hunt.found.first)
        if hunt.found and not self._has_named_failure:  # shrinking and explaining may take a while
            self._has_named_failure = True
            self.print_line(f"  found a failure: {shown(hunt.found.first.message)}")

    def keep_failure(self, outcome: Outcome) -> None:
        """Keep a failure safe before it is recorded or shrunk."""
        assert outcome.kind is not None
        record = plain_failure(self.item, self.settings, outcome.kind[0], outcome.message)
        if self.target.seed_for(outcome) is not None:  # a file's command would need a rerun first
            record = record.changed(repeat=self.command(outcome))
        else:
            record = record.changed(repeat="")
        keep_unexplained(self.item.config, record, to_saved(outcome))
        self._has_kept_failure = True

    # --- earlier failures ---

    def fails_again(self, saved: SavedScenario) -> bool:
        """Repeat a stored scenario, and set `why_inconclusive`.

        A seed may give another run after an edit, so a walk gets further seeds. A written scenario runs with new seeds
        anyway, and gets further ones only until it has reached its situation.
        """
        scenario, began = saved.scenario, time.monotonic()
        if scenario.name and scenario not in self._cases_named(scenario.name) and not scenario.learns:
            self.why_inconclusive = "the messages or lines that it disturbs did not occur"
            return False
        reasons = []
        for seed in range(saved.seed, saved.seed + MAX_TRIES):
            outcome = self.hunt.try_stored(scenario, seed)
            if outcome.kind:
                return True
            reasons.append(self._why_inconclusive(outcome))
            has_tried_enough = len(reasons) >= MIN_TRIES and time.monotonic() - began >= ENOUGH_SECONDS
            has_reached_situation = scenario.name and not reasons[-1]
            if has_tried_enough or has_reached_situation:
                break
        self.why_inconclusive = reasons[0] if all(reasons) else ""
        return False

    def _cases_named(self, name: str) -> list[Scenario]:
        written = self.target.plan.written.get(name)
        return self.target.cases_of(written) if written else []

    def _why_inconclusive(self, outcome: Outcome) -> str:
        files = self.target.solutions.modules()
        for line in outcome.unreached_stalls:
            if not line.exists_in(files):
                return f"it stalls threads before {shown(str(line))}, which your code no longer has"
        if outcome.has_missed_a_state:
            return f"it did not reach its situation ({shown(self.target.plan.situation_of(outcome.scenario))})"
        return ""

    # --- explaining ---

    def explain_failure(self, found: HuntFinding) -> HuntFailure:
        """Record and examine the failing scenario, as far as the hunt's time allows. Return the hunt's failure."""
        outcome = found.outcome
        if not self.hunt.has_time_to_explain(outcome):
            self.result = TrialResult(self.settings_of(outcome))
            self.explained.failure = (NO_FAILURE.with_note(NO_TIME_TO_EXPLAIN),)
            return HuntFailure(outcome, (), self._origin_of(found))
        self.run_visibly(outcome)
        with self.progress_line.showing_time("explaining the failure"):
            self.repeat_with_journal(outcome, Window())
            if outcome.has_repeated and self.hunt.has_time_to_explain(outcome):
                self.result = try_without_stalls(self.result, LabTest())
            self.notes += [*self.result.notes, *self.result.notes_on_failure]
            failure = HuntFailure(outcome, self._stack_of_error() or self._rest_of_message(), self._origin_of(found))
            self.explained.failure = explain(self.result).findings
        return failure

    def _origin_of(self, found: HuntFinding) -> str:
        if name := found.first.scenario.name:
            return f"in the scenario: {self.target.plan.written[name].title}"
        origin = "in the walk that failed in an earlier hunt"
        if found.number:
            origin = f"in walk {found.number}, after {found.cpu:.1f} s of CPU time"
        if shrinking := found.shrinking:
            before, after = len(found.first.lines), len(found.outcome.lines)
            origin += f"; shrunk from {before} lines to {after} in {counted(shrinking.runs, 'run')}"
        if shrinking and shrinking.is_cut_short and found.number:
            command = self._command_with_seed(self.target.test, TIME_TO_SHRINK, found.first.seed, found.first)
            origin += f"\nshrinking was cut short; to give it a few minutes, run:\n  {command}"
        return origin

    def run_visibly(self, outcome: Outcome) -> None:
        """Run a scenario with the solution's output and breakpoints, if a user is watching. This decides nothing."""

    def exception_to_debug(self, raised: BaseException, record: Record | None) -> BaseException:
        if isinstance(raised, HuntFailure) and self.error is not None:
            raised = self.error
        return super().exception_to_debug(raised, record)

    @property
    def error(self) -> BaseException | None:
        return self.result.error

    def settings_of(self, outcome: Outcome) -> TrialSettings:
        """Return the settings that repeat an outcome, and keep its journal."""
        settings = self.target.settings_for(outcome.scenario, outcome.seed, keep_journal=True)
        body = self.target.body_to_repeat(outcome)
        return replace(settings, body=body, reported_rules=frozenset(outcome.reported_rules))

    def repeat_with_journal(self, outcome: Outcome, window: Window | None) -> None:
        self.result = self._rerun(outcome, window)

    def _rerun(self, outcome: Outcome, window: Window | None) -> TrialResult:
        """Repeat an outcome in a hidden run. If a failure does not repeat, return its original run."""
        again = run_trial(replace(self.settings_of(outcome), window=window, is_hidden=True))
        outcome.has_repeated = ending_of(again) == outcome.ending
        if outcome.has_repeated:
            return again
        if original := outcome.failed_run:
            return replace(original, difference=first_difference(original, again))
        return replace(again, difference=describe_difference(outcome.ending, ending_of(again)))

    def _rest_of_message(self) -> list[str]:
        if self.error is None:
            return []
        return facts_of(self.error).removeprefix(message_of(self.error).rstrip("\n")).lstrip(":\n ").splitlines()

    def _stack_of_error(self) -> list[str]:
        """Describe the solution's lines in the traceback of an exception that has ended the scenario or a thread."""
        error: BaseException | None = self.error
        if error is not None and cause_of(error) == "died" and error.__cause__ is not None:
            error = error.__cause__
        frames = reversed(list(traceback.walk_tb(error.__traceback__))) if error is not None else ()
        places = (Place(frame.f_code.co_name, frame.f_code.co_filename, line) for frame, line in frames)
        return [shown(str(place)) for place in places if self.target.solutions.owns(place.file)][:MAX_STACK]

    def _show_warnings(self, first: Outcome) -> None:
        """Show the warnings of the first scenario that had any, and then those of other kinds."""
        for kind, warning in first.warnings.items():
            self.warn(warning_of(kind, warning))
        for kind, warning in self.hunt.warnings.items():
            if kind not in first.warnings:
                self.warn(warning_of(kind, f"in another scenario: {warning}"))

    def inspect_scenario(self, outcome: Outcome) -> None:
        """Repeat a scenario with a full recording if it has a new symptom. The first scenario also shows the waits."""
        claims = claims_of(self.item.config)
        new = [symptom for symptom in (self.target.test, *outcome.symptoms) if claims.claim(self.item, symptom)]
        if new:
            claims.answers.update(dict.fromkeys(new, EarlierExplanation(self.node.test)))
            self.inspect_new(outcome)

    def inspect_new(self, outcome: Outcome) -> None:
        if outcome.kind:
            self.keep_failure(outcome)
        earlier = self.explained.findings
        self.repeat_with_journal(outcome, Window())
        self.explained.inspect(self.result)
        self.report_symptoms(outcome)
        self.explained.findings = tuple(
            {finding.key: finding for finding in (*self.explained.findings, *earlier)}.values()
        )

    def report_symptoms(self, outcome: Outcome) -> None:
        """Pass on a scenario that has just been recorded. `explained.findings` and `result` are its own."""

    # --- the record ---

    def command(self, outcome: Outcome) -> str:
        """Return a command that repeats a run, and needs nothing from the cache. Return "" if there is none."""
        seed = self.target.seed_for(outcome)
        if seed is not None:
            return self._command_with_seed(outcome.scenario.name or self.target.test, ONE_WALK, seed, outcome)
        if outcome.has_repeated is None:
            self._rerun(outcome, None)
        if not outcome.has_repeated:
            return ""
        try:
            return command_for_file(self.item.config, self._ignoring(outcome), self._save_as_test(outcome))
        except OSError:  # the report asks the user to save the test under this name
            return command_for_file(self.item.config, self._ignoring(outcome), Path("test_scenario.py"))

    def _command_with_seed(self, name: str, amount: Amount, seed: int, outcome: Outcome) -> str:
        settings = replace(self._ignoring(outcome), hunt=amount, seeds=Seeds(seed))
        return repeat_command(self.item.config, settings, replace(self.node, function=name, trial=0))

    def _ignoring(self, outcome: Outcome) -> Settings:
        return replace(self.settings, reported_rules=frozenset(outcome.reported_rules))

    def _save_as_test(self, outcome: Outcome) -> Path:
        """Write a scenario into a file whose name no other scenario gets. Raises OSError."""
        test = as_test(self.target, outcome)
        file = scenario_folder(self.item.config) / f"walk_{self.node.part}_{digest(test)[:6]}.py"
        file.write_text(test, encoding="utf-8")
        return file

    def record(self, error: BaseException | None) -> Record:
        hunt = self.hunt
        record = super().record(error).changed(seed=hunt.seed)
        if found := hunt.found:
            return record.changed(
                seed=seed if (seed := self.target.seed_for(found.first)) is not None else hunt.seed,
                story=as_test(self.target, found.outcome),
                repeat=self.command(found.outcome) or self.command(found.first),
                situation=self.target.plan.situation_of(found.outcome.scenario),
                failure_kind=kind_of(self.error),
                breaks_safety=found.outcome.is_harm or record.breaks_safety,
            )
        if error is not None:
            return record
        settings = replace(self.settings, hunt=Amount(scenarios=hunt.walks or 1))  # a time would vary
        return record.with_findings(each for each in record.all_findings if not each.is_broken_rule).changed(
            repeat=self.command(hunt.warned.outcome)
            if hunt.warned
            else repeat_command(self.item.config, settings, self.node),
            unchecked=(*map(shown, hunt.unchecked), *self.explained.uninspected),
        )


def to_saved(outcome: Outcome) -> SavedScenario:
    """Return the scenario of an outcome in the form that the store of results keeps."""
    return SavedScenario(outcome.scenario, outcome.seed, outcome.reported_rules)
