"""Run one scenario in one simulated world, and describe how it has ended.

`execute` raises SolutionError and labsim.Unsupported, because no scenario can run then, and exceptions that end a run,
such as KeyboardInterrupt.
"""

import functools
import time
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import Any, Literal

from labrun.explain import explain
from labrun.explain.differences import ending_of
from labrun.explain.similar_failure import symptom_of
from labrun.hunt.activity import Activity
from labrun.hunt.bodies import PrintedWalk, ScenarioBody, WalkBody, WrittenBody
from labrun.hunt.plan import Plan, hunts_of
from labrun.hunt.scenario import Scenario
from labrun.hunt.walks import FINISH, tidy
from labrun.hunt.written import Learned, Written
from labrun.record import Cause, cause_of, is_harm, message_of, without_numbers
from labrun.run.stalls import StallLine
from labrun.run.trial_result import MAX_FILES, TrialResult
from labrun.run.trial_run import run_trial
from labrun.run.trial_settings import TrialSettings, Window
from labrun.run.watchers.rule_check import PaperBroken
from labrun.solution.locate import SolutionError
from labrun.solution.solutions import Solutions
from labrun.trial_id import hunt_of
from labsim import Unsupported
from labsim.scheduler.core import Schedule
from labwatch.source import Source
from labwatch.stacks.frames import paused_garbage_collector
lazy from labrun.explain.inspection import inspect_trial

__tracebackhide__ = True

LEARNING_SEED = 1  # the cases of a sweep, and the aims of the walks, must be the same in each process

Depth = Literal["verdict", "messages", "steps"]
"""How closely a run is examined. With "messages", its outcome has symptoms; with "steps", also those of a recording."""


@dataclass
class Outcome:
    """The result of running a scenario."""

    scenario: Scenario  # of a walk: the lines as they were executed
    seed: int  # of its world
    kind: tuple[Cause, str] | None = None  # equal for failures of one kind; None if the scenario has passed
    message: str = ""
    is_harm: bool = False  # see labrun.record.is_harm
    rule: str = ""  # the first one that it has broken, apart from the reported ones
    rule_time: float = 0.0  # s, when it did so
    wrong_steps: Sequence[str] = ()  # with --inspect: their kinds
    warnings: dict[str, str] = field(default_factory=dict)  # by kind
    symptoms: Sequence[str] = ()  # with --inspect: a text for each wrong step, warning and failure
    reported_rules: tuple[str, ...] = ()  # broken rules that did not end the run (`Target.reported_rules`)
    unchecked: Sequence[str] = ()  # the rules that did not apply to the run, with the reasons
    notes: Sequence[str] = ()  # about the way in which it has run
    unreached_stalls: Sequence[StallLine] = ()  # the lines of its stalls that no thread has reached
    seconds: float = field(default=0.0, compare=False)  # of real time
    work: int = field(default=0, compare=False)  # scheduling events
    ending: str = ""  # see labrun.explain.differences
    failed_run: TrialResult | None = field(default=None, compare=False, repr=False)  # in case no rerun repeats it
    has_repeated: bool | None = field(default=None, compare=False)  # in a rerun; None until there has been one
    # Of a walk:
    lines: Sequence[str] = ()  # the executed ones
    line_times: Sequence[float] = ()  # s, at which each of them began
    is_drawn: bool = False  # whether the generator draws it with this seed; a shrunk or stored one may differ
    is_hang: bool = False  # whether it has failed in a check that was overdue
    # Of a written scenario:
    has_missed_a_state: bool = False  # whether it has waited in vain
    missed_state: str = ""  # for which state, unless it has waited for a thread to stall
    learned: Sequence[Any] = ()  # its result, or the lines at which it could hold threads

    @property
    def mistakes(self) -> list[str]:
        """The name of its broken rule, or else those of its wrong steps and warnings."""
        return [self.rule] if self.rule else [*self.wrong_steps, *self.warnings]


@dataclass(frozen=True)
class Target:
    """The solutions that a hunt tests, and the settings for it."""

    solutions: Solutions
    part: str
    schedule: Schedule = "random"
    race_share: float | None = None  # None without the race detector
    honours_dismissals: bool = field(default=True, kw_only=True)
    rules_first: bool = field(default=True, kw_only=True)  # as in TrialSettings
    # A scenario continues past these. --check adds each rule that it has reported, to find other mistakes.
    reported_rules: set[str] = field(default_factory=set, compare=False)
    first_failures: dict[object, Outcome | None] = field(default_factory=dict, init=False, compare=False)  # for Hunt
    _learnings: dict[object, Outcome] = field(default_factory=dict, init=False, compare=False)

    @property
    def test(self) -> str:
        return hunt_of(self.part)

    @functools.cached_property
    def plan(self) -> Plan:
        return hunts_of(self.solutions.lab)[self.part]

    @functools.cached_property
    def source(self) -> Source:
        return Source(*(solution.modules()[:MAX_FILES] for solution in self.solutions))

    @functools.cached_property
    def activity(self) -> Activity:
        """The solution's activity in the generator's survey. The other scenarios will find a failure of that walk."""
        survey = Scenario(tidy(self.plan.walks.survey()))
        result = run_scenario(
            self.settings_for(survey, LEARNING_SEED, keep_journal=True, counts_lines=True, paper="off")
        )
        return Activity.of(result.journal, result.stalls)

    @functools.cached_property
    def followers_send_requests(self) -> bool:
        """Whether followers need their own requests. Scenarios drop these only to keep a follower from an election."""
        if self.plan.probe_followers is None:
            return False
        probe = WrittenBody(self.plan.probe_followers, ())
        run_scenario(self.settings_for(Scenario(), LEARNING_SEED, body=probe, paper="off"))
        return probe.result is True

    def walk(self, seed: int) -> Scenario:
        return Scenario(tidy(self.plan.walks.generate(Random(f"{seed}:{self.test}:walk"), self.activity)))

    def cases_of(self, written: Written) -> list[Scenario]:
        """Return the cases of a written scenario. If a sweep fails while it learns them, that run is its only case."""
        if not isinstance(written.cases, Learned):
            return [Scenario(name=written.name, arguments=arguments) for arguments in written.cases]
        outcome = self.learning(written, written.cases)
        if outcome.kind:
            return [replace(outcome.scenario, name=written.name)]
        cases = written.cases.cases_of(outcome.learned) if outcome.learned else ()
        return [Scenario(name=written.name, arguments=arguments) for arguments in cases]

    def learning(self, sweep: Written, learned: Learned) -> Outcome:
        """Return the outcome of the run in which a sweep learns its cases. Several sweeps may share it."""
        scenario = Scenario(name=sweep.name, arguments=learned.arguments, learns=True)
        function = sweep.function_of(scenario)
        if function not in self._learnings:
            self._learnings[function] = execute(self, scenario, LEARNING_SEED)
        return self._learnings[function]

    def seed_for(self, outcome: Outcome) -> int | None:
        """Return the seed with which a hunt of only this scenario begins with this run, or None if there is none.

        The seed of a written scenario chooses both its first case and the seed of that case's world.
        """
        scenario = outcome.scenario
        if not scenario.name:
            return outcome.seed if outcome.is_drawn else None
        cases = self.cases_of(self.plan.written[scenario.name])
        return outcome.seed * len(cases) + cases.index(scenario) if scenario in cases else None

    def body_of(self, scenario: Scenario, *, is_patient: bool = True) -> ScenarioBody:
        if scenario.name:
            return WrittenBody(self.plan.written[scenario.name].function_of(scenario), scenario.arguments)
        return WalkBody(scenario, self.plan.walks, is_patient=is_patient)

    def body_to_repeat(self, outcome: Outcome) -> ScenarioBody:
        scenario = outcome.scenario
        return self.body_of(scenario) if scenario.name else PrintedWalk(scenario.lines[0], outcome.lines)

    def settings_for(self, scenario: Scenario, seed: int, **changes: Any) -> TrialSettings:
        settings = TrialSettings(
            self.solutions,
            Path(__file__),
            self.test,
            seed,
            body=self.body_of(scenario),
            paper="fail",
            reported_rules=frozenset(self.reported_rules),
            honours_dismissals=self.honours_dismissals,
            schedule=self.schedule,
            race_share=self.race_share,
            rules_first=self.rules_first,
            ends_floods=True,
        )
        return replace(settings, **changes)


@paused_garbage_collector()
def execute(
    target: Target, scenario: Scenario, seed: int, *, is_patient: bool = True, depth: Depth = "verdict"
) -> Outcome:
    """Run a scenario. Unless a walk `is_patient`, it fails as soon as a check is overdue, which proves nothing."""
    body = target.body_of(scenario, is_patient=is_patient)
    # A journal explains a failure that no rerun repeats. It costs a Raft next to nothing, but a service a quarter more.
    keep_journal = depth != "verdict" or not target.plan.is_of_service
    settings = target.settings_for(scenario, seed, body=body, keep_journal=keep_journal)
    if depth == "steps":
        settings = replace(settings, window=Window(only_changes=True), shared_source=target.source)
    began = time.monotonic()
    result = run_scenario(settings)
    error = result.error
    outcome = Outcome(scenario, seed, notes=result.notes, seconds=time.monotonic() - began, work=result.length.events)
    outcome.ending = ending_of(result)
    if error is not None:
        outcome.failed_run, outcome.message = result, message_of(error)
        kind = error.rule if isinstance(error, PaperBroken) else without_numbers(outcome.message)
        outcome.kind, outcome.is_harm = (cause_of(error), kind), is_harm(error)
    if result.stalls:
        outcome.unreached_stalls = result.stalls.unreached
    if result.rules:
        outcome.warnings, outcome.reported_rules = result.rules.warnings, result.rules.broken_reported
        if failing := result.rules.failing:
            outcome.rule, outcome.rule_time = failing[0].kind, failing[0].events[-1].time
    if hasattr(body.cfg, "duties"):
        outcome.warnings |= body.cfg.duties.warnings
    if isinstance(body, WalkBody):
        _add_facts_of_walk(outcome, body, target.plan.walks.first_lines)
    elif isinstance(body, WrittenBody):
        _add_facts_of_written(outcome, body, result)
    if _has_cut_a_needed_request(target, outcome, body):
        outcome.kind, outcome.has_missed_a_state = None, True
        outcome.missed_state = "the servers agree without the requests of a follower, which your design needs"
    elif depth != "verdict":
        _add_symptoms(outcome, result)
    return outcome


def _has_cut_a_needed_request(target: Target, outcome: Outcome, body: ScenarioBody) -> bool:
    """Whether a scenario has demanded progress while it dropped requests that this design cannot do without."""
    has_waited_in_vain = outcome.kind is not None and outcome.kind[0] in ("lab", "duty") and not outcome.is_harm
    if not has_waited_in_vain or body.cfg is None or target.plan.probe_followers is None:
        return False
    has_cut = body.cfg.delays.has_ended_with_one_way_cut or body.cfg.duties.has_ended_with_one_way_cut
    return has_cut and target.followers_send_requests


def run_scenario(settings: TrialSettings) -> TrialResult:
    result = run_trial(settings)
    if isinstance(result.error, SolutionError | Unsupported):
        raise result.error
    return result


def _add_facts_of_walk(outcome: Outcome, body: WalkBody, first_lines: int) -> None:
    drawn = outcome.scenario.lines
    executed = (drawn[0], *(line for line in body.executed if line != FINISH))
    outcome.scenario = replace(outcome.scenario, lines=max(executed, drawn[:first_lines], key=len))
    outcome.lines, outcome.line_times = body.executed, body.times
    is_of_check = outcome.kind is not None and outcome.kind[0] in ("lab", "duty")
    outcome.is_hang = is_of_check and body.cfg is not None and body.cfg.walk.is_overdue


def _add_facts_of_written(outcome: Outcome, body: WrittenBody, result: TrialResult) -> None:
    outcome.learned = body.result or (sorted(result.stalls.holdable) if result.stalls else ())
    outcome.missed_state = body.cfg.scenario.missed if body.cfg else ""
    if hasattr(body.cfg, "duties"):
        outcome.missed_state = outcome.missed_state or body.cfg.duties.missed
    outcome.has_missed_a_state = body.cfg is None or bool(outcome.missed_state)
    if result.stalls:
        outcome.has_missed_a_state |= result.stalls.has_held_in_vain or bool(result.stalls.unreached)
    if result.rules:
        outcome.unchecked = result.rules.unchecked


def _add_symptoms(outcome: Outcome, result: TrialResult) -> None:
    """Add a text for each wrong step of a run, and for its failure or its warnings. Equal texts are one symptom.

    A warning's text names the first wrong step that had an effect, because the warning may follow from it.
    """
    findings, unchecked = inspect_trial(result) if result.recording else ((), ())
    found = [*(f"{wrong.certainty}: {wrong.kind} at {wrong.place}" for wrong in findings), *unchecked]
    if result.error is not None:
        found.append(f"{result.settings.test}, {symptom_of(result.error)}: {explain(result).failure.name}")
    else:
        cause = next((wrong.kind for wrong in findings if wrong.has_effect), "")
        found += [f"{kind}: {cause}" for kind in outcome.warnings]
    outcome.symptoms, outcome.wrong_steps = found, [wrong.kind for wrong in findings]
