"""Explain a wrong configuration of the controller: the request, the configurations around it, and their code.

Lab 3's detectors come first, and explain a change that was lost or repeated.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice, pairwise
from typing import Any

from labrun.labs.raft.apply_channel import receipts_in
from labrun.labs.service.diagnoses.execution import stores_of
from labrun.labs.service.service_model import ServiceIndex
from labrun.labs.shards.controller_harness.invariants import Subject, Violation, violations, wrong_changes
from labrun.labs.shards.diagnoses.controller import ControllerIndex, configurations_in
from labrun.labs.shards.diagnoses.sharded_model import ShardedModel
from labwatch.findings.finding import SYMPTOM, Finding, diagnosis
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.source.code import Code
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Object, Path
from labwatch.wording import listed
from shardctrler._harness.client import describe_configs
from shardctrler.api import Config

WHICH_NUMBER = "does Query return the configuration of its number, or the newest one for -1 and for a larger number?"

QUESTIONS: dict[Subject, str] = {
    "number": WHICH_NUMBER,
    "surplus": "does each Join, Leave and Move make one configuration with the next Num, and a Query none?",
    "stale": WHICH_NUMBER,
    "disagreement": "does a configuration depend only on the log, and share no list or dict with another one?",
    "groups": "does the new configuration begin as a copy, and get or lose exactly the groups of the request?",
    "move": "does Move set this one owner, without balancing?",
    "balance": "does each Join and Leave spread all shards evenly over the groups that remain?",
    "moves": "do the groups with the most shards keep the extra ones, and do only the surplus shards move?",
}

KINDS: dict[Subject, str] = {
    "number": "Query returns another number",
    "surplus": "more configurations than changes",
    "stale": "Query returns an old configuration",
    "disagreement": "two configurations with one number",
    "groups": "wrong groups in a configuration",
    "move": "wrong effect of Move",
    "balance": "shards not balanced",
    "moves": "too many shards moved",
}


@diagnosis("wrong configuration", SYMPTOM)
def wrong_configuration(trial: ShardedModel) -> Iterator[Finding]:
    """The results of the controller's clerks, or its stored configurations, contradict its contract."""
    if trial.evidence.failure != "wrong result" or (trial.shard_groups and not trial.violation):
        return
    stored = _StoredConfigurations(trial.state)
    violation = trial.violation if trial.shard_groups else _most_telling_violation(trial, stored)
    if violation is None:
        return

    harness = trial.evidence.harness
    finding = Finding(violation.message, QUESTIONS[violation.subject], kind=KINDS[violation.subject])
    if violation != harness.violation:  # otherwise the failure's message has the facts
        observation = _without_repetition(violation.facts, harness.rejected)
        finding = replace(finding, observation=observation).after(violation.message)

    service = trial.controller.service
    if stored.has_equal_numbers():
        yield _with_equal_numbers(finding, stored)
    elif violation.query is None and violation.number in stored.overwritten:
        yield _with_later_change(finding, stored, stored.overwritten[violation.number])
    elif violation.subject == "surplus" and trial.state and violation.number in stored.first:
        yield replace(finding, facts=list(islice(trial.state.with_reason(stored.first[violation.number]), 2)))
    elif violation.query:
        yield _with_query(finding, violation, service)
    else:
        yield replace(finding, places=_computing(violation, stored, service) or service.places.applying())


def _most_telling_violation(trial: ShardedModel, stored: _StoredConfigurations) -> Violation | None:
    """Return the first violation. Needless moves come last, unless the test has rejected their configuration."""
    harness = trial.evidence.harness
    history = harness.controller_history
    rejected_numbers = {config.Num for config in harness.rejected}
    found = [*violations(history), *wrong_changes(stored.configs, history)]
    for violation in found:
        if violation.subject != "moves" or violation.number in rejected_numbers:
            return violation
    return found[0] if found else None


def _without_repetition(facts: str, rejected: Sequence[Config]) -> str:
    """Refer to the configurations that the failure's message shows."""
    names = ["the first Config", "the second Config"] if len(rejected) == 2 else ["that Config"]
    for description, name in zip(describe_configs(*rejected), names, strict=False):
        facts = facts.replace(description, name)
    return facts


class _StoredConfigurations:
    """The configurations in the recorded fields of the controller. A test asks only for some of them."""

    def __init__(self, state: StateIndex[Any] | None) -> None:
        self.state = state
        self.first: dict[int, Change] = {}  # by number: the first change that stored each
        self.overwritten: dict[int, Change] = {}  # by number: its first change after a newer one was begun
        self.storing: Line | None = None  # the line that adds a configuration
        self.configs: list[Config] = []  # at the end, on the server that has stored the newest one
        self._by_place: dict[tuple[Owner, Path], tuple[int, Change]] = {}  # the number there, and who has stored it
        self._receipt_times: dict[int, list[float]] = defaultdict(list)  # by server: of its messages on applyCh
        if state is None:
            return
        for receipt in receipts_in(state.recording):
            self._receipt_times[receipt.owner.server].append(receipt.origin.time)
        for change in state.recording.changes_until(state.end):
            if change.owner.part == "controller":
                self._note_overwriting(change)
                self._note_storing(change)
        if self.first:
            newest = self.first[max(self.first)]
            values = state.value(newest.owner, newest.variable, state.position_at(state.end))
            self.configs = [_as_config(config) for _, config in configurations_in((), values)]

    def _note_overwriting(self, change: Change) -> None:
        for length in range(1, len(change.path)):
            if known := self._by_place.get((change.owner, change.path[:length])):
                number, storing = known
                receipts = self._receipt_times[change.owner.server]
                if bisect_right(receipts, change.time) > bisect_right(receipts, storing.time):  # a later entry
                    self.overwritten.setdefault(number, change)

    def _note_storing(self, change: Change) -> None:
        for path, config in configurations_in(change.path, change.new, change.start or 0):
            number = _as_config(config).Num
            self._by_place[change.owner, path] = number, change
            self.first.setdefault(number, change)
            if change.start:
                self.storing = change.origin.line

    def has_equal_numbers(self) -> bool:
        numbers = {config.Num for config in self.configs}
        return self.storing is not None and len(numbers) < len(self.configs)


def _as_config(recorded: Object) -> Config:
    fields: dict[str, Any] = recorded.fields
    return Config(fields["Num"], fields["Shards"], fields["Groups"]).copy()


# --- the code behind a violation ---


def _with_equal_numbers(finding: Finding, stored: _StoredConfigurations) -> Finding:
    numbers = listed([str(config.Num) for config in stored.configs])
    return replace(
        finding,
        observation=f"{finding.observation}; the stored configurations have the numbers {numbers}",
        kind=KINDS["disagreement"],
        question="does each change make a copy with the next Num?",
        quoted=stored.storing,
    )


def _with_later_change(finding: Finding, stored: _StoredConfigurations, change: Change) -> Finding:
    """Show the line that has changed an older configuration, because it shares a list or a dict with a new one."""
    assert stored.state is not None
    stack = change.origin.stack
    # The function that the storing line has called is the one that makes the new configuration.
    callees = [inner for inner, outer in pairwise(stack) if outer == stored.storing]
    return replace(
        finding,
        kind="old configuration changed",
        question=f"{change.origin.line} changed it later; does each new configuration copy Shards and Groups?",
        facts=[stored.state.fact(change)],
        quoted=callees[0] if callees else stored.storing,
        lines=[change.origin.line],
    )


def _with_query(finding: Finding, violation: Violation, service: ServiceIndex) -> Finding:
    """Name the functions that read the stored configurations, apart from those that make a new one.

    If the result is empty, the handler comes first, because it may have left the configuration out of its reply.
    """
    stores = stores_of(service)
    storing = {line.function for store in stores for line in store.origin.stack[:1]}
    tables = dict.fromkeys(store.variable[-1] for store in stores)
    readers = [line for table in tables for line in service.places.readers(table)]
    for_query = [line for line in readers if line.function not in storing and not _makes_configuration(line, service)]
    for_query.sort(key=lambda line: "query" not in line.function.lower())
    handler = service.handler(violation.query)
    first = handler[:1] if service.has_empty_result(violation.query) else []
    return replace(finding, places=[*first, *for_query, *handler, *readers, *service.places.applying()])


def _makes_configuration(line: Line, service: ServiceIndex) -> bool:
    """Whether a line's function is a constructor, or assigns to a configuration's Num."""
    return line.function in ("__init__", *(each.function for each in service.source.sets("Num")))


def _computing(violation: Violation, stored: _StoredConfigurations, service: ServiceIndex) -> list[Line]:
    """Return the functions that compute the wrong part of a configuration, without those for other requests."""
    code = Code(service.source)
    for_request, for_all = {}, {}  # by function
    for line in code.writers(("Groups" if violation.subject == "groups" else "Shards",)):
        kinds = _kinds_of_request(line, code)
        if violation.kind in kinds:
            for_request[line.function] = line  # even if it has never run, which may be the mistake
        elif service.source.has_run(line) and not (violation.kind and kinds):
            for_all[line.function] = line
    if for_request and violation.subject in ("move", "groups"):
        return list(for_request.values())
    places = list((for_all | for_request).values())
    if stored.storing is None:
        return places
    in_helpers = [line for line in places if line.function != stored.storing.function]
    if violation.subject == "move":  # it needs no helper
        return [line for line in places if line not in in_helpers] or places
    # A helper that changes these fields comes first. A helper may also return them, for a constructor.
    return [*(in_helpers or code.computing(stored.storing)), *places]


def _kinds_of_request(line: Line, code: Code) -> set[str]:
    """Return the kinds that the name of a line's function, or a condition that leads to the line, mentions."""
    conditions = [code.condition(guard) for guard, outcome in code.guards(line) if outcome]
    text = " ".join([line.function, *conditions]).lower().replace("remove", "")
    return {kind for kind in ControllerIndex.write_kinds if kind.lower() in text}
