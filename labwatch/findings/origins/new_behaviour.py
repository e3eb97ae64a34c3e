"""Find the first number in a field that has done something new.

Most numbers of a protocol only grow. So it is worth a line if one has gone down although it had only risen, has become
negative, or has come back from a restart with an older value. The lab knows no meaning of such a number, and a correct
solution may do all three. So the finding is only a fact, and is limited to the fields on which the failure depends.
"""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import CONTEXT, ORIGIN, Finding, Link
from labwatch.findings.state_index import CONSTANT, MAX_TRANSITION_TIME, StateIndex, concerns
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner, Part
from labwatch.state.values import Object, Path, Value, parts_of, path_text

MIN_RISES = 3  # on all servers together. A number that has risen less often may have done so by chance
MAX_NUMBER = 2**31  # a larger one is a random id
RESTORING_TIME = 0.05  # s after a restart in which a server's threads may still restore its fields

Field = tuple[Part, Variable]


class Shift(NamedTuple):
    """One number that a change has replaced. A change of an object or a table may replace several."""

    change: Change
    path: Path
    old: int
    new: int

    @property
    def field(self) -> Field:
        return self.change.owner.part, _variable_of(self.path)


def first_new_behaviour(trial: AnyModel, fields: Sequence[Field], until: float) -> Finding | None:
    """Describe the first new behaviour of some fields, up to a time (s). Screen: number-in-a-table-goes-down."""
    state = trial.state
    if state is None:
        return None
    changes = [change for change in state.in_order if change.time <= until and _is_relevant(change, fields, trial)]
    findings = [*_in_a_running_server(changes, state, trial), *_at_a_restart(changes, state, trial)]
    return min(findings, key=lambda finding: finding.times[0], default=None)


def _is_relevant(change: Change, fields: Sequence[Field], trial: AnyModel) -> bool:
    owner, line = change.owner, change.origin.line
    if owner.is_client or owner.server in trial.scene.bystanders or line is None:
        return False
    is_of_field = any(part == owner.part and concerns(change, variable) for part, variable in fields)
    return is_of_field and line.file not in trial.evidence.references


def _finding(observation: str, change: Change, facts: Sequence[Fact]) -> Finding:
    return Finding(
        observation,
        kind=ORIGIN,
        family=CONTEXT,
        link=Link.PROVED,
        servers=[change.owner.server],
        times=[change.time],
        quoted=facts[0].stack[0],
        facts=facts,
        recorded=[change],
    )


# --- a number that goes down ---


def _in_a_running_server(changes: Sequence[Change], state: StateIndex[Any], trial: AnyModel) -> Iterator[Finding]:
    """Yield the first number that becomes negative, or that goes down although it had only risen."""
    rises: Counter[Field] = Counter()
    has_fallen: set[Field] = set()
    was_negative: set[Field] = set()
    for change in changes:
        for path, number in _numbers_in(change.new, change.path, change.start).items():
            if number < 0 and (change.is_initial or _stores_constant(change, state)):
                was_negative.add((change.owner.part, _variable_of(path)))  # it stands for "none"
        for shift in _shifts_in(change):
            field = shift.field
            if change.is_initial:
                if change.owner.incarnation > 1 and _undoes_restoring(shift, trial):
                    yield _describe_shift(shift, "went down during a restart", state)
                    return
            elif shift.new > shift.old:
                rises[field] += not _stores_constant(change, state)  # a status also goes from 1 to 2
            elif shift.new < 0 <= shift.old and field not in was_negative:
                yield _describe_shift(shift, "became negative", state)
                return
            elif field not in has_fallen and rises[field] >= MIN_RISES and _is_unexpected_fall(shift, state, trial):
                yield _describe_shift(shift, "went down for the first time", state)
                return
            else:
                has_fallen.add(field)


def _is_unexpected_fall(shift: Shift, state: StateIndex[Any], trial: AnyModel) -> bool:
    """Whether neither the line nor the protocol intends to lower a number."""
    change = shift.change
    is_subtraction = isinstance(state.source.statement(change.origin.stack[0]), ast.AugAssign)
    if is_subtraction or _stores_constant(change, state):
        return False
    return not trial.may_go_down(change.owner, shift.field[1], shift.old)


def _undoes_restoring(shift: Shift, trial: AnyModel) -> bool:
    """Whether a restarting server lowers a number that an earlier line has raised. Screen: index-that-decreases."""
    return 0 <= shift.new < shift.old and not trial.may_go_down(shift.change.owner, shift.field[1], shift.old)


def _stores_constant(change: Change, state: StateIndex[Any]) -> bool:
    """Whether a change's line assigns a value that depends on no variable, such as 0, `IDLE` or `Table()`."""
    statement = state.source.statement(change.origin.stack[0])
    if not isinstance(statement, ast.Assign | ast.AnnAssign) or statement.value is None:
        return False
    names = (node.id for node in ast.walk(statement.value) if isinstance(node, ast.Name))
    return all(CONSTANT.fullmatch(name) for name in names)


def _describe_shift(shift: Shift, event: str, state: StateIndex[Any]) -> Finding:
    change, name = shift.change, path_text(shift.path)
    fact = replace(state.fact(change), text=f"{name}: {shift.old} -> {shift.new}")
    decision = state.decision_behind(change)
    observation = f"{name} of {change.owner} {event} at {change.time:.3f} s, from {shift.old} to {shift.new}"
    return _finding(f"{observation} ({fact.stack[0]})", change, [fact, state.decided(decision)] if decision else [fact])


def _shifts_in(change: Change) -> Iterator[Shift]:
    if change.start is not None and len(change.old) != len(change.new):
        return  # the items of a list have moved
    old_numbers = _numbers_in(change.old, change.path, change.start)
    for path, new in _numbers_in(change.new, change.path, change.start).items():
        if old_numbers.get(path, new) != new:
            yield Shift(change, path, old_numbers[path], new)


def _numbers_in(value: Value, path: Path, start: int | None = None) -> dict[Path, int]:
    """Return the numbers in a value, by their paths. Objects in a list, such as the entries of a log, do not count."""
    if type(value) is int:
        return {path: value} if abs(value) < MAX_NUMBER else {}
    numbers: dict[Path, int] = {}
    for step, part in parts_of(value, start or 0).items():
        if type(part) is int or not isinstance(value, tuple):
            numbers |= _numbers_in(part, (*path, step))
    return numbers


def _variable_of(path: Path) -> Variable:
    return tuple(step for step in path if isinstance(step, str))


# --- a number that a restart loses ---


def _at_a_restart(changes: Sequence[Change], state: StateIndex[Any], trial: AnyModel) -> Iterator[Finding]:
    """Yield each restart after which a number is lower than it was when its server last saved."""
    by_owner: dict[Owner, list[Change]] = {}
    for change in changes:
        by_owner.setdefault(change.owner, []).append(change)
    for owner, of_owner in by_owner.items():
        predecessor = owner._replace(incarnation=owner.incarnation - 1)
        saves = _saves_of(predecessor, state)
        if not saves or predecessor not in by_owner:
            continue
        restart = state.trial.servers[owner.server].starts[owner.incarnation - 1].time
        saved = _numbers_at(predecessor, saves[-1].time, state)
        for path, number in _numbers_at(owner, restart + RESTORING_TIME, state).items():
            if not 0 <= number < saved.get(path, 0) or trial.may_go_down(owner, _variable_of(path), saved[path]):
                continue
            history = [change for change in of_owner if _affects(change, path)]
            restoring = [change for change in history if change.time <= restart + RESTORING_TIME]
            if not restoring:
                continue
            loss = Shift(restoring[-1], path, saved[path], number)
            earlier = [change for change in by_owner[predecessor] if not change.is_initial and _affects(change, path)]
            if _belongs_in_saves(loss, earlier, saves, state) and _has_stayed_lost(loss, earlier, history, state):
                yield _describe_loss(loss, saves[-1], state)
                break


def _saves_of(owner: Owner, state: StateIndex[Any]) -> list[j.OfServer]:
    """Return the recorded events at which an instance has saved its fields. A service does so in a snapshot."""
    kind = j.Saved if owner.part == "server" else j.MadeSnapshot
    crash = state.trial.servers[owner.server].crashes.get(owner.incarnation, 0.0)
    saves: list[j.OfServer] = []
    for number in state.recording.origins:
        event = state.events.get(number)
        if not isinstance(event, kind) or (event.server, event.incarnation) != (owner.server, owner.incarnation):
            continue
        if event.time < crash - MAX_TRANSITION_TIME:  # a later one may not have reached the disk
            saves.append(event)
    return saves


def _numbers_at(owner: Owner, time: float, state: StateIndex[Any]) -> dict[Path, int]:
    return _numbers_in(Object("", state.fields(owner, state.position_at(time))), ())


def _affects(change: Change, path: Path) -> bool:
    return path[: len(change.path)] == change.path


def _belongs_in_saves(loss: Shift, earlier: Sequence[Change], saves: Sequence[j.Event], state: StateIndex[Any]) -> bool:
    """Whether a server has treated a number as persistent: it has only raised it, and has saved right after each time.

    A service saves only from time to time. Its persistent numbers are those that the thread which saves has changed.
    """
    owner = loss.change.owner
    origins = [state.recording.origins[save.number] for save in saves]
    crash = state.trial.servers[owner.server].crashes[owner.incarnation - 1]
    for change in earlier:
        if any(shift.path == loss.path and shift.new < shift.old for shift in _shifts_in(change)):
            return False
        following = [each.time for each in origins if each.ident == change.origin.ident and each.time >= change.time]
        if owner.part == "server":
            if min(following, default=crash - MAX_TRANSITION_TIME) > change.time + MAX_TRANSITION_TIME:
                return False
        elif not following and change.time <= saves[-1].time:
            return False
    return True


def _has_stayed_lost(loss: Shift, earlier: Sequence[Change], history: Sequence[Change], state: StateIndex[Any]) -> bool:
    """Whether a number has not come back when it could. The last applied index comes back with the next entry."""
    for change in history[history.index(loss.change) + 1 :]:
        return _numbers_in(change.new, change.path, change.start).get(loss.path, loss.old) < loss.old
    writers = {line.function for change in earlier for line in change.origin.stack}
    decisions = (decision for decision in state.recording.decisions if decision.owner == loss.change.owner)
    return any(decision.line.function in writers for decision in decisions)


def _describe_loss(loss: Shift, save: j.OfServer, state: StateIndex[Any]) -> Finding:
    change, name = loss.change, path_text(loss.path)
    last_save = "Save" if isinstance(save, j.Saved) else "snapshot"
    origin = state.recording.origins[save.number]
    saving = Fact.at(origin, change.owner, f"had {name} = {loss.old} at this {last_save}")
    facts = [fact for fact in (saving, state.fact(change)) if fact.stack]
    observation = f"{change.owner} restarted at {change.time:.3f} s with {name} = {loss.new}"
    return _finding(f"{observation}, but had {name} = {loss.old} at its last {last_save}", change, facts)
