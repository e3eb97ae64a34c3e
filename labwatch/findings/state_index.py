"""An index of a recording: each owner's changes and decisions, and the RPCs in which they happened."""

from __future__ import annotations

import functools
import math
import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Generic

from labrpc import IDLE_NAME
from labrpc.harness.wording import counted
from labwatch import journal as j
from labwatch.findings.evidence import Evidence
from labwatch.findings.fact import Fact, describe_change, describe_place
from labwatch.findings.obstacles import Obstacle, Obstacles
from labwatch.messages import decoded, sent_fields
from labwatch.source.code import Code, Variable
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Decision, Origin, Owner, Recording, by_owner, fields_after
from labwatch.state.values import ABSENT, Object, Opaque, Value, value_text, values_at
from labwatch.trial_model import Call, CallType, TrialModel

MAX_TRANSITION_TIME = 0.005  # s between two changes of a Transition without a lock
MAX_VALUES = 4  # operands and fields that are shown with a decision
MAX_WRITERS = 3  # lines that are listed for a field which has never changed
SKIPS_ITSELF = re.compile(r"\w+ [!=]= _?me")  # the condition in each loop over the peers, which explains nothing


@dataclass(eq=False)
class Transition(Generic[CallType]):
    """The changes that one thread has made in one owner in a critical section, or without a lock and a pause."""

    owner: Owner
    handling: CallType | None  # the request, if the thread is in its handler
    answered: CallType | None  # the thread's last Call, if that has returned a reply
    changes: list[Change] = field(default_factory=list)

    def of(self, *variables: Variable) -> list[Change]:
        return [change for change in self.changes if concerns(change, *variables)]

    def is_in(self, function: str) -> bool:
        return any(line.function == function for line in self.changes[0].origin.stack)


def concerns(change: Change, *variables: Variable) -> bool:
    """Whether a change is in one of these variables, or replaces an object that contains one. () matches nothing."""
    for variable in variables:
        if variable and change.path[0] == variable[0]:
            own = change.variable
            if own[: len(variable)] == variable[: len(own)]:
                return True
    return False


class StateIndex(Generic[CallType]):
    """A recording and the journal of the same run. A position is an index into the recording's changes.

    If the evidence is that of a group, the index has only the changes, decisions and transitions of the group's
    servers.
    """

    def __init__(self, recording: Recording, trial: TrialModel[CallType, Any], evidence: Evidence) -> None:
        self.recording = recording
        self.trial = trial
        self.source = evidence.source
        self.events = {event.number: event for event in evidence.journal.events}
        self.failure = next((event for event in self.events.values() if isinstance(event, j.Failed)), None)
        self.end = self.failure.time if self.failure else trial.end  # s
        self.position = {change: n for n, change in enumerate(recording.changes)}
        self._group = evidence.group
        self.in_order = [change for change in recording.changes if self.has(change.owner)]
        self.changes = by_owner(self.in_order)
        self.decisions: dict[Owner, list[Decision]] = defaultdict(list)
        for decision in recording.decisions:
            if self.has(decision.owner):
                self.decisions[decision.owner].append(decision)

        self._rpc_events: dict[int, list[j.OfCall]] = defaultdict(list)  # by thread
        for number, origin in recording.origins.items():
            if isinstance(event := self.events.get(number), j.OfCall):
                self._rpc_events[origin.ident].append(event)

    def has(self, owner: Owner) -> bool:
        return self._group is None or (owner.server in self._group and not owner.is_client)

    @functools.cached_property
    def code(self) -> Code:
        return Code(self.source, self._changed)

    @functools.cached_property
    def _obstacles(self) -> Obstacles:
        return Obstacles(self.source, self.code, [*self.recording.decisions, *self.recording.loops])

    @functools.cached_property
    def _changed(self) -> dict[Variable, None]:
        return dict.fromkeys(change.variable for change in self.recording.changes)

    @functools.cached_property
    def transitions(self) -> list[Transition[CallType]]:
        """The transitions of all servers, in order, without those that make a server."""
        transitions: list[Transition[CallType]] = []
        last: dict[tuple[Owner, int], Transition[CallType]] = {}  # by thread
        for change in self.in_order:
            if change.owner.part != "server" or change.is_initial:
                continue
            transition, calls = last.get(key := (change.owner, change.origin.ident)), self.calls_at(change.origin)
            if (
                transition is None
                or (transition.handling, transition.answered) != calls
                or not self._continues(transition, change)
            ):
                transitions.append(transition := Transition(change.owner, *calls))
                last[key] = transition
            transition.changes.append(change)
        return transitions

    @functools.cached_property
    def transition_of(self) -> dict[Change, Transition[CallType]]:
        return {change: transition for transition in self.transitions for change in transition.changes}

    def _continues(self, transition: Transition[CallType], change: Change) -> bool:
        before, section = transition.changes[-1], self.recording.sections.get(change)
        if section != self.recording.sections.get(before):
            return False
        return section is not None or change.time - before.time < MAX_TRANSITION_TIME

    def calls_at(self, origin: Origin) -> tuple[CallType | None, CallType | None]:
        """Return a Transition's `handling` and `answered`."""
        events = self._rpc_events[origin.ident]
        before = bisect_right(events, origin.event, key=lambda event: event.number)
        event = events[before - 1] if before else None
        call = self.trial.calls.get(event.call) if event else None
        return call if isinstance(event, j.Began) else None, call if isinstance(event, j.Delivered) else None

    # --- changes and values ---

    def between(self, owner: Owner, variables: Sequence[Variable], since: float, until: float) -> list[Change]:
        """An owner's changes in some variables, between two times."""
        return [c for c in self.changes[owner] if since <= c.time <= until and concerns(c, *variables)]

    def last_changes(self, owner: Owner, variables: Iterable[Variable], until: float = math.inf) -> list[Change]:
        """The last change of each variable up to a time, or its first value."""
        return self.changes_before(owner, variables, self.position_at(min(until, self.end)))

    def changes_before(self, owner: Owner, variables: Iterable[Variable], position: int) -> list[Change]:
        """The last change of each variable before a position."""
        earlier = self._until(owner, position)[::-1]
        changes = []
        for variable in filter(None, variables):
            change = next((change for change in earlier if concerns(change, variable)), None)
            if change and change not in changes:
                changes.append(change)
        return changes

    def position_at(self, time: float) -> int:
        return bisect_right(self.recording.changes, time, key=lambda change: change.time)

    def fields(self, owner: Owner, position: int) -> dict[str, Value]:
        return fields_after(self._until(owner, position))

    def value(self, owner: Owner, variable: Variable, position: int) -> Value:
        """Return the value that `variable` had just before change number `position`.

        If its path leads through a list or dict, return that whole container.
        """
        value: Value = Object("", fields_after(c for c in self._until(owner, position) if c.path[:1] == variable[:1]))
        for name in variable:
            if isinstance(value, Object):
                value = value.fields.get(name, ABSENT)
        return value if variable else ABSENT

    def describe_values(self, owner: Owner, variables: Sequence[Variable], position: int) -> list[str]:
        """Describe the variables that hold data, each as `name = value`. Those that have changed come first."""
        server = Object("", self.fields(owner, position))
        changed = [change for change in self.changes_before(owner, variables, position) if not is_constant(change)]
        found = {}
        for variable in sorted(variables, key=lambda each: not any(concerns(change, each) for change in changed)):
            name = variable if variable in self._changed else variable[: _attributes_in_a_row(server, variable)]
            if not is_opaque(value := values_at(server, name)):
                found[name] = f"{'.'.join(name)} = {value_text(value, 40)}"
        return list(found.values())

    def _until(self, owner: Owner, position: int) -> list[Change]:
        changes = self.changes[owner]
        return changes[: bisect_right(changes, position - 1, key=self.position.__getitem__)]

    def owner_of(self, event: j.OfServer) -> Owner:
        return Owner("server", event.server, event.incarnation)

    # --- facts ---

    def fact(self, change: Change) -> Fact:
        text, stack = describe_change(change), change.origin.stack
        is_earlier = change.is_initial and not stack and self.recording.since > 0
        return Fact(
            change.time,
            change.owner,
            text,
            stack,
            self.position[change],
            is_earlier=is_earlier,
            is_routine=is_constant(change),
        )

    def facts(self, changes: Iterable[Change]) -> Iterator[Fact]:
        return map(self.fact, changes)

    def last_fact(self, change: Change, until: float) -> Fact:
        """Describe the last change of a field up to a time.

        A field that still has its first value leaves no change to show, so the fact lists the lines that could change
        it. Either none of them has run with a new value, or the line that should change the field is missing.
        """
        fact, made = self.fact(change), change.origin.line
        variable, until = change.variable, min(until, self.end, self.recording.until or math.inf)
        if not is_constant(change) or made is None or is_opaque(change.new):
            return fact
        if self.last_changes(change.owner, [variable], until) != [change]:  # another part of an object has changed
            return fact
        lines = self.code.writers(variable, of_self=True)
        later = dict.fromkeys(
            f"{w.function} ({w})" for w in lines if w.file == made.file and w.function != made.function
        )
        if not 0 < len(later) <= MAX_WRITERS:
            return fact
        text = f"{fact.text}, and still at {until:.3f} s; the field is written in {', '.join(later)}"
        return Fact(fact.time, fact.owner, text, (), fact.position)

    def action(self, origin: Origin, owner: Owner, text: str) -> Fact:
        """Describe a call into the lab. A thread whose target is the lab's method gets the line that started it."""
        if not origin.stack and (start := self.start_of(origin)):
            text += f"; the thread was started {describe_place(start.stack)}"
        return Fact.at(origin, owner, text)

    def answer(self, event: j.OfServer, function: str) -> Iterator[Fact]:
        """How a function has answered the harness just before an event: the `return`, and the condition before it."""
        owner, position = self.owner_of(event), self.position_at(event.time)
        recent = (
            d for d in self.decisions[owner] if event.time - MAX_TRANSITION_TIME <= d.time and d.event < event.number
        )
        last = {decision.line.location: decision for decision in recent}
        for line in self.code.returns(function):
            guards = [(last[at.location], needed) for at, needed in self.code.guards(line) if at.location in last]
            if all(decision.outcome == needed for decision, needed in guards):
                values = ", ".join(self.describe_values(owner, self.code.variables_read(line), position)[:MAX_VALUES])
                yield Fact(event.time, owner, f"returned, with {values}" if values else "returned", (line,))
                if guards:
                    yield self.decided(guards[-1][0])
                return

    def save(self, saved: j.Saved, text: str) -> Iterator[Fact]:
        """Describe a save with the line that made it, if that was recorded."""
        if origin := self.recording.origins.get(saved.number):
            yield self.action(origin, self.owner_of(saved), text)

    def start_of(self, origin: Origin) -> Origin | None:
        """Where the solution started the thread of an origin; None if the lab did."""
        if origin.thread == IDLE_NAME:  # one of the solution's Calls has started it, and it runs many handlers
            return None
        start = self.recording.starts.get(origin.ident)
        return start if start and start.stack else None

    def decided(self, decision: Decision, before: str = "", after: str = "") -> Fact:
        """Describe a decision with the values that its condition has read."""
        operands, fields = self._values_behind(decision)
        values = ", ".join([*operands, *fields][:MAX_VALUES])
        condition = self.code.condition(decision.line)
        outcome = "empty" if self.code.is_for(decision.line) else str(decision.outcome).lower()
        subject = f"`{condition}`" if condition else "the condition"
        text = f"{before}{subject} was {outcome}{after}"
        note = f"{outcome}{after}"
        if values:
            text += f", with {values}"
            note += f": {', '.join(operands) if len(operands) > 1 else values}"  # the code beside it has little room
        text += "".join(f"; {name} is at {line}" for name, line in self.code.parts_of_condition(decision.line).items())
        stack = (self.source.outside_lambda(decision.line),)
        position = decision.changes - 0.5  # between the last change before the decision, and the first one after it
        is_passed_exit = not decision.outcome and self.code.leaves(decision.line)
        is_routine = not after and (is_passed_exit or bool(SKIPS_ITSELF.fullmatch(condition)))
        notes = (note, before.rstrip("; ")) if before else (note,)
        return Fact(
            decision.time,
            decision.owner,
            text,
            stack,
            position,
            has_code=bool(condition),
            notes=notes,
            is_routine=is_routine,
        )

    def _values_behind(self, decision: Decision) -> tuple[list[str], list[str]]:
        """The last operands of a condition, without constants, and the other fields that it depends on."""
        texts = self.code.operands(decision.line)
        operands = {texts[span]: value for span, value in decision.operands if span in texts and not is_opaque(value)}
        operands = {text: value for text, value in operands.items() if not re.fullmatch(r"[A-Z]\w+(\.\w+)?", text)}
        shown = {word for text in operands for word in re.findall(r"\w+", text)}
        others = [variable for variable in self.code.variables_read(decision.line) if variable[-1] not in shown]
        values = [f"{text} = {value_text(value, 40)}" for text, value in operands.items()][-MAX_VALUES:]
        return values, self.describe_values(decision.owner, others, decision.changes)

    def with_inputs(self, decision: Decision, before: str = "", after: str = "") -> Iterator[Fact]:
        """A decision, and then the last changes of the fields that its condition reads, the newest first."""
        yield self.decided(decision, before, after)
        changes = self.changes_before(decision.owner, self.code.variables_read(decision.line), decision.changes)
        yield from self.facts(sorted((c for c in changes if not is_constant(c)), key=lambda change: -change.time))

    # --- decisions ---

    def decision_behind(self, change: Change) -> Decision | None:
        return self.decision_before(change.owner, change.origin, self.position[change])

    def decision_before(self, owner: Owner, origin: Origin, position: int) -> Decision | None:
        """The last decision that let a thread get to its line, or to one of the callers."""
        passed = self.guards_passed(owner, origin, position)
        return next((d for d in passed if not SKIPS_ITSELF.fullmatch(self.code.condition(d.line))), None)

    def guards_passed(self, owner: Owner, origin: Origin, position: int) -> list[Decision]:
        """The decisions that have just let a thread get to its line, or to one of the callers; the last one first."""
        guards = {(at.location, needed) for line in origin.stack for at, needed in self.code.guards(line)}
        decisions = self.decisions[owner]
        first = bisect_right(decisions, origin.time - MAX_TRANSITION_TIME, key=lambda decision: decision.time)
        last = bisect_right(decisions, position, key=lambda decision: decision.changes)
        own = (d for d in reversed(decisions[first:last]) if d.ident == origin.ident and d.time <= origin.time)
        return [decision for decision in own if (decision.line.location, decision.outcome) in guards]

    def decision_in_helper(self, owner: Owner, line: Line, time: float) -> Decision | None:
        """The last decision in the functions that a line has called at a time, if its condition reads fields."""
        helpers, decisions = self.code.helpers(line), self.decisions[owner]
        first, last = (
            bisect_right(decisions, t, key=lambda decision: decision.time) for t in (time - MAX_TRANSITION_TIME, time)
        )
        found = next((d for d in reversed(decisions[first:last]) if d.line.function in helpers), None)
        return found if found and self.code.variables_read(found.line) else None

    def decision_to_refuse(self, call: Call, *, has_refused: bool) -> Decision | None:
        """The decision that kept a handler from the lines that accept a request, or else its last one."""
        decisions = self.decisions_in_handler(call)
        accepting = self.accepting_lines(call) if has_refused else []
        obstacle = self._obstacles.find(accepting, {d.line.location: d for d in decisions}.values(), max_callers=0)
        blocking = obstacle.decisions if obstacle else []
        leaving = [d for d in decisions if d.outcome and self.code.leaves(d.line)]
        deciding = {line.function for line in accepting} or {call.sent.method_name}
        own = [decision for decision in decisions if decision.line.function in deciding]
        return next(reversed(leaving or blocking or own or decisions), None)

    def accepting_lines(self, call: Call) -> list[Line]:
        """The lines that set the first flag in the reply to a request, which usually says whether it was accepted."""
        flag = next((f.name for f in sent_fields(call.sent.request.reply_type) if f.default is False), None)
        return self.code.writers((flag,)) if flag else []

    def with_reason(self, change: Change, until: float = math.inf) -> Iterator[Fact]:
        """A field's last change up to a time, the decision behind it, and the newest change that went into that."""
        yield self.last_fact(change, until)
        if decision := self.decision_behind(change):
            handled = self.transition_of[change].handling if change in self.transition_of else None
            yield from islice(self.with_inputs(decision, f"got {quote_request(handled)}; " if handled else ""), 2)

    def changes_in_handler(self, call: Call) -> list[Change]:
        """The changes of a request's handler, also those that the handler has left to another thread."""
        own = [
            change for transition in self.transitions if transition.handling is call for change in transition.changes
        ]
        if own or call.began is None or not (delegates := self._delegates(call)):
            return own
        during = (c for c in self.changes[self.owner_of(call.began)] if _is_during(call, c.origin.event))
        return [change for change in during if change.origin.stack and change.origin.stack[0].function in delegates]

    def decisions_in_handler(self, call: Call) -> list[Decision]:
        """The decisions of a request's handler, or those of the thread to which the handler has left its work."""
        origin = self.recording.origins.get(call.began.number) if call.began else None
        if call.began is None or origin is None:
            return []
        during = [d for d in self.decisions[self.owner_of(call.began)] if _is_during(call, d.event)]
        delegates = self._delegates(call)
        delegated = [d for d in during if d.ident != origin.ident and d.line.function in delegates]
        return delegated or [decision for decision in during if decision.ident == origin.ident]

    def _delegates(self, call: Call) -> set[str]:
        """The functions that do a handler's work in another thread; none if they may have served another request."""
        handler = call.sent.to, call.sent.method_name
        rivals = (c for c in self.trial.calls.values() if c is not call and (c.sent.to, c.sent.method_name) == handler)
        delegates = self.code.delegates(call.sent.method_name)
        return set() if delegates and any(_overlap(call, rival) for rival in rivals) else delegates

    def stalled(self, owner: Owner, lines: Iterable[Line], since: float, until: float = math.inf) -> Iterator[Fact]:
        """The condition that has kept an owner from some lines between two times, and the changes behind it."""
        if obstacle := self._obstacle_between(owner, lines, since, until):
            yield from self._explain_obstacle(obstacle, since, until)

    def _branches(self, owner: Owner, until: float) -> list[Decision]:
        """An owner's decisions and `for` loops up to a time, in the order of time."""
        loops = [loop for loop in self.recording.loops if loop.owner == owner]
        branches = sorted([*self.decisions[owner], *loops], key=lambda branch: branch.time)
        return [branch for branch in branches if branch.time <= min(until, self.end)]

    def _skipped_assignment(self, owner: Owner, line: Line, since: float, until: float) -> Iterator[Fact]:
        """The branch that has kept a function from assigning a local variable which one of its lines reads."""
        recent = [branch for branch in self._branches(owner, until) if branch.time >= since]
        if obstacle := self._obstacles.find(self.code.local_writers(line), recent, since, max_callers=0):
            yield next(self._describe_obstacle(obstacle))

    def _obstacle_between(self, owner: Owner, lines: Iterable[Line], since: float, until: float) -> Obstacle | None:
        tested = self._branches(owner, until)
        maker = self.changes[owner][0].origin.ident if self.changes[owner] else None  # restores the state only once
        return self._obstacles.find(lines, (d for d in tested if d.time >= since or d.ident != maker), since)

    def _explain_obstacle(self, obstacle: Obstacle, since: float, until: float) -> Iterator[Fact]:
        """An obstacle, the permanent one that keeps a field in its condition as it is, and the fields' last changes."""
        owner, line = obstacle.decisions[-1].owner, obstacle.decisions[-1].line
        facts = self._describe_obstacle(obstacle)
        yield next(facts)
        yield from self._skipped_assignment(owner, line, since, until)
        for variable in self.code.variables_read(line):
            if not self.between(owner, [variable], since, until):
                earlier = self._obstacle_between(owner, self.code.writers(variable), since, until)
                if earlier and earlier.is_permanent and not earlier.callers and earlier.decisions[-1].line != line:
                    yield next(self._describe_obstacle(earlier))
                    break
        yield from facts

    def _describe_obstacle(self, obstacle: Obstacle) -> Iterator[Fact]:
        first, last = obstacle.decisions[0], obstacle.decisions[-1]
        return self.with_inputs(last, after=" repeatedly" if first.time < last.time - 0.001 else "")

    def stopped(self, owner: Owner, lines: Sequence[Line]) -> Iterator[Fact]:
        """The condition whose last outcome keeps an owner from some lines, however long ago a thread has tested it."""
        last = {decision.line.location: decision for decision in self._branches(owner, self.end)}
        before = [*lines, *(at for line in lines for at, _ in self.code.guards(line))]
        helpers = {helper for line in before for helper in self.code.helpers(line)}
        by_time = sorted(last.values(), key=lambda decision: decision.time)
        in_helpers = [d for d in by_time if self.source.outside_lambda(d.line).function in helpers]
        obstacle = self._obstacles.find(lines, by_time)
        decision = obstacle.decisions[0] if obstacle else None
        if decision is None and in_helpers and self.code.is_wait(in_helpers[-1].line) and not in_helpers[-1].outcome:
            decision = in_helpers[-1]
        if decision:
            yield from self.with_inputs(decision, after=" when it was last tested")

    def unchanged(
        self, owner: Owner, variable: Variable, since: float, until: float = math.inf, without: Container[str] = ()
    ) -> Iterator[Fact]:
        """Why a variable has not changed between two times: a line assigned the old value, or no such line ran.

        `without` are functions that change the variable for another purpose than the missing one.
        """
        writers = [line for line in self.code.writers(variable) if line.function not in without] if variable else []
        writes = (self.recording.idle_writes.get((owner, line.file, line.number)) for line in writers)
        time, line = max(filter(None, writes), default=(-1.0, None))
        obstacle = self._obstacle_between(owner, writers, since, until)
        if line is not None and since <= time <= until:
            values = self.describe_values(owner, [variable], self.position_at(time))
            yield Fact(time, owner, f"kept {values[0] if values else '.'.join(variable)} as it was", (line,))
            yield from self._skipped_assignment(owner, line, since, until)
            if decision := self.decision_in_helper(owner, line, time):
                yield self.decided(decision)
            if obstacle and obstacle.is_permanent:
                yield next(self._describe_obstacle(obstacle))
        elif obstacle:
            yield from self._explain_obstacle(obstacle, since, until)


def quote_request(call: Call) -> str:
    """Quote the numbers and sizes in a request, as in "Copy(Version=3, Keys: 2 items) of server 1"."""
    return f"{quote_sent(call.sent)} of server {call.sent.server}"


def quote_sent(sent: j.Sent) -> str:
    shown = []
    for name, value in request_fields(sent).items():
        if type(value) is int:
            shown.append(f"{name}={value}")
        elif type(value) is list and value:
            shown.append(f"{name}: {counted(len(value), 'item')}")
        elif type(value) is bytes:
            shown.append(f"{name}: {counted(len(value), 'byte')}")
    return f"{sent.method_name}({', '.join(shown)})"


def request_fields(sent: j.Sent) -> dict[str, Any]:
    """Return the fields of a request, in the order of its class."""
    request = sent.request
    args = decoded(request.args, request.args_type)
    return {f.name: args.get(f.name) for f in sent_fields(request.args_type)} if isinstance(args, dict) else {}


def is_opaque(value: Value) -> bool:
    """Whether a value is a lock or the like, or a list of them. A member of an enum is not."""
    if isinstance(value, tuple):
        return bool(value) and all(map(is_opaque, value))
    return isinstance(value, Opaque) and (value is ABSENT or value.text.startswith("<"))


def is_constant(change: Change) -> bool:
    """Whether a change only gives a field its first value, and not one from before a crash."""
    return change.is_initial and (change.owner.incarnation == 1 or is_opaque(change.new) or change.field == "me")


def _attributes_in_a_row(value: Value, variable: Variable) -> int:
    """Count the attributes of a variable up to the first list, dict or other value that is no object."""
    if not variable or not isinstance(value, Object):
        return 0
    return 1 + _attributes_in_a_row(value.fields.get(variable[0], ABSENT), variable[1:])


def _is_during(call: Call, event: int) -> bool:
    """Whether the handler of a request ran right after the event with a number."""
    return call.began is not None and call.began.number <= event < (call.ended.number if call.ended else math.inf)


def _overlap(one: Call, other: Call) -> bool:
    """Whether the handlers of two requests ran at the same time, in the same instance of a server."""
    if one.began is None or other.began is None or one.began.incarnation != other.began.incarnation:
        return False
    return _is_during(one, other.began.number) or _is_during(other, one.began.number)
