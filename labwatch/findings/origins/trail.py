"""Follow an expression back to the lines that gave it its value.

The source says where a value can come from, and the recording says which change or message it was. A trail has a step
for each field and each message on its way. An expression with several operands has several trails.
"""

import ast
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from labwatch import journal as j
from labwatch.findings.fact import Fact
from labwatch.findings.handlers import decisions_in_handler
from labwatch.findings.origins.assignments import assignments_to, latest_position
from labwatch.findings.sources import building_of
from labwatch.findings.state_index import StateIndex
from labwatch.messages import decoded, sent_fields
from labwatch.source import Line, Source
from labwatch.source.code import Variable, split_chain
from labwatch.source.data_flow import argument_for, assignments_before, calls_to, fields_of_class, parameters_of
from labwatch.stacks.source_files import name_of
from labwatch.state.recording import Change, Origin, Owner
from labwatch.state.values import ABSENT, Key, Object, Value, value_text, values_at
from labwatch.trial_model import Call, request_fields

MAX_DEPTH = 16  # expressions in one trail
MAX_EXPRESSIONS = 300  # in all trails of one expression
MAX_MESSAGES = 2  # in one trail, such as a request and the earlier reply from which its sender has copied the value


class Step(NamedTuple):
    """A line that has stored a value in a field or a message."""

    fact: Fact
    value: Value
    change: Change | None = None  # if the line has changed a field


@dataclass(frozen=True)
class Trail:
    """The way from an expression back to a line, `origin.stack[0]`. The steps begin with the latest one."""

    owner: Owner | None
    origin: Origin
    position: int  # among the recorded changes
    steps: tuple[Step, ...] = ()
    attributes: Variable = ()  # that lead from the expression at this line to the followed value
    is_copy: bool = True  # whether no line has computed the value from another one
    end: ast.expr | None = None  # a constant, or a call that the solution does not define
    depth: int = 0

    @property
    def line(self) -> Line:
        return self.origin.stack[0]

    def with_stack(self, *stack: Line) -> Trail:
        return replace(self, origin=self.origin._replace(stack=stack, visit=()))


class Follower:
    """Finds the trails of one expression. Without a recording, a trail ends at the first field or message.

    `variables` has the local variables of the calls in which the trails begin, by the names of their functions.
    """

    def __init__(
        self, source: Source, state: StateIndex[Any] | None, variables: Mapping[str, Mapping[str, Value]] = frozendict()
    ) -> None:
        self._variables = variables
        self._source = source
        self._state = state
        self._budget = MAX_EXPRESSIONS

    def follow(self, value: ast.expr, trail: Trail) -> Iterator[Trail]:
        """Yield the trails of an expression in the line of `trail`. Each beginning of a trail is a trail, too."""
        self._budget -= 1
        if self._budget < 0 or trail.depth > MAX_DEPTH or not self._source.has_file(trail.line.file):
            return
        trail = replace(trail, depth=trail.depth + 1)
        root, attributes = split_chain(value)
        match value:
            case ast.Attribute(attr=name) if self._is_property(name, trail.line):
                yield from self._of_results(name, trail)
            case ast.Attribute() | ast.Subscript() | ast.Name() if root == "self":
                yield from self._of_field((*attributes, *trail.attributes), self._keys_in(value, trail), trail)
            case ast.Attribute(inner, attribute):
                yield from self.follow(inner, replace(trail, attributes=(attribute, *trail.attributes)))
            case ast.Subscript(inner) | ast.NamedExpr(value=inner):
                yield from self.follow(inner, trail)
            case ast.Name(name):
                yield from self._of_variable(name, trail)
            case ast.IfExp(_, one, other):
                yield from self.follow(one, trail)
                yield from self.follow(other, trail)
            case ast.Constant():
                yield replace(trail, end=value)
            case ast.Call():
                yield from self._of_call(value, trail)
            case _:
                yield from self._of_operands(value, trail)

    def behind(self, change: Change, before: Trail | None = None) -> Iterator[Trail]:
        """Yield the trails of the value that a change has stored."""
        statement = self._source.statement(change.origin.stack[0]) if change.origin.stack else None
        if self._state and isinstance(statement, ast.Assign | ast.AnnAssign) and statement.value:
            trail = before or Trail(change.owner, change.origin, 0)
            trail = replace(trail, origin=change.origin, position=self._state.position[change], attributes=())
            yield from self.follow(statement.value, trail)

    def _of_operands(self, value: ast.expr, trail: Trail) -> Iterator[Trail]:
        for operand in ast.iter_child_nodes(value):
            if isinstance(operand, ast.expr):
                yield from self.follow(operand, replace(trail, attributes=(), is_copy=False))

    def _of_call(self, call: ast.Call, trail: Trail) -> Iterator[Trail]:
        functions = self._source.piece_of(trail.line).functions(name_of(call.func))
        yield from self._of_results(name_of(call.func), trail)
        if trail.attributes and (fields := fields_of_class(name_of(call.func), self._source)):
            yield from self._of_construction(call, fields, trail)
        elif not functions:
            yield replace(trail, end=call)
            yield from self._of_operands(call, trail)

    def _is_property(self, name: str, line: Line) -> bool:
        functions = self._source.piece_of(line).functions(name)
        return any("property" in map(name_of, function.decorator_list) for function, _ in functions)

    def _of_results(self, name: str, trail: Trail) -> Iterator[Trail]:
        for function, _ in self._source.piece_of(trail.line).functions(name):
            for statement, line in self._source.executed(ast.Return, inside=function):
                if statement.value:
                    yield from self.follow(statement.value, trail.with_stack(line, *trail.origin.stack))

    def _of_construction(self, call: ast.Call, defaults: dict[str, ast.expr | None], trail: Trail) -> Iterator[Trail]:
        """Follow a field of a new dataclass object to its argument, or to its default."""
        field, *inner = trail.attributes
        if argument := argument_for(field, list(defaults), call):
            yield from self.follow(argument, replace(trail, attributes=tuple(inner)))
        elif isinstance(default := defaults.get(field), ast.Constant) and _has_only_plain_arguments(call):
            value = _plain_value(default.value, inner)
            text = f"built {name_of(call.func)} without {field}, so {field} was {value_text(value)}"
            yield replace(trail, steps=(*trail.steps, Step(Fact.at(trail.origin, trail.owner, text), value)))

    # --- local variables ---

    def _of_variable(self, name: str, trail: Trail) -> Iterator[Trail]:
        if of_message := list(self._of_message(name, trail)):
            yield from of_message
            return
        if trail.attributes:  # a line may have set the attribute after the object was built
            first, *inner = trail.attributes
            if later := assignments_before(trail.line, f"{name}.{first}", self._source):
                for value, line in later:
                    at_line = trail.with_stack(line, *trail.origin.stack[1:])
                    yield from self.follow(value, replace(at_line, attributes=tuple(inner)))
                return
        assignments = assignments_to(name, trail.line, trail.origin.visit, self._source, self._state)
        for value, line in assignments:
            yield from self.follow(value, self._at_assignment(line, trail))
        if not assignments:
            yield from self._of_parameter(name, trail)

    def _at_assignment(self, line: Line, trail: Trail) -> Trail:
        """Move a trail to another line of its call. That line has read its fields before any later change."""
        position = trail.position
        if self._state and trail.owner and trail.origin.visit:
            position = latest_position(line, trail.origin, position, trail.owner, self._state)
        return replace(trail, origin=trail.origin._replace(stack=(line, *trail.origin.stack[1:])), position=position)

    def _of_parameter(self, name: str, trail: Trail) -> Iterator[Trail]:
        """Follow a parameter to the caller, or to the line that has started the thread."""
        functions = self._source.functions_at(trail.line)
        if not functions or name not in parameters_of(functions[0]):
            return
        function = functions[0]
        callers = trail.origin.stack[1:]
        start = self._state.start_of(trail.origin) if self._state and not callers else None
        if self._state and start:
            trail = replace(trail, origin=start, position=self._state.position_at(start.time))
            callers = start.stack
        for depth, caller in enumerate(callers):
            for call in calls_to(function.name, caller, self._source):
                if argument := argument_for(name, parameters_of(function), call):
                    yield from self.follow(argument, self._in_caller(callers[depth:], trail))
                return

    def _in_caller(self, stack: tuple[Line, ...], trail: Trail) -> Trail:
        origin = trail.origin
        visit = origin.visit if stack[0] == trail.line else ()  # as for the line that has started the thread
        if self._state and not visit:
            visit = self._state.recording.traces.visit_of_caller(trail.line, origin.visit, stack[0])
        return replace(trail, origin=origin._replace(stack=stack, visit=visit))

    # --- fields ---

    def _variable(self, name: str, trail: Trail) -> Value:
        """Return the value of a local variable. Beyond a trail's first step, the calls are other ones."""
        return ABSENT if trail.steps else self._variables.get(trail.line.function, {}).get(name, ABSENT)

    def _keys_in(self, expression: ast.expr, trail: Trail) -> list[Key]:
        """Return the known keys in an expression such as `self.next[peer]`."""
        indices = (node.slice for node in ast.walk(expression) if isinstance(node, ast.Subscript))
        values = (self._variable(index.id, trail) for index in indices if isinstance(index, ast.Name))
        return [Key(value) for value in values if type(value) in (int, str)]

    def _of_field(self, attributes: Variable, keys: list[Key], trail: Trail) -> Iterator[Trail]:
        state = self._state
        if state is None or trail.owner is None:
            return
        variable = state.code.field_for(attributes)
        changes = state.changes_before(trail.owner, [variable], trail.position)
        while changes and _is_of_other_item(changes[0], keys):
            changes = state.changes_before(trail.owner, [variable], state.position[changes[0]])
        for change in changes:
            step = Step(state.fact(change), _stored_value(change, variable), change)
            longer = replace(trail, steps=(*trail.steps, step))
            yield longer
            yield from self.behind(change, longer)

    # --- messages ---

    def _of_message(self, name: str, trail: Trail) -> Iterator[Trail]:
        """If a variable is the request that its thread handles, or the reply that it has got, go to the sender."""
        state = self._state
        crossed = [step for step in trail.steps if step.change is None]
        if state is None or not trail.attributes or len(crossed) >= MAX_MESSAGES:
            return
        event = state.last_rpc_event(trail.origin)
        if event is None:  # the thread takes part in no Call, as when handlers pass their messages to an event loop
            yield from self._of_equal_message(self._variable(name, trail), trail, state)
        call = state.all_calls.get(event.call) if event else None
        if call is None:
            return
        if isinstance(event, j.Began):
            if self._is_request(name, trail, call):
                yield from self._of_request(call, trail, state)
        elif call.returned is not None and self._is_reply(name, trail, call):
            yield from self._of_reply(call, trail, state)

    def _of_equal_message(self, value: Value, trail: Trail, state: StateIndex[Any]) -> Iterator[Trail]:
        """Go to the sender of the server's last request or reply that has the class and the numbers of a value."""
        if not isinstance(value, Object) or trail.owner is None:
            return
        numbers = {name: part for name, part in value.fields.items() if type(part) is int}
        for call in reversed(state.all_calls.values()):
            request = call.sent.request
            for arrival, cls in ((call.began, request.args_type), (call.delivered, request.reply_type)):
                if arrival is None or arrival.server != trail.owner.server or arrival.number > trail.origin.event:
                    continue
                if cls.__name__ != value.cls:
                    continue
                is_reply = isinstance(arrival, j.Delivered)
                fields = decoded(arrival.reply, cls) if isinstance(arrival, j.Delivered) else request_fields(call.sent)
                if isinstance(fields, dict) and all(fields.get(name) == part for name, part in numbers.items()):
                    yield from (self._of_reply if is_reply else self._of_request)(call, trail, state)
                    return

    def _is_request(self, name: str, trail: Trail, call: Call) -> bool:
        functions = self._source.functions_at(trail.line)
        is_handler = bool(functions) and functions[0].name == call.sent.method_name
        return is_handler and parameters_of(functions[0])[:1] == [name]

    def _is_reply(self, name: str, trail: Trail, call: Call) -> bool:
        assignments = assignments_before(trail.line, name, self._source)
        classes = [name_of(value.func) for value, _ in assignments if isinstance(value, ast.Call)]
        return call.sent.request.reply_type.__name__ in classes

    def _of_request(self, call: Call, trail: Trail, state: StateIndex[Any]) -> Iterator[Trail]:
        field, *inner = trail.attributes
        fields = request_fields(call.sent)
        built = building_of(state, call.sent)
        if built is None or field not in fields:
            return
        cls = call.sent.request.args_type.__name__
        value = _plain_value(fields[field], inner)
        text = f"sent {_field_text(field, value)} to server {call.sent.to}"
        step = Step(Fact.at(built.origin, built.owner, text), value)
        trail = replace(trail, owner=built.owner, origin=built.origin, position=built.changes)
        trail = replace(trail, steps=(*trail.steps, step), attributes=tuple(inner))
        yield trail
        for construction in calls_to(cls, trail.line, self._source):
            if argument := argument_for(field, list(fields), construction):
                yield from self.follow(argument, trail)

    def _of_reply(self, call: Call, trail: Trail, state: StateIndex[Any]) -> Iterator[Trail]:
        field, *inner = trail.attributes
        reply_type = call.sent.request.reply_type
        defaults = {each.name: each.default for each in sent_fields(reply_type)}
        if field not in defaults:
            return
        method = call.sent.method_name
        if call.began is None or call.delivered is None:
            text = f"sent {method} and got no reply, so {field} kept its default"
            fact = Fact.at(state.recording.origins[call.sent.number], trail.owner, text)
            yield replace(trail, steps=(*trail.steps, Step(fact, _plain_value(defaults[field], inner))))
            return

        part = trail.owner.part if trail.owner and not trail.owner.is_client else "service"
        owner = Owner(part, call.began.server, call.began.incarnation)
        value = _plain_value(decoded(call.delivered.reply, reply_type).get(field), inner)
        write = state.recording.reply_writes.get(call.began.number, {}).get(field)
        if write is None:
            decisions = decisions_in_handler(state, call)
            line = decisions[-1].line if decisions else self._source.head(method)
            fact = Fact(call.began.time, owner, f"answered {method} without setting {field}", (line,) if line else ())
            yield replace(trail, steps=(*trail.steps, Step(fact, value)))
            return
        step = Step(Fact.at(write, owner, f"answered {method} with {field} = {value_text(value)}"), value)
        trail = replace(trail, owner=owner, origin=write, position=state.position_at(write.time))
        trail = replace(trail, steps=(*trail.steps, step), attributes=tuple(inner))
        yield trail
        statement = self._source.statement(trail.line)
        if isinstance(statement, ast.Assign):
            yield from self.follow(statement.value, trail)


def message_behind(change: Change, state: StateIndex[Any]) -> Iterator[Fact]:
    """If a change has copied a number from a request or a reply, yield the sender's line that chose this number."""
    stored = _stored_value(change, change.variable)
    for trail in Follower(state.source, state).behind(change):
        if len(trail.steps) == 1 and trail.steps[0].change is None and trail.steps[0].value == stored:
            yield trail.steps[0].fact
            return


def _is_of_other_item(change: Change, keys: list[Key]) -> bool:
    own_keys = [step for step in change.path if isinstance(step, Key)]
    return bool(keys and own_keys) and own_keys[0] not in keys


def _has_only_plain_arguments(call: ast.Call) -> bool:
    has_starred = any(isinstance(argument, ast.Starred) for argument in call.args)
    return not has_starred and all(keyword.arg for keyword in call.keywords)


def _stored_value(change: Change, variable: Variable) -> Value:
    """Return the part of a change's new value that a variable reads. For an item of a list, that is the item."""
    new: Value = change.new
    if change.start is not None and len(change.new) == len(change.old) == 1:
        new = change.new[0]
    return values_at(new, variable[len(change.variable) :])


def _field_text(field: str, value: Value) -> str:
    """Name a field of a message, with its value if that is a plain one."""
    return field if value is ABSENT else f"{field} = {value_text(value)}"


def _plain_value(value: Any, attributes: list[str]) -> Value:
    """Follow attributes in a decoded message. The result is ABSENT unless it is None, a number or a string."""
    for attribute in attributes:
        value = value.get(attribute) if isinstance(value, dict) else ABSENT
    return value if value is None or isinstance(value, int | str) else ABSENT
