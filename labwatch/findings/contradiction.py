"""The facts behind a finding whose events contradict each other, such as two votes in one term.

Each function in SOURCES looks for one kind of fact. Their order is the order of the facts, of which a report shows only
the first few.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.fact import Fact
from labwatch.findings.finding import Finding
from labwatch.findings.handlers import changes_in_handler, decisions_in_handler, guards_of_acceptance
from labwatch.findings.obstacles import why_unchanged
from labwatch.findings.origins.trail import message_behind
from labwatch.findings.sources import request_built
from labwatch.findings.state_index import StateIndex, concerns, is_constant
from labwatch.source import Line
from labwatch.source.code import Variable
from labwatch.state.recording import Change, Owner
from labwatch.state.values import Object
from labwatch.trial_model import Call, quote_request, request_fields

MAX_LIKELY_FIELDS = 2


class Action(NamedTuple):
    """The action of a server in an event. For a reply that arrives, it is the action of the handler that made it."""

    event: j.OfServer
    owner: Owner
    time: float  # s, when the action ended
    handled: Call | None  # the request, if the action is a handler's


def actions_in(finding: Finding, state: StateIndex[Any]) -> list[Action]:
    """Return the servers' actions in the events of a finding."""
    actions = []
    for event in finding.events:
        if not isinstance(event, j.OfServer):
            continue
        call = state.trial.calls.get(event.call) if isinstance(event, j.Began | j.Ended | j.Delivered) else None
        if call and call.began:
            actions.append(Action(event, state.owner_of(call.began), call.handled or event.time, call))
        else:
            actions.append(Action(event, state.owner_of(event), event.time, None))
    return actions


class ConflictingActions:
    """Two actions that do not fit together, the actions between them, and the fields on which they depend."""

    def __init__(self, finding: Finding, actions: Sequence[Action], trial: AnyModel, state: StateIndex[Any]) -> None:
        self.trial = trial
        self.state = state
        self.first = actions[0]
        self.between = actions[1:-1]
        self.last = actions[-1]  # the same as `first`, if one action is wrong by itself
        known_fields = [field for field in map(trial.field, finding.variables) if field]
        self.fields = known_fields or _fields_changed_by_handlers(actions, state)
        self.main_field = self.fields[0] if self.fields else ()
        self.last_changes = state.last_changes(self.last.owner, self.fields, self.last.time)  # before the last action

    def facts(self) -> Iterator[Fact]:
        for source in SOURCES:
            yield from source(self)


def _fields_changed_by_handlers(actions: Sequence[Action], state: StateIndex[Any]) -> list[Variable]:
    """Guess the fields of a finding that names none: the last ones that its handlers have changed, except timers.

    Screen: raft-install-2.
    """
    changes: list[Change] = []
    for action in actions:
        if action.handled:
            changes += changes_in_handler(state, action.handled)
    fields = dict.fromkeys(change.variable for change in reversed(changes) if type(change.new) is not float)
    return list(fields)[:MAX_LIKELY_FIELDS]


# --- the sources of facts ---


def condition_that_skipped_the_field(wrong: ConflictingActions) -> Iterator[Fact]:
    """If the finding is about a single handler, yield why that handler has not changed the main field.

    Screen: raft-accepts_leader-2.
    """
    action = wrong.last
    if action is not wrong.first or action.handled is None or action.handled.began is None:
        return
    since = action.handled.began.time
    if not wrong.state.between(action.owner, [wrong.main_field], since, action.time):
        yield from islice(why_unchanged(wrong.state, action.owner, wrong.main_field, since, action.time), 1)


def line_that_built_the_request(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the line that built the last request, if that request may be wrong although the main field is right.

    Screen: source-of-a-message.
    """
    request = wrong.last.event
    if not isinstance(request, j.Sent):
        return
    for built in request_built(wrong.state, request):
        if _may_be_miscomputed(request, built.stack[0], wrong.main_field, wrong.state):
            yield built


def _may_be_miscomputed(request: j.Sent, builder: Line, field: Variable, state: StateIndex[Any]) -> bool:
    """Whether a request should depend on a field, and has no plain copy of it. `builder` has built the request.

    Screen: wrong-number-in-a-request.
    """
    value = state.value(state.owner_of(request), field, state.position_at(request.time))
    if isinstance(value, tuple | dict):
        return True  # of a container such as the log, a request has only an index or a part
    if isinstance(value, Object):  # a Log is such a container, but a role is not
        return any(read[: len(field)] == field for read in state.code.variables_read(builder))
    if type(value) is not int:
        return False  # no request has a field such as the role
    # Small numbers are often equal by chance, so a copy also needs a line that reads the field.
    is_copy = value in request_fields(request).values() and field in state.code.variables_read(builder)
    return not is_copy


def line_of_the_last_save(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the line of the last action, if that is a Save. Screen: snapshot-not-saved."""
    save = wrong.last.event
    if isinstance(save, j.Saved):
        yield from wrong.state.save(save, f"saved {save.state} bytes, and a snapshot of {save.snapshot}")


def line_of_the_last_action(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the line of the last action, if the lab's model can describe it, as it can an answer of GetState.

    Screen: raft-tick.
    """
    return wrong.trial.action(wrong.last.event)


def checks_of_the_handlers_between(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the check of each handler between the two actions, because it may have accepted a wrong request.

    Screen: raft-take_entries-3.
    """
    for action in wrong.between:
        if action.handled:
            for check in _check_in_handler(wrong.state, action.handled, wrong.main_field):
                yield replace(check, is_routine=False)


def last_changes_of_the_fields(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the changes that gave the fields their values in the last action."""
    for change in wrong.last_changes:
        if not is_constant(change):
            yield wrong.state.fact(change)


def reason_for_the_last_change(wrong: ConflictingActions) -> Iterator[Fact]:
    """Yield the main field's last change, and the condition that has allowed it. Screen: raft-is_majority."""
    if wrong.last_changes:
        yield from wrong.state.with_reason(wrong.last_changes[0], wrong.last.time)


def check_of_the_first_handler(wrong: ConflictingActions) -> Iterator[Fact]:
    """If the first action is a handler that has left the main field unchanged, yield that handler's check.

    Screen: raft-take_entries.
    """
    call = wrong.first.handled
    if call is None or not wrong.main_field:
        return
    if not any(concerns(change, wrong.main_field) for change in changes_in_handler(wrong.state, call)):
        yield from _check_in_handler(wrong.state, call, wrong.main_field)


def sender_of_the_last_value(wrong: ConflictingActions) -> Iterator[Fact]:
    """If the main field has its value from a message, yield the line of the other server that has chosen it."""
    if wrong.last_changes:
        yield from message_behind(wrong.last_changes[0], wrong.state)


def _check_in_handler(state: StateIndex[Any], call: Call, field: Variable) -> Iterator[Fact]:
    """Yield a handler's first true condition on a field, or else its last condition on the field or on acceptance."""
    guards = guards_of_acceptance(state, call)
    check = None
    for decision in decisions_in_handler(state, call):
        reads_field = any(read[:1] == field[:1] for read in state.code.variables_read(decision.line))
        if reads_field or decision.line.location in guards:
            check = decision
        if reads_field and decision.outcome:
            break  # the handler has taken a branch because of the field
    if check:
        yield state.decided(check, f"got {quote_request(call)}; ")


SOURCES: tuple[Callable[[ConflictingActions], Iterator[Fact]], ...] = (
    condition_that_skipped_the_field,
    line_that_built_the_request,
    line_of_the_last_save,
    line_of_the_last_action,
    checks_of_the_handlers_between,
    last_changes_of_the_fields,
    reason_for_the_last_change,
    check_of_the_first_handler,
    sender_of_the_last_value,
)
