"""Find the recorded lines behind one RPC to a service: those that sent the request, and those of its handler."""

import ast
import math
from collections.abc import Iterable
from dataclasses import replace

from labrun.labs.service.service_model import CLOCK_SKEW, ServiceIndex
from labwatch.findings.fact import Fact
from labwatch.source import Line
from labwatch.state.recording import Branch, Origin, Owner
from labwatch.trial_model import Call
lazy from labrun.labs.service.harness.clerk_calls import ClerkCall

JUST_AFTER_START = 0.0002  # s in which a handler looks at the result of Start


class Handler:
    """The run of a handler for one request, at a server of `service`. Without a recording, it has no facts."""

    def __init__(self, service: ServiceIndex, call: Call | None) -> None:
        self._service = service
        self._state = service.trial.state
        self._began = call.began if call else None
        self._last_event = call.ended.number if call and call.ended else math.inf
        self._thread = None
        if self._state and self._began and self._began.number in self._state.recording.origins:
            self._thread = self._state.recording.origins[self._began.number].ident

    @classmethod
    def of(cls, service: ServiceIndex, call: ClerkCall) -> Handler:
        return cls(service, service.in_journal(call))

    @property
    def _owner(self) -> Owner:
        assert self._began is not None
        return Owner(self._service.part, self._began.server, self._began.incarnation)

    def _is_own(self, thread: int, event: int) -> bool:
        """Whether the handler ran in a thread after an event. The same thread runs other handlers at other times."""
        return self._began is not None and thread == self._thread and self._began.number <= event < self._last_event

    def decisions(self) -> list[Branch]:
        """Return the handler's decisions, without those of its clean-up."""
        if self._state is None or self._thread is None:
            return []
        own = [each for each in self._state.decisions[self._owner] if self._is_own(each.ident, each.event)]
        clean_up = {line for line in {each.line for each in own} if self._is_clean_up(line)}
        return [each for each in own if each.line not in clean_up]

    def last_decisions(self) -> list[Fact]:
        """Describe the last two decisions of one function before the handler returned, and a change that they read.

        The function that has called Start says more than one that only passes on its result.
        Screen: shardctrler-submit.
        """
        state = self._state
        decisions = self.decisions()
        if state is None or not decisions:
            return []
        if start := self.start():
            of_waiting = [each for each in decisions if each.line.function == start.stack[0].function]
            decisions = [each for each in of_waiting if each.time >= start.time] or decisions
        *earlier, last = decisions
        decided, *inputs = state.with_inputs(last)
        # An early `return` that was taken has decided alone.
        is_final = last.outcome and state.code.leaves(last.line)
        if earlier and earlier[-1].line.function == last.line.function and not is_final:
            return [state.decided(earlier[-1]), decided]
        return [decided, *inputs[:1]]

    def _is_clean_up(self, line: Line) -> bool:
        """Whether a line has no say in the reply: it lies in a `finally`, or only guards the removal of an item."""
        source = self._service.trial.evidence.source
        statement = source.statement(line)
        if isinstance(statement, ast.If) and all(map(_removes_item, [*statement.body, *statement.orelse])):
            return True
        around = list(source.around(statement)) if statement else []
        return any(isinstance(node, ast.Try) and not set(node.finalbody).isdisjoint(around) for node in around)

    def deciding_lines(self) -> list[Line | None]:
        """Return the lines of the last decisions, of the `return` and of Start.

        The `return` comes first if the handler has waited, and has decided nothing afterwards.
        """
        start = self.start()
        decisions = [fact for fact in self.last_decisions() if fact.has_code]
        if start is None:
            return [*lines_of(decisions)]
        has_decided = any(fact.time > start.time + JUST_AFTER_START for fact in decisions)
        ending = [*lines_of(decisions), self._returning_line()]
        return [*(ending if has_decided else ending[::-1]), start.stack[0]]

    def _returning_line(self) -> Line | None:
        """Return the `return` by which the function that has called Start has probably ended.

        The recording has no returns. So this is the first one after Start that has run, and fits the decisions.
        """
        state, start = self._state, self.start()
        if state is None or start is None:
            return None
        outcomes = {decision.line.location: decision.outcome for decision in self.decisions()}
        starting = start.stack[0]
        for line in state.code.returns(starting.function):
            guards = state.code.guards(line)
            fits = all(outcomes.get(guard.location, needed) == needed for guard, needed in guards)
            if line.file == starting.file and line.number > starting.number and fits:
                return line
        return None

    def start(self) -> Origin | None:
        """Return where the handler has called Start, if it has."""
        if self._state is None or self._thread is None:
            return None
        for took in self._service.trial.accepted:
            origin = self._state.recording.origins.get(took.number)
            if origin and origin.stack and self._is_own(origin.ident, took.number):
                return origin
        return None

    def start_line(self, text: str) -> list[Fact]:
        """Describe the line at which the handler has called Start."""
        start = self.start()
        return [Fact.at(start, self._owner, text)] if start else []

    def reply_line(self, text: str) -> list[Fact]:
        """Describe the last line that has filled in the reply."""
        if self._state is None or self._began is None:
            return []
        origin = self._state.recording.last_reply_write(self._began.number)
        return [Fact.at(origin, self._owner, text)] if origin else []

    def last_built(self, text: str) -> list[Fact]:
        """Describe the last line at which the handler has made an object, such as the contents of its reply."""
        if self._state is None or self._thread is None:
            return []
        for built in reversed(self._state.recording.built):
            if self._is_own(built.origin.ident, built.origin.event):
                return [Fact.at(built.origin, built.owner, text)]
        return []

    def waiting_lines(self, method: str, server: int) -> list[Line]:
        """Return the stack at which the handler waited when the test failed, innermost first.

        Without a recording, its thread is unknown. Then all handlers of its method and server must wait at one line.
        """
        trial = self._service.trial
        stacks = set()
        for thread in trial.evidence.threads:
            if self._thread is not None:
                is_handler = thread.ident == self._thread and self._last_event == math.inf
            else:
                has_name = bool(thread.stack) and thread.stack[-1].function.rpartition(".")[2] == method
                is_clerk = thread.call.endswith("Call")  # a clerk has a Get, too
                is_handler = has_name and thread.server in (server, None) and not is_clerk
            if is_handler and thread.stack:
                line = trial.evidence.source.line
                stacks.add(tuple(line(at.file, at.line, at.function.rpartition(".")[2]) for at in thread.stack))
        return list(stacks.pop()) if len(stacks) == 1 else []


def _removes_item(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Call):
        return getattr(statement.value.func, "attr", "") in ("pop", "remove", "discard")
    return isinstance(statement, ast.Delete)


def last_decision_of_clerk(service: ServiceIndex, call: ClerkCall, until: float = math.inf) -> list[Fact]:
    """Describe the clerk's last decision in the operation of a Call, up to a time (s). Screen: service-do-3."""
    state, operation = service.trial.state, call.operation
    if state is None:
        return []
    for decision in reversed(state.recording.decisions):
        is_of_clerk = decision.owner.is_client and decision.owner.server == call.clerk
        if is_of_clerk and operation.called <= decision.time <= min(operation.returned + CLOCK_SKEW, state.end, until):
            fact = state.decided(decision)
            return [replace(fact, owner=f"client {operation.client}")]
    return []


def way_to_call(service: ServiceIndex, call: Call | None) -> list[Line]:
    """Return the lines that have led to a Call, innermost first. They go on where its thread was started."""
    state = service.trial.state
    origin = state.recording.origins.get(call.sent.number) if state and call else None
    if state is None or origin is None:
        return []
    start = state.start_of(origin)
    return [*origin.stack, *(start.stack if start else ())]


def lines_of(facts: Iterable[Fact]) -> list[Line]:
    return [fact.stack[0] for fact in facts if fact.stack]
