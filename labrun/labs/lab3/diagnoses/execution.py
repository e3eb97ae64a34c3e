"""Find the conditions that a service has checked, and the fields that it has changed, while it applied a log entry."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from labrun.labs.lab2.apply_messages import receipts_in
from labrun.labs.lab3.service_model import AnyOperation, ServiceIndex, fields_of
from labwatch.findings.fact import Fact
from labwatch.findings.obstacles import why_unchanged
from labwatch.findings.state_index import StateIndex, concerns, is_constant
from labwatch.source.lines import Line
from labwatch.state.recording import Change, Decision
from labwatch.state.values import Key


class Execution:
    """The changes and decisions of a service's thread, from its receipt of a message on applyCh to the next one."""

    def __init__(self, service: ServiceIndex, state: StateIndex[Any], index: int) -> None:
        self.index = index
        self.changes: list[Change] = []
        self.decisions: list[Decision] = []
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

        If the entry has changed no table, this is the decision with which the service has come nearest to doing so.
        """
        state, heading = self._state, f"received entry {self.index}; "
        for change in self.changes:
            decision = state.decision_behind(change)
            if decision and isinstance(change.path[-1], Key):
                return [state.decided(decision, heading), state.fact(change)]
        about_data = [each for each in self.decisions if state.code.variables_read(each.line)]
        outer_functions = {each.line.function for each in self.decisions[:1]}
        inner = [each for each in about_data if each.line.function not in outer_functions]
        return [state.decided(each, heading) for each in inner[:1]]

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

    def _decisive_guard(self) -> Decision | None:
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

    def _last_input(self, decision: Decision, operation: AnyOperation) -> Change | None:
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
