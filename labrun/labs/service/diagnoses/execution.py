"""Find the conditions that a service has checked, and the fields that it has changed, while it applied a log entry."""

import math
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from labrun.labs.raft.apply_channel import receipts_in
from labrun.labs.service.diagnoses.handling import Handler
from labrun.labs.service.service_model import AnyOperation, ServiceIndex, fields_of
from labwatch.findings.examined_model import Footprint
from labwatch.findings.fact import Fact
from labwatch.findings.obstacles import why_unchanged
from labwatch.findings.state_index import StateIndex, concerns, is_constant, is_opaque
from labwatch.source.lines import Line
from labwatch.state.recording import Branch, Change
from labwatch.state.values import Key

MAX_ATTEMPTS = 3  # the first and the last Calls and entries of an operation that stand for all its retries


class Execution:
    """The changes and decisions of a service's thread, from its receipt of a message on applyCh to the next one."""

    def __init__(self, service: ServiceIndex, state: StateIndex[Any], index: int) -> None:
        self.index = index
        self.changes: list[Change] = []
        self.decisions: list[Branch] = []
        self._service = service
        self._state = state

    @classmethod
    def at(
        cls, service: ServiceIndex, server: int, index: int, *, until: float = math.inf, of_snapshot: bool = False
    ) -> Execution | None:
        """Return a server's last execution of an index before a time (s), or None if none was recorded."""
        state = service.trial.state
        if state is None:
            return None
        receipts = [each for each in receipts_in(state.recording) if each.owner.server == server]
        end = math.inf
        for receipt in reversed(receipts):
            origin = receipt.origin
            if (receipt.index, receipt.is_snapshot) == (index, of_snapshot) and origin.time <= min(until, state.end):
                execution = cls(service, state, index)
                owner = receipt.owner._replace(part=service.part)
                for change in state.changes[owner]:
                    if change.origin.ident == origin.ident and origin.time <= change.time < end:
                        execution.changes.append(change)
                for decision in state.decisions[owner]:
                    if decision.ident == origin.ident and origin.time <= decision.time < end:
                        execution.decisions.append(decision)
                return execution
            end = origin.time
        return None

    @property
    def stores(self) -> list[Change]:
        return [change for change in self.changes if self._service.is_store(change)]

    def why(self, operation: AnyOperation) -> list[Fact]:
        """Describe the decision whether to execute an operation's entry, and the change behind it.

        Screen: service-init-2.
        """
        facts = []
        if decision := self._decisive_guard():
            facts.append(self._state.decided(decision, f"received entry {self.index}; "))
            if last_input := self._last_input(decision, operation):
                facts.append(self._state.fact(last_input))
        if not self.stores:  # show how far the service got, such as its note of the request's number
            facts += self._state.facts(change for change in self.changes if len(change.path) > 1)
        return facts

    def decision_about_data(self) -> list[Fact]:
        """Describe the innermost condition behind the first change in a table, and that change.

        A table of waiting handlers does not count. If the entry has changed no other table, say why.
        """
        state = self._state
        for change in self.changes:
            decision = state.decision_behind(change)
            is_opaque_change = is_opaque(change.old) and is_opaque(change.new)
            is_of_handler = Key(self.index) in change.path[:2] or is_opaque_change
            if decision and isinstance(change.path[-1], Key) and not is_of_handler:
                return [state.decided(decision, f"received entry {self.index}; "), state.fact(change)]
        return self.why_without_effect()

    def why_without_effect(self) -> list[Fact]:
        """Describe the condition on a field that has turned the entry away, and the last change that it has read.

        In `kind == "A" and n == self.n`, an entry of another kind gets no further than the first operand.
        """
        state = self._state
        about_fields = [each for each in self.decisions if state.code.variables_read(each.line)]
        if not about_fields:
            return []
        loop = self.decisions[0].line.function
        inner = [each for each in about_fields if each.line.function != loop] or about_fields
        for decision in inner:
            if state.code.leaves(decision.line):
                has_turned_away = decision.outcome
            else:
                has_turned_away = not decision.outcome and len(decision.operands) > 1
            if has_turned_away:
                return list(islice(state.with_inputs(decision, f"received entry {self.index}; "), 2))
        return [state.decided(inner[0], f"received entry {self.index}; ")]

    def why_not_remembered(self) -> Iterator[Fact]:
        """If the service has executed the entry, say why the fields that let it pass have remained as they were.

        Screen: service-forgets-writes.
        """
        if not self.stores or not self.decisions:
            return
        state, store = self._state, self.stores[0]
        since, until = self.decisions[0].time, self.decisions[-1].time
        for guard in state.guards_passed(store.owner, store.origin, state.position[store]):
            for variable in state.code.variables_read(guard.line):
                if not any(concerns(change, variable) for change in self.changes):
                    yield from why_unchanged(state, store.owner, variable, since, until)

    def _decisive_guard(self) -> Branch | None:
        """Choose the decision that best explains why the service has stored something for the entry, or nothing."""
        state = self._state
        needed_outcomes = self._guards_of_stores()
        guards = [decision for decision in self.decisions if decision.line.location in needed_outcomes]
        if self.stores:
            # Conditions on stored data matter most. Take the last one before the first store.
            for guard in reversed(guards):
                values = state.describe_values(guard.owner, state.code.variables_read(guard.line), guard.changes)
                if values and guard.changes <= state.position[self.stores[0]]:
                    return guard
            return None
        for guard in guards:
            if guard.outcome not in needed_outcomes[guard.line.location]:  # it has kept the service from storing
                return guard
        if guards:
            return guards[-1]
        early_returns = [each for each in self.decisions if each.outcome and state.code.leaves(each.line)]
        return early_returns[-1] if early_returns else None  # no line has ever stored a write

    def _guards_of_stores(self) -> dict[tuple[str, int], set[bool]]:
        """Return the conditions for executing a write, by their locations, each with the outcomes that lead to a write.

        A line executes writes if it has stored one, or has called the function that did.
        """
        code = self._state.code
        storing_lines: set[Line] = set()
        for change in stores_of(self._service):
            storing_lines.update(change.origin.stack[:2])
        needed_outcomes: dict[tuple[str, int], set[bool]] = {}
        for line in storing_lines:
            for guard_line, outcome in code.guards(line):
                if not code.is_loop(guard_line):
                    needed_outcomes.setdefault(guard_line.location, set()).add(outcome)
        return needed_outcomes

    def _last_input(self, decision: Branch, operation: AnyOperation) -> Change | None:
        """Return the last change of a value that a decision has read.

        In a table, only the numbers of the operation's request count as keys. One of them stands for its clerk.
        """
        state = self._state
        calls = self._service.calls(operation)
        of_request = list(fields_of(calls[-1].args).values()) if calls else []
        variables = state.code.variables_read(decision.line)
        for change in reversed(state.between(decision.owner, variables, 0.0, decision.time)):
            if state.position[change] >= decision.changes or is_constant(change):
                continue
            keys = [step for step in change.path if not isinstance(step, str)]
            if isinstance(change.new, dict) or not keys or keys[-1].value in of_request:
                return change
        return None


def footprint_of(services: Sequence[ServiceIndex], operations: Sequence[AnyOperation]) -> Footprint:
    """Return the functions that some operations have passed through, and the fields that these have read for them."""
    named: list[Line] = []  # by their jobs, which needs no recording
    recorded: list[Line] = []
    for service in services:
        for operation in operations:
            named += [*service.clerk(operation), *service.handler(operation), *service.places.applying()]
            recorded += _recorded_lines(service, operation)

    state = services[0].trial.state
    fields = [field for line in dict.fromkeys(recorded) for field in state.code.variables_read(line)] if state else []
    functions = frozenset((line.file, line.function) for line in (*named, *recorded))
    return Footprint(functions, list(dict.fromkeys(fields)))


def _recorded_lines(service: ServiceIndex, operation: AnyOperation) -> Iterator[Line]:
    """Yield the conditions that a group has tested for an operation, and the lines that have stored its effect."""
    calls = [call for call in service.calls(operation) if call.server in service.trial.numbers]
    for call in (*calls[:MAX_ATTEMPTS], *calls[-MAX_ATTEMPTS:]):
        for decision in Handler.of(service, call).decisions():
            yield decision.line
    entries = service.applied_entries(operation)
    for entry in (*entries[:MAX_ATTEMPTS], *entries[-MAX_ATTEMPTS:]):
        if execution := Execution.at(service, entry.took.server, entry.index):
            yield from (decision.line for decision in execution.decisions)
            yield from (change.origin.line for change in execution.stores if change.origin.line)


def shows_stores(service: ServiceIndex) -> bool:
    """Whether the recording would show a write's effect. If reads have results without any store, it does not."""
    if stores_of(service):
        return True
    reads = (each for each in service.operations if service.is_read(each) and each.returned < math.inf)
    return service.trial.state is not None and all(map(service.has_empty_result, reads))


def stores_of(service: ServiceIndex) -> list[Change]:
    """Return the recorded changes with which the servers of any group have executed a write."""
    state = service.trial.state
    if state is None:
        return []
    of_service = (change for change in state.recording.changes if change.owner.part == service.part)
    return [change for change in of_service if not change.is_initial and service.is_store(change)]
