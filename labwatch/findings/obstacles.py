"""Find the condition that has kept a server from some lines."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from labwatch.source import Line, Source
from labwatch.source.code import Code
from labwatch.state.recording import Decision

MAX_CALLERS = 3  # calls in a row that are followed backwards from a line

ByLine = Mapping[tuple[str, int], list[Decision]]  # by file and line


class Obstacle(NamedTuple):
    """The decisions of one condition, none of which let a thread go on."""

    decisions: list[Decision]
    is_permanent: bool  # whether the condition has stopped every thread of every server in the whole recording
    callers: int  # the calls between the condition and the line


class Obstacles:
    """`decisions` are all those of a recording."""

    def __init__(self, source: Source, code: Code, decisions: Iterable[Decision]) -> None:
        self._source, self._code = source, code
        self._outcomes = {(decision.line.location, decision.outcome) for decision in decisions}

    def find(
        self, lines: Iterable[Line], tested: Iterable[Decision], since: float = 0.0, max_callers: int = MAX_CALLERS
    ) -> Obstacle | None:
        """Return the likeliest obstacle among some decisions. Before `since`, only permanent obstacles count.

        An obstacle is likelier if it is near the line, if it is permanent, and if a thread has met it after `since`.
        Of equal ones, the last tested one wins.
        """
        by_line: dict[tuple[str, int], list[Decision]] = {}  # in the order of their last decisions
        for decision in tested:
            if decision.time >= since or not self._has_had(decision.line, not decision.outcome):
                by_line[decision.line.location] = by_line.pop(decision.line.location, [])
                by_line[decision.line.location].append(decision)
        order = list(by_line)

        def likelihood(obstacle: Obstacle) -> tuple[int, int]:
            last = obstacle.decisions[-1]
            is_recent = last.time >= since
            return obstacle.is_permanent + is_recent - obstacle.callers, order.index(last.line.location)

        return max(self._search(list(lines), by_line, since, max_callers), key=likelihood, default=None)

    def _search(self, lines: list[Line], by_line: ByLine, since: float, max_callers: int) -> Iterator[Obstacle]:
        """Yield the first obstacle before each line. If no thread has come near a line, go on with its callers."""
        seen = {"__init__"}
        for callers in range(max_callers + 1):
            unreached = set()
            for line in lines:
                met = [
                    (at, by_line[at.location], needed)
                    for at, needed in self._code.guards(line)
                    if at.location in by_line
                ]
                for at, decisions, needed in met:
                    if all(decision.outcome != needed for decision in decisions):
                        recent = [decision for decision in decisions if decision.time >= since]
                        yield Obstacle(recent or decisions, not self._has_had(at, needed), callers)
                        break
                if all(decisions[-1].time < since for _, decisions, _ in met):
                    unreached.add(line.function)
            lines = [line for function in sorted(unreached - seen) for line in self._source.uses(function)]
            seen |= unreached

    def _has_had(self, line: Line, outcome: bool) -> bool:
        return (line.location, outcome) in self._outcomes
