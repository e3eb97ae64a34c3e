"""An index of a recording: each owner's changes and decisions, and the facts that describe them."""

import functools
import math
import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any

from labrpc import IDLE_NAME
from labwatch import journal as j
from labwatch.findings.evidence import Evidence
from labwatch.findings.fact import Fact, describe_change, describe_place
from labwatch.source.code import Code, Variable
from labwatch.state.recording import Branch, Change, Origin, Owner, Recording, by_owner, fields_after
from labwatch.state.values import ABSENT, Object, Opaque, Value, value_text, values_at
from labwatch.trial_model import Call, TrialModel, quote_request

MAX_TRANSITION_TIME = 0.005  # s between two changes of a Transition without a lock
MAX_VALUES = 4  # operands and fields that are shown with a decision
MAX_WRITERS = 3  # lines that are listed for a field which has never changed
MAX_VALUE = 40  # characters
CONSTANT = re.compile(r"[A-Z]\w+(\.\w+)?")  # such as LEADER or Role.Leader


@dataclass(eq=False)
class Transition[CallType: Call]:
    """The changes that one thread has made in one owner in a critical section, or without a lock and a pause."""

    owner: Owner
    handling: CallType | None  # the request, if the thread is in its handler
    answered: CallType | None  # the thread's last Call, if that has returned a reply
    changes: list[Change] = field(default_factory=list)

    def of(self, *variables: Variable) -> list[Change]:
        """Return the transition's changes in some variables."""
        return [change for change in self.changes if concerns(change, *variables)]

    def is_in(self, function: str) -> bool:
        return any(line.function == function for line in self.changes[0].origin.stack)


def concerns(change: Change, *variables: Variable) -> bool:
    """Whether a change is in one of these variables, or replaces an object that contains one. () matches nothing."""
    for variable in variables:
        if not variable or change.path[0] != variable[0]:  # the usual case, which needs no `change.variable`
            continue
        if len(variable) == 1:
            return True
        changed = change.variable
        common_length = min(len(changed), len(variable))
        if changed[:common_length] == variable[:common_length]:
            return True
    return False


class StateIndex[CallType: Call]:
    """A recording and the journal of the same run. A position is an index into the recording's changes.

    If the evidence is that of a group, the index has only the changes, decisions and transitions of the group's
    servers.
    """

    def __init__(self, recording: Recording, trial: TrialModel[CallType, Any], evidence: Evidence) -> None:
        self.recording = recording
        self.trial = trial
        self.source = evidence.source
        self.references = evidence.references
        self._evidence = evidence
        self._group = evidence.group

        self.events = evidence.events_by_number
        failures = [event for event in self.events.values() if isinstance(event, j.Failed)]
        self.failure = failures[0] if failures else None
        # s. The servers may run on after a failure, but in virtual time the answer that fails a test has its very time.
        self.end = math.nextafter(self.failure.time if self.failure else trial.end, math.inf)
        if recording.until is not None:
            self.end = min(self.end, recording.until)

        self.position = {change: n for n, change in enumerate(recording.changes)}
        self.in_order = [change for change in recording.changes if self.has(change.owner)]
        self.changes = by_owner(self.in_order)
        self.decisions: dict[Owner, list[Branch]] = defaultdict(list)
        for decision in recording.decisions:
            if self.has(decision.owner):
                self.decisions[decision.owner].append(decision)

        self._rpc_events: dict[int, list[j.OfCall]] = defaultdict(list)  # by thread
        self.stalls: dict[int, list[j.Stalled]] = {}  # by thread
        for number, origin in recording.origins.items():
            event = self.events.get(number)
            if isinstance(event, j.OfCall):
                self._rpc_events[origin.ident].append(event)
            elif isinstance(event, j.Stalled):
                self.stalls.setdefault(origin.ident, []).append(event)

    def has(self, owner: Owner) -> bool:
        """Whether the index includes an owner."""
        if self._group is None:
            return True
        return owner.server in self._group and not owner.is_client

    def owner_of(self, event: j.OfServer) -> Owner:
        return Owner("server", event.server, event.incarnation)

    @functools.cached_property
    def code(self) -> Code:
        return Code(self.source, self._changed_variables)

    @functools.cached_property
    def _changed_variables(self) -> dict[Variable, None]:
        return dict.fromkeys(change.variable for change in self.recording.changes)

    @property
    def all_calls(self) -> dict[int, Call]:
        return self._evidence.all_calls

    def time_since(self, earlier: float, origin: Origin) -> float:
        """Return the seconds from an earlier time until a thread's step, without those in which it was stalled."""
        stalls = self.stalls.get(origin.ident, ())
        stalled = sum(stall.seconds for stall in stalls if earlier <= stall.time and stall.number <= origin.event)
        return origin.time - earlier - stalled

    # --- transitions ---

    @functools.cached_property
    def transitions(self) -> list[Transition[CallType]]:
        """The transitions of all servers, in order, without those that make a server."""
        transitions: list[Transition[CallType]] = []
        newest: dict[tuple[Owner, int], Transition[CallType]] = {}  # by owner and thread
        for change in self.in_order:
            if change.owner.part != "server" or change.is_initial:
                continue
            key = change.owner, change.origin.ident
            transition = newest.get(key)
            if transition is None or not self._continues(transition, change):
                handling, answered = self.calls_at(change.origin)
                transition = newest[key] = Transition(change.owner, handling, answered)
                transitions.append(transition)
            transition.changes.append(change)
        return transitions

    @functools.cached_property
    def transition_of(self) -> dict[Change, Transition[CallType]]:
        return {change: transition for transition in self.transitions for change in transition.changes}

    def _continues(self, transition: Transition[CallType], change: Change) -> bool:
        """Whether a thread's next change belongs to the thread's newest transition."""
        if self.calls_at(change.origin) != (transition.handling, transition.answered):
            return False  # the thread has gone on to another RPC
        previous = transition.changes[-1]
        section = self.recording.sections.get(change)
        if section != self.recording.sections.get(previous):
            return False
        if section is None:  # neither change holds a lock, so only a pause can separate them
            return self.time_since(previous.time, change.origin) < MAX_TRANSITION_TIME
        return True

    def calls_at(self, origin: Origin) -> tuple[CallType | None, CallType | None]:
        """Return the request that a thread is handling at a moment, and the Call whose reply it has got last.

        The thread's last RPC event decides, so at most one of the two is not None.
        """
        last_event = self.last_rpc_event(origin)
        if isinstance(last_event, j.Began):
            return self.trial.calls.get(last_event.call), None
        if isinstance(last_event, j.Delivered):
            return None, self.trial.calls.get(last_event.call)
        return None, None

    def last_rpc_event(self, origin: Origin) -> j.OfCall | None:
        """Return the last event of any Call in which a thread has taken part before a moment."""
        events = self._rpc_events[origin.ident]
        earlier = bisect_right(events, origin.event, key=lambda event: event.number)
        return events[earlier - 1] if earlier else None

    def start_of(self, origin: Origin) -> Origin | None:
        """Return where the solution started the thread of an origin; None if the lab started it."""
        if origin.thread == IDLE_NAME:  # one of the solution's Calls has started it, and it runs many handlers
            return None
        start = self.recording.starts.get(origin.ident)
        return start if start and start.stack else None

    # --- changes and values ---

    def between(self, owner: Owner, variables: Sequence[Variable], since: float, until: float) -> list[Change]:
        """Return an owner's changes in some variables, between two times (s)."""
        in_period = (change for change in self.changes[owner] if since <= change.time <= until)
        return [change for change in in_period if concerns(change, *variables)]

    def last_changes(self, owner: Owner, variables: Iterable[Variable], until: float = math.inf) -> list[Change]:
        """Return the last change of each variable up to a time (s). That change may give the first value."""
        return self.changes_before(owner, variables, self.position_at(min(until, self.end)))

    def changes_before(self, owner: Owner, variables: Iterable[Variable], position: int) -> list[Change]:
        """Return the last change of each variable before a position. A change of several variables is listed once."""
        earlier_changes = self._until(owner, position)
        last_changes = []
        for variable in variables:
            for change in reversed(earlier_changes):
                if concerns(change, variable):
                    last_changes.append(change)
                    break
        return list(dict.fromkeys(last_changes))

    def position_at(self, time: float) -> int:
        """Return the position of the first change after a time (s)."""
        return bisect_right(self.recording.changes, time, key=lambda change: change.time)

    def fields(self, owner: Owner, position: int) -> dict[str, Value]:
        """Return an owner's fields just before a position."""
        return fields_after(self._until(owner, position))

    def value(self, owner: Owner, variable: Variable, position: int) -> Value:
        """Return the value that `variable` had just before change number `position`.

        If its path leads through a list or dict, return that whole container.
        """
        if not variable:
            return ABSENT
        changes_of_field = (change for change in self._until(owner, position) if change.path[0] == variable[0])
        value: Value = Object("", fields_after(changes_of_field))
        for name in variable:
            if isinstance(value, Object):
                value = value.fields.get(name, ABSENT)
        return value

    def describe_values(self, owner: Owner, variables: Sequence[Variable], position: int) -> list[str]:
        """Describe the variables that hold data, each as `name = value`. Those that have changed come first."""
        server = Object("", self.fields(owner, position))
        changes = [change for change in self.changes_before(owner, variables, position) if not is_constant(change)]

        def is_unchanged(variable: Variable) -> bool:
            return not any(concerns(change, variable) for change in changes)

        descriptions = {}
        for variable in sorted(variables, key=is_unchanged):
            if variable not in self._changed_variables:  # such as the Term of a log's entries: show the log instead
                variable = _up_to_first_container(server, variable)
            value = values_at(server, variable)
            if not is_opaque(value):
                descriptions[variable] = f"{'.'.join(variable)} = {value_text(value, MAX_VALUE)}"
        return list(descriptions.values())

    def _until(self, owner: Owner, position: int) -> list[Change]:
        """Return an owner's changes before a position."""
        changes = self.changes[owner]
        return changes[: bisect_right(changes, position - 1, key=self.position.__getitem__)]

    # --- decisions ---

    def decision_behind(self, change: Change) -> Branch | None:
        """Return the last decision that let a thread get to a change."""
        return self.decision_before(change.owner, change.origin, self.position[change])

    def decision_before(self, owner: Owner, origin: Origin, position: int) -> Branch | None:
        """Return the last decision that let a thread get to its line, or to one of the callers."""
        return next(iter(self.guards_passed(owner, origin, position)), None)

    def guards_passed(self, owner: Owner, origin: Origin, position: int) -> list[Branch]:
        """Return the decisions that have just let a thread get to its line or its callers, the last one first."""
        guards = set()  # each with the outcome that leads to the line
        for line in origin.stack:
            for condition, needed_outcome in self.code.guards(line):
                guards.add((condition.location, needed_outcome))

        decisions = self.decisions[owner]
        first = bisect_right(decisions, origin.time - MAX_TRANSITION_TIME, key=lambda decision: decision.time)
        end = bisect_right(decisions, position, key=lambda decision: decision.changes)
        passed = []
        for decision in reversed(decisions[first:end]):
            is_earlier_in_thread = decision.ident == origin.ident and decision.time <= origin.time
            if is_earlier_in_thread and (decision.line.location, decision.outcome) in guards:
                passed.append(decision)
        return passed

    @functools.cached_property
    def outcomes(self) -> set[tuple[tuple[str, int], bool]]:
        """Each condition's location, with each outcome that the condition has had on any server."""
        branches = (*self.recording.decisions, *self.recording.loops)
        return {(branch.line.location, branch.outcome) for branch in branches}

    # --- facts about changes ---

    def fact(self, change: Change) -> Fact:
        """Describe a change, with its line. If the recording began late, a first value may be older than its time."""
        stack = change.origin.stack
        return Fact(
            change.time,
            change.owner,
            describe_change(change),
            stack,
            self.position[change],
            is_earlier=change.is_initial and not stack and self.recording.since > 0,
            is_routine=is_constant(change),
            visit=change.origin.visit,
        )

    def facts(self, changes: Iterable[Change]) -> Iterator[Fact]:
        return map(self.fact, changes)

    def last_fact(self, change: Change, until: float) -> Fact:
        """Describe the last change of a field up to a time (s)."""
        return self._field_that_never_changed(change, until) or self.fact(change)

    def _field_that_never_changed(self, change: Change, until: float) -> Fact | None:
        """If a field still has its first value, list the lines that could change it, because no change can be shown.

        Either none of these lines has run with a new value, or the right line is missing. Screen: raft-spawn.
        """
        first_line = change.origin.line
        if not is_constant(change) or first_line is None or is_opaque(change.new):
            return None
        until = min(until, self.end)
        if self.last_changes(change.owner, [change.variable], until) != [change]:
            return None  # the field is an object, and another part of it has changed

        writers: list[str] = []
        for line in self.code.writers(change.variable, of_self=True):
            if line.file == first_line.file and line.function != first_line.function:
                writers.append(f"{line.function} ({line})")
        writers = list(dict.fromkeys(writers))
        if not 0 < len(writers) <= MAX_WRITERS:
            return None
        text = f"{describe_change(change)}, and still at {until:.3f} s; the field is written in {', '.join(writers)}"
        return Fact(change.time, change.owner, text, position=self.position[change])

    def with_reason(self, change: Change, until: float = math.inf) -> Iterator[Fact]:
        """Yield a field's last change up to a time (s), and then why that change has happened."""
        yield self.last_fact(change, until)
        yield from self._reason_for(change)

    def _reason_for(self, change: Change) -> Iterator[Fact]:
        """Yield the decision behind a change, and the newest change that this decision has read.

        Screen: raft-consider-3.
        """
        decision = self.decision_behind(change)
        if decision is None:
            return
        transition = self.transition_of.get(change)
        request = f"got {quote_request(transition.handling)}; " if transition and transition.handling else ""
        yield from islice(self.with_inputs(decision, request), 2)

    # --- facts about calls into the lab ---

    def action(self, origin: Origin, owner: Owner, text: str) -> Fact:
        """Describe a call into the lab, such as a `put`."""
        if not origin.stack:  # the lab's method is the thread's target, so only the thread's start has a line
            start = self.start_of(origin)
            if start:
                text += f"; the thread was started {describe_place(start.stack)}"
        return Fact.at(origin, owner, text)

    def save(self, saved: j.Saved, text: str) -> Iterator[Fact]:
        """Describe a save with the line that made it, if that was recorded."""
        origin = self.recording.origins.get(saved.number)
        if origin:
            yield self.action(origin, self.owner_of(saved), text)

    # --- facts about decisions ---

    def decided(self, decision: Branch, before: str = "", after: str = "") -> Fact:
        """Describe a decision, as in "{before}`x < y` was false{after}, with x = 2, y = 1"."""
        line = decision.line
        condition = self.code.condition(line)
        subject = f"`{condition}`" if condition else "the condition"
        outcome = "empty" if self.code.is_for(line) else str(decision.outcome).lower()
        text = f"{before}{subject} was {outcome}{after}"
        note = f"{outcome}{after}"

        operands, fields = self._values_behind(decision)
        values = ", ".join([*operands, *fields][:MAX_VALUES])
        if values:
            text += f", with {values}"
            # A note has little room, and two operands say enough.
            note += f": {', '.join(operands) if len(operands) > 1 else values}"
        for name, comparison in self.code.parts_of_condition(line).items():
            text += f"; {name} is at {comparison}"

        return Fact(
            decision.time,
            decision.owner,
            text,
            stack=(self.source.outside_lambda(line),),
            position=decision.changes - 0.5,  # between the last change before the decision, and the first one after it
            has_code=bool(condition),
            notes=(note, before.rstrip("; ")) if before else (note,),
            is_routine=not after and self.is_exit_not_taken(decision),  # with `after`, the caller has seen more in it
            visit=decision.visit,
        )

    def is_exit_not_taken(self, decision: Branch) -> bool:
        """Whether a thread has passed an early `return`, as most threads do. Screen: raft-lead."""
        return not decision.outcome and self.code.leaves(decision.line)

    def _values_behind(self, decision: Branch) -> tuple[list[str], list[str]]:
        """Describe the last operands that a condition has evaluated, and the other fields that it depends on."""
        code_of_operand = self.code.operands(decision.line)
        operands = {}
        for span, value in decision.operands:
            code = code_of_operand.get(span)
            if code is not None and not is_opaque(value) and not CONSTANT.fullmatch(code):
                operands[code] = f"{code} = {value_text(value, MAX_VALUE)}"

        names_in_operands = set(re.findall(r"\w+", " ".join(operands)))
        fields = [field for field in self.code.variables_read(decision.line) if field[-1] not in names_in_operands]
        return list(operands.values())[-MAX_VALUES:], self.describe_values(decision.owner, fields, decision.changes)

    def with_inputs(self, decision: Branch, before: str = "", after: str = "") -> Iterator[Fact]:
        """Yield a decision (see `decided`), and then the changes that it has read."""
        yield self.decided(decision, before, after)
        yield from self._inputs_of(decision)

    def _inputs_of(self, decision: Branch) -> Iterator[Fact]:
        """Yield the last changes of the fields that a condition reads, the newest first. Screen: raft-is_majority."""
        fields = self.code.variables_read(decision.line)
        changes = self.changes_before(decision.owner, fields, decision.changes)
        for change in sorted(changes, key=lambda change: -change.time):
            if not is_constant(change):
                yield self.fact(change)


def is_opaque(value: Value) -> bool:
    """Whether a value has no data to show: it is missing, or is a lock or the like, or a list of locks."""
    if isinstance(value, tuple):  # a recorded list
        return bool(value) and all(is_opaque(item) for item in value)
    if not isinstance(value, Opaque):
        return False
    return value is ABSENT or value.text.startswith("<")  # a member of an enum is Opaque, too, but has a name


def is_constant(change: Change) -> bool:
    """Whether a change only gives a field its first value, and so says nothing about this run.

    After a restart, a first value may come from the saved state, unless it is a lock or the server's number.
    """
    if not change.is_initial:
        return False
    return change.owner.incarnation == 1 or is_opaque(change.new) or change.field == "me"


def _up_to_first_container(server: Object, variable: Variable) -> Variable:
    """Cut a variable after its first attribute that is no object, such as a list: ("log", "Term") becomes ("log",)."""
    value: Value = server
    for length, name in enumerate(variable):
        if not isinstance(value, Object):
            return variable[:length]
        value = value.fields.get(name, ABSENT)
    return variable
