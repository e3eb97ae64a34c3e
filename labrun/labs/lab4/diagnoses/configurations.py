"""Explain a wrong configuration of the controller: the request, the configurations around it, and their code."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, cast

from labrpc.harness.wording import listed
from labrun.labs.lab4.diagnoses.sharded_model import ShardedModel, configurations_in
from labwatch.findings.finding import DEFECT, Finding, detects
from labwatch.source import Line
from labwatch.source.code import Code
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Path
from shardctrler._harness.invariants import Subject, Violation, describe_configs, violations, wrong_changes
from shardctrler.api import Config

QUESTIONS: dict[Subject, str] = {
    "number": "does Query return the configuration of its number, or the newest one for -1 and for a larger number?",
    "surplus": "does the thread that applies recognise each repeated request, and make no configuration for it?",
    "stale": (
        "does each change append a configuration with the next Num, and does each handler, also for a Query or a "
        "repeated request, answer with the result of its own entry in the log?"
    ),
    "disagreement": "does a configuration depend only on the log, and share no list or dict with another one?",
    "groups": "does the new configuration begin as a copy, and get or lose exactly the groups of the request?",
    "move": "does Move set this one owner, without balancing?",
    "balance": "does each Join and Leave spread all shards evenly over the groups that remain?",
    "moves": "do the groups with the most shards keep the extra ones, and do only the surplus shards move?",
}


@detects("wrong configuration", DEFECT)
def wrong_configuration(trial: ShardedModel) -> Iterator[Finding]:
    """The results of the controller's clerks contradict its contract."""
    error = trial.evidence.error
    if error is None or trial.evidence.failure != "wrong result":
        return
    made = _MadeConfigurations(trial)
    history = trial.evidence.harness.controller_history
    found = [*violations(history), *wrong_changes(made.configs, history)]
    reported = trial.evidence.harness.violation
    if trial.shard_groups:  # a controller that moves too many shards gives no Get a wrong result
        found = [violation for violation in found if violation == reported]
    if not found:
        return
    rejected = getattr(trial.evidence.harness, "rejected", ())
    numbers = {config.Num for config in rejected}
    violation = min(found, key=lambda each: each.subject == "moves" and each.number not in numbers)
    finding = Finding(violation.message, QUESTIONS[violation.subject])
    if violation != reported:  # otherwise the failure's message has the facts
        finding = replace(finding, observation=_without_repetition(violation.facts, rejected)).after(violation.message)
    yield _with_code(finding, violation, made, trial)


def _without_repetition(facts: str, rejected: Sequence[Config]) -> str:
    """Refer to the configurations that the failure's message shows."""
    names = ["the first one above", "the second one above"] if len(rejected) == 2 else ["the one above"]
    for description, name in zip(describe_configs(*rejected), names, strict=False):
        facts = facts.replace(description, name)
    return facts


class _MadeConfigurations:
    """The configurations in the recorded fields of the controller. A test asks only for some of them."""

    def __init__(self, trial: ShardedModel) -> None:
        self.stored: dict[int, Change] = {}  # by number: the first change that stored each
        self.overwritten: dict[int, Change] = {}  # by number: its first change after a newer one was begun
        self.configs: list[Config] = []
        self.storing: Line | None = None  # the line that adds a configuration
        state = trial.state
        if state is None:
            return
        places: dict[tuple[Owner, Path], tuple[int, Change]] = {}
        for change in (c for c in state.recording.changes_until(state.end) if c.owner.part == "controller"):
            for length in range(1, len(change.path)):
                if known := places.get((change.owner, change.path[:length])):
                    number, stored = known
                    if change.origin.event > stored.origin.event:
                        self.overwritten.setdefault(number, change)
            for path, config in configurations_in(change.path, change.new, change.start or 0):
                number = cast(int, config.fields["Num"])
                places[change.owner, path] = number, change
                self.stored.setdefault(number, change)
                if change.start:
                    self.storing = change.origin.line
        if self.stored:
            newest = self.stored[max(self.stored)]
            values = state.value(newest.owner, newest.variable, state.position_at(state.end))
            self.configs = [_as_config(config.fields) for _, config in configurations_in((), values)]


def _as_config(fields: dict[str, Any]) -> Config:
    return Config(fields["Num"], fields["Shards"], fields["Groups"]).copy()


def _with_code(finding: Finding, violation: Violation, made: _MadeConfigurations, trial: ShardedModel) -> Finding:
    """Add the code that has made the wrong part of a configuration."""
    service = next(iter(trial.of_groups.values())).service
    state = trial.state
    numbers = [config.Num for config in made.configs]
    if made.storing and len(set(numbers)) < len(numbers):
        observation = (
            f"{finding.observation}; the stored configurations have the numbers {listed(list(map(str, numbers)))}"
        )
        question = "does each change make a copy with the next Num?"
        return replace(finding, observation=observation, question=question, quoted=made.storing)
    if violation.subject == "disagreement" and state and (change := made.overwritten.get(violation.number)):
        question = f"{change.origin.line} changed it later; does each new configuration copy Shards and Groups?"
        return replace(
            finding, question=question, facts=[state.fact(change)], quoted=made.storing, lines=[change.origin.line]
        )
    if violation.subject == "surplus" and state and (change := made.stored.get(violation.number)):
        return replace(finding, facts=list(itertools.islice(state.with_reason(change), 2)))
    if violation.subject in ("number", "surplus", "stale"):
        queries = (call.method for call in service.harness.clerk_calls if call.operation.as_call.startswith("Query"))
        return replace(finding, places=[*service.places.handler(next(queries, "Query")), *service.places.applying()])

    code = Code(service.source)

    def is_for_move(line: Line) -> bool:
        conditions = (code.condition(guard) for guard, outcome in code.guards(line) if outcome)
        return any("move" in text.lower().replace("remove", "") for text in (line.function, *conditions))

    writers = code.writers(("Groups" if violation.subject == "groups" else "Shards",))
    writers = [line for line in writers if is_for_move(line) == (violation.subject == "move")]
    writers = [line for line in writers if service.source.has_run(line)]
    places = list({line.function: line for line in writers}.values())
    if made.storing and violation.subject != "move":
        # A helper that changes these fields comes first. A helper may also return them, for a constructor.
        in_helpers = [line for line in places if line.function != made.storing.function]
        places = [*(in_helpers or code.computing(made.storing)), *places]
    return replace(finding, places=places or service.places.applying())
