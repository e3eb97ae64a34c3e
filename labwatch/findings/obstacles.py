"""Explain why something has not happened: find the condition that has kept a server from some lines."""

import math
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from labwatch.findings.fact import Fact
from labwatch.findings.state_index import StateIndex
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Branch, Change, Owner
from labwatch.state.values import Key

MAX_CALLERS = 3  # calls in a row that are followed backwards from a line
INSTANT = 0.001  # s within which several tests of a condition count as one

ByCondition = Mapping[tuple[str, int], list[Branch]]  # by the location of the condition


class Obstacle(NamedTuple):
    """The decisions of one condition, none of which let a thread go on."""

    decisions: list[Branch]
    is_permanent: bool  # whether the condition has stopped every thread of every server in the whole recording
    callers: int  # the calls between the condition and the line


def why_not_reached(
    state: StateIndex[Any], owner: Owner, lines: Iterable[Line], since: float, until: float = math.inf
) -> Iterator[Fact]:
    """Yield the condition that has kept an owner from some lines between two times (s), and the changes it has read."""
    obstacle = _obstacle_between(state, owner, lines, since, until)
    if obstacle:
        yield from _describe(state, obstacle)


def why_unchanged(
    state: StateIndex[Any],
    owner: Owner,
    variable: Variable,
    since: float,
    until: float = math.inf,
    without: Container[str] = (),
) -> Iterator[Fact]:
    """Say why a variable has not changed between two times (s), if a condition has kept the owner from its lines.

    `without` are functions that change the variable for another purpose than the missing one.
    """
    if not variable:
        return
    writers = [line for line in state.code.writers(variable) if line.function not in without]
    yield from why_not_reached(state, owner, writers, since, until)


def _describe(state: StateIndex[Any], obstacle: Obstacle) -> Iterator[Fact]:
    """Yield an obstacle's last decision, and then the changes that this decision has read.

    If it has decided in the same way in each round, the newest of these changes is what holds it.
    """
    first, last = obstacle.decisions[0], obstacle.decisions[-1]
    is_repeated = first.time < last.time - INSTANT
    decided, *inputs = state.with_inputs(last, after=" repeatedly" if is_repeated else "")
    yield decided
    if inputs:
        newest, *older = inputs
        change = state.recording.changes[int(newest.position)]
        yield replace(newest, is_source=is_repeated and change.time < first.time and _has_read(last, change))
        yield from older


def _has_read(decision: Branch, change: Change) -> bool:
    """Whether a decision has seen the value of a change, which may be in the item of another peer."""
    if not isinstance(change.path[-1], Key):
        return True
    values = [value for _, value in decision.operands] or [True, False]
    return any(type(value) is type(change.new) and value == change.new for value in values)


def why_waiting(state: StateIndex[Any], owner: Owner, lines: Sequence[Line]) -> Iterator[Fact]:
    """Yield the condition whose last outcome keeps an owner from some lines, however long ago it was tested.

    A thread that has missed a notification tests nothing any more.
    """
    last_by_condition = {branch.line.location: branch for branch in _branches(state, owner, state.end)}
    last_tests = sorted(last_by_condition.values(), key=lambda decision: decision.time)
    obstacle = _likeliest_obstacle(state, lines, last_tests, since=0.0)
    if obstacle:
        yield state.decided(obstacle.decisions[0], after=" when it was last tested")


# --- the search for an obstacle ---


def _obstacle_between(
    state: StateIndex[Any], owner: Owner, lines: Iterable[Line], since: float, until: float
) -> Obstacle | None:
    """Return the likeliest obstacle that has kept an owner from some lines between two times (s)."""
    maker = state.changes[owner][0].origin.ident if state.changes[owner] else None
    tested = []
    for branch in _branches(state, owner, until):
        # An earlier decision counts if its condition is permanent, as that may have ended a thread. But the thread that
        # has made the owner does not count: it has only found no saved state to restore.
        if branch.time >= since or (branch.ident != maker and _is_permanent(state, branch)):
            tested.append(branch)
    return _likeliest_obstacle(state, lines, tested, since)


def _branches(state: StateIndex[Any], owner: Owner, until: float) -> list[Branch]:
    """Return an owner's decisions and `for` loops up to a time (s), in order. A loop without items counts as false."""
    loops = [loop for loop in state.recording.loops if loop.owner == owner]
    branches = sorted([*state.decisions[owner], *loops], key=lambda branch: branch.time)
    return [branch for branch in branches if branch.time <= min(until, state.end)]


def _is_permanent(state: StateIndex[Any], decision: Branch) -> bool:
    """Whether a decision's condition has never had the other outcome, on any server."""
    return (decision.line.location, not decision.outcome) not in state.outcomes


def _likeliest_obstacle(
    state: StateIndex[Any], lines: Iterable[Line], tested: Iterable[Branch], since: float
) -> Obstacle | None:
    """Return the likeliest obstacle before some lines, among the decisions `tested`.

    An obstacle gets a point if it is permanent, and a point if a thread has met it after `since`. It loses a point for
    each call between it and the line. Of equal obstacles, the last tested one wins.
    """
    by_condition: dict[tuple[str, int], list[Branch]] = {}
    last_turn = {}  # of each condition, among the decisions
    for turn, decision in enumerate(tested):
        by_condition.setdefault(decision.line.location, []).append(decision)
        last_turn[decision.line.location] = turn

    def likelihood(obstacle: Obstacle) -> tuple[int, int]:
        last = obstacle.decisions[-1]
        points = -obstacle.callers
        if obstacle.is_permanent:
            points += 1
        if last.time >= since:
            points += 1
        return points, last_turn[last.line.location]

    return max(_obstacles(state, list(lines), by_condition, since), key=likelihood, default=None)


def _obstacles(state: StateIndex[Any], lines: list[Line], tested: ByCondition, since: float) -> Iterator[Obstacle]:
    """Yield the first obstacle before each line. If no thread has come near a line since a time, try its callers."""
    searched_functions = {"__init__"}
    for callers in range(MAX_CALLERS + 1):
        unreached_functions = set()
        for line in lines:
            decisions = _first_closed_guard(state, line, tested)
            if decisions:
                recent = [decision for decision in decisions if decision.time >= since]
                yield Obstacle(recent or decisions, _is_permanent(state, decisions[0]), callers)
            if not _was_approached(state, line, tested, since):
                unreached_functions.add(line.function)

        lines = []
        for function in sorted(unreached_functions - searched_functions):
            lines += state.source.uses(function)
        searched_functions |= unreached_functions


def _first_closed_guard(state: StateIndex[Any], line: Line, tested: ByCondition) -> list[Branch]:
    """Return the decisions of the first condition before a line that has let no thread pass; [] if there is none."""
    for condition, needed_outcome in state.code.guards(line):
        decisions = tested.get(condition.location, [])
        if decisions and all(decision.outcome != needed_outcome for decision in decisions):
            return decisions
    return []


def _was_approached(state: StateIndex[Any], line: Line, tested: ByCondition, since: float) -> bool:
    """Whether a thread has tested any condition before a line since a time (s)."""
    for condition, _ in state.code.guards(line):
        decisions = tested.get(condition.location)
        if decisions and decisions[-1].time >= since:
            return True
    return False
