"""The invariants of a controller, checked on the history of its clients. Hunts use them; the lab's tests do not.

Each violation is a proof, whichever configurations the clients have asked for. Operations with equal times overlap.
"""

from __future__ import annotations

import bisect
import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from shardctrler._harness.client import ControllerOperation
from shardctrler.api import Config, NShards


class Violation(NamedTuple):
    message: str  # apart from numbers, equal for all violations of one invariant
    facts: str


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
            facts = f"{_describe(first.query)} returned {first.config}, and {_describe(answer.query)} {answer.config}"
            yield Violation("a configuration has changed, or the servers disagree about it", facts)
    configs = [first_answers[num].config for num in sorted(first_answers)]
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
            yield Violation("Query has returned another configuration", told)
        if config.Num > (most := changes.most(query)):
            facts = f"{told}, but the number of Joins, Leaves and Moves until then is {most}"
            yield Violation("there are more configurations than changes", facts)
        if config.Num == asked:
            continue
        earlier = bisect.bisect_left(returns, query.called)
        if earlier and (known := newest[earlier - 1]).config.Num > config.Num:
            facts = f"{told}, although {_describe(known.query)} had returned configuration {known.config.Num}"
            yield Violation("Query has gone back to an older configuration", facts)
        if config.Num < (least := changes.least(query)):
            facts = f"{told}, but the number of Joins, Leaves and Moves that had returned before is {least}"
            yield Violation("Query lacks a change that had returned", facts)


def _newer(one: _Answer, other: _Answer) -> _Answer:
    return other if other.config.Num > one.config.Num else one


def _wrong_change(old: Config, new: Config, changes: Sequence[ControllerOperation]) -> Iterator[Violation]:
    """Check that one of the changes turns a configuration into the next one."""
    fitting = [change for change in changes if _groups_after(old, change) == new.Groups]
    problems = [_problem_of_shards(old, new, change) for change in fitting]
    if not fitting:
        calls = " or ".join(change.as_call for change in changes)
        yield Violation("a configuration has the wrong groups", f"{calls} has turned {old} into {new}")
    elif all(problems):
        yield Violation(problems[0], f"{fitting[0].as_call} has turned {old} into {new}")


def _groups_after(old: Config, change: ControllerOperation) -> dict[int, list[str]]:
    if change.kind == "Join":
        return old.Groups | {gid: list(names) for gid, names in change.args[0].items()}
    return {gid: names for gid, names in old.Groups.items() if change.kind == "Move" or gid not in change.args[0]}


def _problem_of_shards(old: Config, new: Config, change: ControllerOperation) -> str:
    """Return what is wrong with the shards after a change, or ""."""
    if change.kind == "Move":
        moved, owner = change.args
        expected = [owner if shard == moved else gid for shard, gid in enumerate(old.Shards)]
        return "" if new.Shards == expected else "Move must give its shard to its group, and change nothing else"
    if not new.Groups:
        return ""
    counts = [new.Shards.count(gid) for gid in new.Groups]
    if sum(counts) < NShards:
        return "a shard has no group after Join or Leave"
    if max(counts) > min(counts) + 1:
        return "the shards are not even after Join or Leave"
    moves = sum(before != after for before, after in zip(old.Shards, new.Shards, strict=True))
    if old.Groups and moves > (fewest := fewest_moves(old.Shards, list(new.Groups))):
        return f"non-minimal transfer of {moves} shards, where {fewest} would do"
    return ""


def fewest_moves(shards: Sequence[int], gids: Sequence[int]) -> int:
    """Return how many shards must move so that these groups have all, and their numbers differ by at most 1."""
    share, extra = divmod(len(shards), len(gids))
    counts = sorted((shards.count(gid) for gid in gids), reverse=True)
    return len(shards) - sum(min(count, share + 1 if rank < extra else share) for rank, count in enumerate(counts))


def _describe(query: ControllerOperation) -> str:
    return f"client {query.client}'s {query.as_call} at {query.called:.2f} s"
