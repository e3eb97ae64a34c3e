"""Find the code behind a Finding: the recorded changes that led to its events, and the functions that make them.

Each generator yields the most telling facts first, because only a few are shown.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.busy_senders import busiest_senders
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Family, Finding
from labwatch.findings.sources import request_built
from labwatch.findings.state_index import StateIndex, concerns, is_constant, quote_request, request_fields
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.source.lines import distinct
from labwatch.state.recording import Change, Decision, Owner
from labwatch.state.values import Object
from labwatch.trial_model import Call

MAX_LIKELY_FIELDS = 2


class Action(NamedTuple):
    """The action of a server in an event. For a reply that arrives, it is the action of the handler that made it."""

    event: j.OfServer
    owner: Owner
    time: float  # s, when the action ended
    handled: Call | None


def functions_of(finding: Finding, trial: AnyModel) -> list[Line]:
    """Return the finding's own places, or else the handlers in its events and the writers of its main variable."""
    if finding.places and finding.family is Family.STAGE:  # the stage's code should have run, so it may be unused
        return distinct(finding.places)
    if finding.places:
        return _having_run(finding.places, trial)
    calls = (trial.calls.get(event.call) for event in reversed(finding.events) if isinstance(event, j.Began | j.Ended))
    handlers = [trial.source.head(call.sent.method_name) for call in calls if call]
    return _having_run([*_sources_of_message(finding, trial), *handlers, *_writers_behind(finding, trial)], trial)


def _sources_of_message(finding: Finding, trial: AnyModel) -> list[Line]:
    """If a finding ends with a request that a line has computed: that line, and the functions that it has called."""
    if not (finding.events and isinstance(finding.events[-1], j.Sent) and finding.variables):
        return []
    built = next(locate(finding, trial), None)
    if built is None or not built.is_source:
        return []
    return [built.stack[0], *trial.code.computing(built.stack[0])]


def _writers_behind(finding: Finding, trial: AnyModel) -> list[Line]:
    """The lines that gave the main variable its values in the last and the first event. Only a recording tells them."""
    state = trial.state
    if state is None or not finding.variables:
        return []
    field = trial.field(finding.variables[0])
    actions = [_action_in(state, event) for event in finding.events if isinstance(event, j.OfServer)]
    if actions and actions[0].handled and actions[0].handled is actions[-1].handled:
        # The finding is about one handler. If that has skipped the field, an earlier writer is not to blame.
        changes = state.changes_in_handler(actions[0].handled)
        if not any(concerns(change, field) for change in changes):
            return []
    lines: list[Line] = []
    for action in (*actions[-1:], *actions[:1]):
        if action.owner.server != actions[-1].owner.server:
            continue
        for change in state.last_changes(action.owner, [field], action.time):
            if not is_constant(change):
                lines += change.origin.stack[:2]
                lines += state.code.computing(change.origin.stack[0])[:1] if change.origin.stack else []
    return lines


def _having_run(lines: Iterable[Line | None], trial: AnyModel) -> list[Line]:
    """With a recording, leave out the lines of functions that have not run."""
    source = trial.evidence.source
    if trial.state is None:
        return distinct(lines)
    return [line for line in distinct(lines) if source.function_has_run(line) or not source.functions_at(line)]


def locate(finding: Finding, trial: AnyModel) -> Iterator[Fact]:
    """Yield the facts behind a finding; none without a recording."""
    state = trial.state
    if state is None:
        return
    if finding.facts or finding.recorded:
        yield from finding.facts or _describe_recorded(finding, state)
        return
    actions = [_action_in(state, event) for event in finding.events if isinstance(event, j.OfServer)]
    if actions and not finding.variables and all(isinstance(event, j.Sent) for event in finding.events):
        yield from busiest_senders(state, [event for event in finding.events if isinstance(event, j.Sent)])
    elif actions:
        fields = list(filter(None, map(trial.field, finding.variables))) or _likely_fields(trial, state, actions)
        yield from _changes_behind(trial, state, actions, fields)


def _describe_recorded(finding: Finding, state: StateIndex[Any]) -> Iterator[Fact]:
    for each in finding.recorded:
        if isinstance(each, Change) and each is finding.recorded[0] and not each.is_initial:
            yield from state.with_reason(each, each.time)
        elif isinstance(each, Change):
            yield state.fact(each)
        elif isinstance(each, Decision):
            yield state.decided(each)
        elif isinstance(each, j.Saved):
            yield from state.save(each, "made its last Save before this step")
        else:
            yield each


def _action_in(state: StateIndex[Any], event: j.OfServer) -> Action:
    call = state.trial.calls.get(event.call) if isinstance(event, j.Began | j.Ended | j.Delivered) else None
    if call and call.began:
        return Action(event, state.owner_of(call.began), call.handled or event.time, call)
    return Action(event, state.owner_of(event), event.time, None)


def _likely_fields(trial: AnyModel, state: StateIndex[Any], actions: Sequence[Action]) -> list[Variable]:
    """The last fields that the handlers in some actions have changed, if possible for the last action's function."""
    changes = [change for action in actions if action.handled for change in state.changes_in_handler(action.handled)]
    written = dict.fromkeys(change.variable for change in reversed(changes) if type(change.new) is not float)
    lines = (fact.stack[0] for fact in _describe(trial, state, actions[-1]) if fact.stack)
    used = {field for line in lines for field in state.code.variables_in_function(line)}
    return sorted(written, key=lambda field: field not in used)[:MAX_LIKELY_FIELDS]


def _changes_behind(
    trial: AnyModel, state: StateIndex[Any], actions: Sequence[Action], fields: Sequence[Variable]
) -> Iterator[Fact]:
    """Show how the fields came to have their values in the last action, and then which ones they had in the first."""
    first, context, last = actions[0], actions[1:-1], actions[-1]
    main, others = fields[:1], fields[1:]
    if first is last and last.handled and last.handled.began and main:
        since = last.handled.began.time
        if not state.between(last.owner, main, since, last.time):  # the handler should have changed the field
            yield from islice(state.unchanged(last.owner, main[0], since, last.time), 1)
    yield from _describe(trial, state, last, fields[0] if fields else ())
    if isinstance(first.event, j.Applied | j.AppliedSnapshot) and first.owner == last.owner:  # their order is wrong
        yield from islice(_describe(trial, state, first), 1)
    for action in context:
        yield from _describe(trial, state, action)
        if action.handled:
            yield from _work_of_handler(state, action.handled, fields[0][0] if fields else "")

    newest = state.last_changes(last.owner, fields, last.time)
    instances = [owner for owner in state.changes if owner.identity == last.owner.identity]
    between = [change for owner in instances for change in state.between(owner, main, first.time, last.time)]
    resets = [change for change in between if change.new in (None, -1) and not change.is_initial]
    decrease = min(filter(_is_decrease, [*newest, *between]), key=state.position.__getitem__, default=None)
    if decrease and not resets:
        yield from state.with_reason(decrease, last.time)
    yield from state.facts([*resets[-1:], *(change for change in newest if not is_constant(change))])
    if newest:
        is_copied = isinstance(last.event, j.Sent) and not _is_computed_from(state, last.event, fields[0])
        if newest[0].time < first.time and is_copied:
            # The first action should have changed the field.
            yield from islice(state.unchanged(last.owner, fields[0], first.time, last.time), 1)
        yield from state.with_reason(decrease or newest[0], last.time)
    yield from _describe(trial, state, first)
    if first.handled and main and not any(concerns(c, *main) for c in state.changes_in_handler(first.handled)):
        yield from _work_of_handler(state, first.handled, main[0][0])  # it may have had to change the field

    yield from state.facts(state.last_changes(first.owner, main, first.time))
    yield from state.facts([*between[:1], *reversed(between[-3:])])
    yield from state.facts(c for c in state.last_changes(first.owner, others, first.time) if not is_constant(c))


def _describe(trial: AnyModel, state: StateIndex[Any], action: Action, field: Variable = ()) -> Iterator[Fact]:
    if isinstance(action.event, j.Sent) and _is_computed_from(state, action.event, field):
        yield from (replace(fact, is_source=True) for fact in request_built(state, action.event, field))
    elif isinstance(action.event, j.Saved):
        yield from state.save(
            action.event, f"saved {action.event.state} bytes, and a snapshot of {action.event.snapshot}"
        )
    else:
        yield from trial.action(action.event)


def _is_computed_from(state: StateIndex[Any], sent: j.Sent, field: Variable) -> bool:
    """Whether a request may be wrong although a field is right: the request has no plain copy of the field."""
    value = state.value(state.owner_of(sent), field, state.position_at(sent.time))
    if type(value) is int:
        return value not in request_fields(sent).values()
    return isinstance(value, tuple | dict | Object)


def _work_of_handler(state: StateIndex[Any], call: Call, field: str) -> Iterator[Fact]:
    """The first condition on a field that held in a handler, or else its last check; and the field's changes."""
    guards: set[tuple[str, int]] = set()  # the conditions that a request must pass to be accepted
    for line in state.accepting_lines(call):
        guards.update(guard.location for guard, _ in state.code.guards(line))

    last_check = None
    for decision in state.decisions_in_handler(call):
        reads_field = any(variable[0] == field for variable in state.code.variables_read(decision.line))
        if reads_field or decision.line.location in guards:
            last_check = decision
        if reads_field and decision.outcome:
            break
    if last_check:
        yield state.decided(last_check, f"got {quote_request(call)}; ")
    yield from state.facts(change for change in state.changes_in_handler(call) if change.field == field)


def _is_decrease(change: Change) -> bool:
    """Whether a number in a field has decreased. Most numbers of a protocol only grow; a negative one is a mark."""
    is_field = len(change.path) == len(change.variable)
    return is_field and type(change.old) is int and type(change.new) is int and 0 <= change.new < change.old
