"""Execute a walk, and find its smaller variants."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any

from labrun.hunt.activity import Activity
from labrun.hunt.plan import Outcome, ScenarioRun, Walks
from labrun.hunt.steps import WAIT, Scenario, Step
from labrun.labs.lab3.walks.steps import OPERATION, SERVERS, WalkSteps
from labrun.trials.trial_run import LabTest
from labsim import World

__tracebackhide__ = True


@dataclass(frozen=True)
class ServiceWalks(Walks):
    """The walks of one part. `limits` has the values of maxraftstate to choose from."""

    part: str
    steps_class: type[WalkSteps] = WalkSteps
    limits: Sequence[int] = (-1,)

    def generate(self, rng: Random, activity: Activity) -> Scenario:
        return Scenario(self.part, SERVERS, tuple(self.steps_class(rng, activity, self.limits).steps()))

    def config_of(self, scenario: Scenario) -> Mapping[str, int | bool]:
        return _config_of(scenario)

    def explain_numbers(self, lines: Sequence[str]) -> list[str]:
        return self.steps_class.explain_numbers(lines)

    def new_run(self, **fields: Any) -> ScenarioRun:
        return WalkRun(**fields)

    def smaller(self, scenario: Scenario) -> Iterator[Scenario]:
        """Remove steps first without moving the others in time, because most failures depend on timers."""
        waits = {n for n, step in enumerate(scenario.steps) if step.kind == WAIT.kind}
        if waits:
            yield replace(scenario, steps=_without(scenario.steps, waits))
        for steps in _smaller(_without(scenario.steps, waits)):
            yield replace(scenario, steps=steps)


def _config_of(scenario: Scenario) -> dict[str, int | bool]:
    limit = scenario.steps[0].at
    return {"maxraftstate": limit, "controls_raft": True} if limit >= 0 else {"controls_raft": True}


@dataclass(eq=False, kw_only=True)
class WalkRun(ScenarioRun):
    """Runs a walk. Only with `wait_for_calls` does it wait for an answer as long as its printed test does."""

    _lines: list[str] = field(default_factory=list, init=False)  # the executed ones, including the one that failed
    _steps: list[Step] = field(default_factory=list, init=False)  # as they were executed

    def _load_test(self, world: World, test: LabTest) -> Callable[[Callable[..., Any]], object]:
        self._lines, self._steps = [], []
        return self._walk

    def _walk(self, make_config: Callable[..., Any]) -> None:
        with make_config(self.scenario.servers, **_config_of(self.scenario)) as cfg:
            cfg.walk.is_patient = self.wait_for_calls
            for step in self.scenario.steps:
                if step.kind == OPERATION:
                    step = _for_idle_client(step, cfg.walk)
                self._steps.append(step)
                for line in _lines_of(step, cfg.walk):
                    self._execute(line, cfg)
                if self.rules and self.rules.failing:
                    return
            self._execute("cfg.walk.finish()", cfg)

    def _execute(self, line: str, cfg: Any) -> None:
        self._lines.append(line)
        eval(line, {"cfg": cfg})

    def outcome(self) -> Outcome:
        steps = tuple(self._steps) or self.scenario.steps[:1]
        scenario = replace(self.scenario, steps=steps)
        outcome = Outcome(scenario, self.seed, self.wait_for_calls, self._lines, len(self._lines), timed_steps=steps)
        outcome.has_reached_check, outcome.cause_of_delay = True, "duty"  # so that a patient run confirms a hang
        return outcome


def _for_idle_client(step: Step, walk: Any) -> Step:
    """Give an operation to its client or to the next idle one. If it is impossible now, keep only its pause."""
    clients = list(walk.clients)
    for offset in range(len(clients)):
        target = (step.target + offset) % len(clients)
        if walk.is_idle(clients[target]):
            if eval(f"walk.is_valid({step.code})", {"walk": walk}):
                return step._replace(target=target)
            break
    return WAIT.with_pause_of(step)


def _lines_of(step: Step, walk: Any) -> Iterator[str]:
    if step.kind == "walk":
        yield f"cfg.walk.start({step.commands}{step.code})"
    elif step.kind == OPERATION:
        yield f"cfg.walk.begin({list(walk.clients)[step.target]}, {step.code})"
    elif step.code:
        yield step.code
    if step.pause:
        yield f"cfg.sleep({step.pause / 1000:g})"


def _smaller(steps: tuple[Step, ...]) -> Iterator[tuple[Step, ...]]:
    """Yield the steps with one reduction each, the greatest first. The first step always stays."""
    places = range(1, len(steps))
    for kind, key in dict.fromkeys((step.kind, step.method) for step in steps[1:]):
        yield _without(steps, {n for n in places if (steps[n].kind, steps[n].method) == (kind, key)})

    size = len(places) // 2
    while size:
        for end in range(len(steps), 1, -size):  # later steps are needed less often
            block = range(max(1, end - size), end)
            yield _without(steps, block)
            if any(steps[n].pause for n in block):
                yield steps[: block.start] + steps[block.stop :]
        size //= 2

    first, *others = steps
    if first.at >= 0:
        yield first._replace(at=-1), *others
    if first.commands > (clients := 1 + max((step.target for step in others), default=0)):
        yield first._replace(commands=clients), *others
    for n, step in enumerate(steps):
        for pause in (0, 10, 200):
            if pause < step.pause / 2:
                yield *steps[:n], step._replace(pause=pause), *steps[n + 1 :]


def _without(steps: Sequence[Step], places: Container[int]) -> tuple[Step, ...]:
    """Remove the steps at some places, but add their pauses to the step before them."""
    kept: list[Step] = []
    for n, step in enumerate(steps):
        if n in places:
            kept[-1] = kept[-1]._replace(pause=kept[-1].pause + step.pause)
        else:
            kept.append(step)
    return tuple(kept)
