"""The invariants of a controller, checked on the history of its clients.

Each violation is a proof, whichever configurations the clients have asked for. Operations with equal times overlap.
"""

import bisect
import itertools
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from shardctrler._harness.client import ControllerOperation, describe_configs
from shardctrler.api import Config, NShards

Subject = Literal["number", "surplus", "stale", "disagreement", "groups", "move", "balance", "moves"]


class Violation(NamedTuple):
    message: str  # apart from numbers, equal for all violations of one invariant
    facts: str
    subject: Subject  # for the diagnosis
    number: int  # of the wrong configuration
    query: ControllerOperation | None = None  # if its result has a wrong number
    kind: str = ""  # of the request that has made the wrong configuration, if that is known


class _Answer(NamedTuple):
    """A Query that has returned."""

    query: ControllerOperation
    config: Config


def violations(history: Sequence[ControllerOperation]) -> Iterator[Violation]:
    """Yield the violations in a history that has all changes of one controller. Only the first one is certain."""
    answers = sorted((_Answer(o, o.result) for o in history if o.result), key=lambda answer: answer.query.returned)
    changes = _Changes([o for o in history if o.kind != "Query"])
    yield from _wrong_numbers(answers, changes)
    first_answers: dict[int, _Answer] = {}
    for answer in answers:
        first = first_answers.setdefault(answer.config.Num, answer)
        if first.config != answer.config:
            one, other = describe_configs(first.config, answer.config)
            facts = f"{_describe(first.query)} returned {one}, and {_describe(answer.query)} {other}"
            message = "a configuration has changed, or the servers disagree about it"
            yield Violation(message, facts, "disagreement", first.config.Num)
    yield from wrong_changes([first_answers[num].config for num in sorted(first_answers)], history)


def wrong_changes(configs: Sequence[Config], history: Sequence[ControllerOperation]) -> Iterator[Violation]:
    """Check each configuration against the one before it, if `configs` has both."""
    changes = _Changes([operation for operation in history if operation.kind != "Query"])
    for old, new in itertools.pairwise(configs):
        if new.Num == old.Num + 1:
            yield from _wrong_change(old, new, changes.that_may_make(new.Num))


class _Changes:
    """The Joins, Leaves and Moves of a history. Each makes one configuration between its call and its return."""

    def __init__(self, changes: Sequence[ControllerOperation]) -> None:
        self._calls = sorted(change.called for change in changes)
        self._returns = sorted(change.returned for change in changes)
        self._numbers = [(change, range(self.least(change) + 1, self.most(change) + 1)) for change in changes]

    def least(self, operation: ControllerOperation) -> int:
        """Return how many changes had returned when an operation was called."""
        return bisect.bisect_left(self._returns, operation.called)

    def most(self, operation: ControllerOperation) -> int:
        """Return how many changes had been called when an operation returned."""
        return bisect.bisect_right(self._calls, operation.returned)

    def that_may_make(self, num: int) -> list[ControllerOperation]:
        return [change for change, numbers in self._numbers if num in numbers]


def _wrong_numbers(answers: Sequence[_Answer], changes: _Changes) -> Iterator[Violation]:
    """Check the number of each answer. `answers` are in the order of their return."""
    returns = [answer.query.returned for answer in answers]
    newest = list(itertools.accumulate(answers, _newer))
    for query, config in answers:
        (asked,), told = query.args, f"{_describe(query)} returned configuration {config.Num}"
        if 0 <= asked < config.Num:
            yield Violation("Query has returned another configuration", told, "number", config.Num, query)
        if config.Num > (most := changes.most(query)):
            facts = f"{told}, but the number of Joins, Leaves and Moves until then is {most}"
            yield Violation("there are more configurations than changes", facts, "surplus", config.Num, query)
        if config.Num == asked:
            continue
        earlier = bisect.bisect_left(returns, query.called)
        if earlier and (known := newest[earlier - 1]).config.Num > config.Num:
            facts = f"{told}, although {_describe(known.query)} had returned configuration {known.config.Num}"
            yield Violation("Query has gone back to an older configuration", facts, "stale", config.Num, query)
        if config.Num < (least := changes.least(query)):
            facts = f"{told}, but the number of Joins, Leaves and Moves that had returned before is {least}"
            yield Violation("Query lacks a change that had returned", facts, "stale", config.Num, query)


def _newer(one: _Answer, other: _Answer) -> _Answer:
    return other if other.config.Num > one.config.Num else one


def _wrong_change(old: Config, new: Config, changes: Sequence[ControllerOperation]) -> Iterator[Violation]:
    """Check that one of the changes turns a configuration into the next one."""
    fitting = [change for change in changes if _groups_after(old, change) == new.Groups]
    problems = [_problem_of_shards(old, new, change) for change in fitting]
    before, after = describe_configs(old, new)
    if not fitting:
        request = changes[0].as_call if len(changes) == 1 else f"one of {len(changes)} concurrent requests"
        if old.Groups.keys() != new.Groups.keys() and any(
            _groups_after(old, c).keys() == new.Groups.keys() for c in changes
        ):
            after = str(new)  # with the names of the new servers, because the gids are right
        facts = f"{request} has turned {before} into {after}"
        kind = changes[0].kind if len(changes) == 1 else ""
        yield Violation("a configuration has the wrong groups", facts, "groups", new.Num, kind=kind)
    elif problems[0] and all(problems):
        subject, message = problems[0]
        facts = f"{fitting[0].as_call} has turned {before} into {after}"
        yield Violation(message, facts, subject, new.Num, kind=fitting[0].kind)


def _groups_after(old: Config, change: ControllerOperation) -> dict[int, list[str]]:
    if change.kind == "Join":
        return old.Groups | {gid: list(names) for gid, names in change.args[0].items()}
    return {gid: names for gid, names in old.Groups.items() if change.kind == "Move" or gid not in change.args[0]}


def _problem_of_shards(old: Config, new: Config, change: ControllerOperation) -> tuple[Subject, str] | None:
    """Return what is wrong with the shards after a change."""
    if change.kind == "Move":
        moved, owner = change.args
        expected = [owner if shard == moved else gid for shard, gid in enumerate(old.Shards)]
        if new.Shards != expected:
            return "move", "Move must give its shard to its group, and change nothing else"
    if change.kind == "Move" or not new.Groups:
        return None
    counts = [new.Shards.count(gid) for gid in new.Groups]
    if sum(counts) < NShards:
        return "balance", "a shard has no group after Join or Leave"
    if max(counts) > min(counts) + 1:
        return "balance", "the shards are not even after Join or Leave"
    moves = sum(before != after for before, after in zip(old.Shards, new.Shards, strict=True))
    if old.Groups and moves > (fewest := fewest_moves(old.Shards, list(new.Groups))):
        return "moves", f"non-minimal transfer of {moves} shards, where {fewest} would do"
    return None


def fewest_moves(shards: Sequence[int], gids: Sequence[int]) -> int:
    """Return how many shards must move so that these groups have all, and their numbers differ by at most 1."""
    share, extra = divmod(len(shards), len(gids))
    counts = sorted((shards.count(gid) for gid in gids), reverse=True)
    return len(shards) - sum(min(count, share + 1 if rank < extra else share) for rank, count in enumerate(counts))


def _describe(query: ControllerOperation) -> str:
    return f"client {query.client}'s {query.as_call} at {query.called:.2f} s"
