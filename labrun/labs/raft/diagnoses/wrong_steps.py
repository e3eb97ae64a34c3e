"""The steps that break an invariant of Figure 2 (labrun.labs.raft.invariants), as findings."""

import heapq
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.invariants import find_wrong_steps
from labwatch.findings.finding import MAX_UNLINKED, WRONG_STEP, Detector, Finding, Link, detects
from labwatch.findings.links import link_of, without_effects
from labwatch.findings.locate import locate
from labwatch.findings.state_index import MAX_TRANSITION_TIME


@detects("wrong step", WRONG_STEP)
def every_wrong_step(trial: RaftModel) -> Iterator[Finding]:
    """The first wrong step of each kind and line, even if it has done no harm. A proved one displaces a warning."""
    first: dict[object, Finding] = {}
    steps = without_effects(trial.wrong_steps, trial)
    for wrong in sorted(steps, key=lambda wrong: (wrong.certainty != "proved", not wrong.has_effect)):
        first.setdefault((wrong.kind, wrong.blamed), wrong)
    yield from first.values()


def first_wrong_step(*detectors: Detector[RaftModel]) -> Detector[RaftModel]:
    """Combine the invariants with detectors that find wrong steps in the messages.

    The mistake that happened first comes first, because later ones may follow from it. The facts about a step's first
    visible effect follow its own; after a proved step, only those that led to it.
    """

    def find(trial: RaftModel) -> Iterator[Finding]:
        recorded = [wrong for wrong in without_effects(trial.wrong_steps, trial) if wrong.has_effect]
        steps = _visible_steps(detectors, trial)
        effects = [step for step in steps if _is_linked(step, trial)][:1]
        of_messages = [(step.events[-1].time, step) for step in steps if not _is_among(step, recorded, trial)]
        of_fields = _occurrences(_explaining_steps(recorded, trial), effects, trial)
        for _, step in heapq.merge(of_fields, of_messages, key=lambda timed: timed[0]):
            yield step

    return Detector(find, "wrong step", WRONG_STEP)


def _occurrences(
    mistakes: Iterable[list[Finding]], effects: Sequence[Finding], trial: RaftModel
) -> Iterator[tuple[float, Finding]]:
    """Yield for each mistake and server the first step that may explain the failure, or else the mistake's first one.

    Each comes with the time at which its mistake began, a little earlier so that it precedes its own messages.
    """
    for steps in mistakes:
        began = steps[0].events[0].time - MAX_TRANSITION_TIME
        servers = set()
        for step in steps:
            if tuple(step.servers) not in servers and _is_linked(step, trial):
                servers.add(tuple(step.servers))
                yield began, _as_first(step, effects, trial)
        if not servers:
            yield began, steps[0]


def _is_linked(step: Finding, trial: RaftModel) -> bool:
    return link_of(step, None, trial) is not Link.NONE


def _is_among(step: Finding, recorded: Iterable[Finding], trial: RaftModel) -> bool:
    """Whether a step in the messages is one that the recording shows, too. The rule that has failed a trial stays."""
    if trial.evidence.error and step.observation == trial.evidence.error.message:
        return False
    for wrong in recorded:
        is_simultaneous = abs(wrong.times[0] - step.events[-1].time) <= MAX_TRANSITION_TIME
        if is_simultaneous and wrong.certainty == "proved" and set(wrong.servers[:1]) == set(step.servers[:1]):
            return True
    return False


def _visible_steps(detectors: Iterable[Detector[RaftModel]], trial: RaftModel) -> list[Finding]:
    """Return each detector's steps up to the first one that may explain the failure, in the order of their events."""
    steps = []
    for detector in detectors:
        for step in islice(detector(trial), MAX_UNLINKED):
            steps.append(step)
            if _is_linked(step, trial):
                break
    return sorted(steps, key=lambda step: step.events[-1].number)


def _as_first(wrong: Finding, effects: Sequence[Finding], trial: RaftModel) -> Finding:
    facts = list(locate(wrong, trial))
    end = facts[0].time if wrong.certainty == "proved" else math.inf
    facts += [fact for effect in effects for fact in locate(effect, trial) if fact.time <= end]
    return replace(wrong, facts=[replace(facts[0], heading="first wrong step"), *facts[1:]])


def _explaining_steps(recorded: Iterable[Finding], trial: RaftModel) -> Iterator[list[Finding]]:
    """Yield the steps of each mistake.

    The trial has failed anyway, so a step with a guessed field may explain that, too. It is only suspected.
    """
    yield from _by_mistake(sorted(recorded, key=lambda wrong: wrong.certainty == "suspected"))
    if trial.reading and (guessed := trial.reading.with_guesses(trial.variables)):
        steps = find_wrong_steps(guessed, durable=trial.evidence.durable)
        yield from _by_mistake(replace(wrong, certainty="suspected") for wrong in steps if wrong.has_effect)


def _by_mistake(steps: Iterable[Finding]) -> Iterable[list[Finding]]:
    groups = defaultdict(list)
    for step in steps:
        groups[step.kind, step.blamed].append(step)
    return groups.values()
