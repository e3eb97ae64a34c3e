"""The calls through which a bad value has reached the line that raised an exception.

A traceback has the exact expression of each call. For `self.log[i]` in `commit`, and a `Log.__getitem__` that raises
IndexError, the suspect of the inner call is `index - self.base`, and that of the outer call is `i`.
"""

import ast
import builtins
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from labwatch.findings.examined_model import AnyModel
from labwatch.findings.locate import is_helper, size_of_function
from labwatch.findings.origins.assignments import assignments_to
from labwatch.source import Line, Source
from labwatch.source.code import span_of, split_chain
from labwatch.source.data_flow import argument_for, calls_to, nodes_at, operands_in, parameters_of
from labwatch.stacks.source_files import head_of, name_of
from labwatch.state.values import ABSENT, Object, Opaque, Value, values_at
from labwatch.state.visits import Visit

MISSING_ATTRIBUTE = re.compile(r"'(?P<type>\w+)' object has no attribute '(?P<name>\w+)'")
NONE_IN_A_MESSAGE = re.compile(r"got `None` for the field (?P<field>\w+)")  # from labgob
LOOKUP_ERRORS = ("IndexError", "KeyError")


class FailingCall(NamedTuple):
    """One call of a function of the solution, at the moment of the exception."""

    stack: tuple[Line, ...]  # its own line, and then those of its callers
    expression: ast.AST | None  # that has raised the exception, or has called the next function
    variables: Mapping[str, Value]  # local ones; empty without a recording
    visit: Visit
    suspects: Sequence[ast.expr] = ()  # the parts of the line that the bad value has come from
    assignments: Sequence[Line] = ()  # that have computed the suspects' local variables, the nearest one first
    parameters: Sequence[str] = ()  # from which the suspects are computed. `args.term` is a field, and no parameter

    @property
    def line(self) -> Line:
        return self.stack[0]

    @property
    def got_value_from_caller(self) -> bool:
        """Whether a suspect is a parameter itself, and not only computed from one."""
        return any(isinstance(suspect, ast.Name) and suspect.id in self.parameters for suspect in self.suspects)


def failing_calls(trial: AnyModel) -> list[FailingCall]:
    """Return the solution's calls on the stack of the failure's exception, the innermost one first."""
    error, source = trial.evidence.error, trial.evidence.source
    if error is None:
        return []
    frames: list[tuple[Line, ast.AST | None]] = []
    for line, span in error.frames:
        if not source.has_file(line.file) or line.file in trial.evidence.references:
            continue
        if (
            frames
            and frames[-1][0].function.startswith("<")
            and source.statement(frames[-1][0]) is source.statement(line)
        ):
            # A generator expression has a frame of its own, but is a part of its caller's line.
            frames[-1] = frames[-1][0]._replace(function=line.function), frames[-1][1]
            continue
        nodes = (node for node in nodes_at(line, source) if isinstance(node, ast.expr))
        frames.append((line, next((node for node in nodes if span_of(node) == span), None)))

    stack = tuple(line for line, _ in frames)
    calls: list[FailingCall] = []
    for depth, (line, expression) in enumerate(frames):
        call = FailingCall(stack[depth:], expression, *_recorded_at(line, trial))
        if not calls:
            suspects = _suspects(call, error.text, trial)
        elif _is_wrong_name(error.text):
            suspects = []  # the callers have passed the right object
        elif MISSING_ATTRIBUTE.search(error.text) and not calls[-1].got_value_from_caller:
            suspects = []  # the wrong object is an item or a result, so the arguments that have selected it are right
        else:
            suspects = _arguments(call, calls[-1], source)
        calls.append(_with_suspects(call, suspects, trial))
    return calls


def calls_to_show(calls: Sequence[FailingCall], trial: AnyModel) -> list[FailingCall]:
    """Return the calls whose code says most about the bad value, the innermost one first."""
    *passing_on, source_of_value = [calls[0], *(call for call in calls[1:] if call.suspects)]
    shown = []
    for call in passing_on:
        if _row_says_enough(call, trial, has_raised=call is calls[0]):
            continue
        shown.append(call)
        if not call.got_value_from_caller:  # so it has made the value, and its callers have only had a part in it
            return shown
    return [*shown, source_of_value]


def _row_says_enough(call: FailingCall, trial: AnyModel, *, has_raised: bool) -> bool:
    """Whether a call that has used a parameter needs no excerpt, because the chain has its line."""
    if not is_helper(call.line, trial):
        return False  # it may lack a check
    if has_raised or call.got_value_from_caller:
        return True  # such as `Log.__getitem__`, or a `term_at` that calls it
    return size_of_function(call.line, trial) == 1  # otherwise it has computed the value in further lines


def _recorded_at(line: Line, trial: AnyModel) -> tuple[dict[str, Value], Visit]:
    """Return the local variables and the visit of a line on the stack."""
    raised = trial.state.recording.raised if trial.state else None
    if trial.state is None or raised is None:
        return {}, ()
    statement, innermost = trial.evidence.source.statement(line), raised.origin.stack[0]
    variables: dict[str, Value] = {}
    visit: Visit = ()
    for other, of_frame in zip(raised.origin.stack, raised.variables, strict=True):
        if trial.evidence.source.statement(other) is not statement:
            continue
        variables = of_frame | variables
        if other is innermost:
            visit = raised.origin.visit
        visit = visit or trial.state.recording.traces.visit_of_caller(innermost, raised.origin.visit, other)
    return variables, visit


# --- the suspects ---


def _suspects(call: FailingCall, error: str, trial: AnyModel) -> list[ast.expr]:
    """Return the object that lacks an attribute, or the index that is out of range, or else all operands."""
    source = trial.evidence.source
    statement = source.statement(call.line)
    nodes = list(ast.walk(call.expression)) if call.expression else nodes_at(call.line, source)
    if missing := MISSING_ATTRIBUTE.search(error):
        objects = [node.value for node in nodes if isinstance(node, ast.Attribute) and node.attr == missing["name"]]
        return [each.value if isinstance(each, ast.Subscript) else each for each in objects]  # an index is innocent
    if refused := NONE_IN_A_MESSAGE.search(error):
        arguments = [argument for node in nodes if isinstance(node, ast.Call) for argument in node.args]
        return [ast.Attribute(argument, refused["field"]) for argument in arguments]
    if isinstance(call.expression, ast.Subscript) and error.startswith(LOOKUP_ERRORS):
        container = call.expression.value
        return [call.expression.slice, container] if isinstance(container, ast.Name) else [call.expression.slice]
    if isinstance(statement, ast.Raise) and (guards := trial.code.guards(call.line)):  # the solution's own check
        condition, _ = guards[-1]
        return _operands_at(condition, source)
    return operands_in(call.expression) if call.expression else _operands_at(call.line, source)


def _is_wrong_name(error: str) -> bool:
    """Whether an instance of a proper class lacks an attribute. If None or a tuple lacks one, the object is wrong."""
    missing = MISSING_ATTRIBUTE.search(error)
    return missing is not None and missing["type"] != "NoneType" and not hasattr(builtins, missing["type"])


def _operands_at(line: Line, source: Source) -> list[ast.expr]:
    statement = source.statement(line)
    return [operand for part in head_of(statement) for operand in operands_in(part)] if statement else []


def _arguments(caller: FailingCall, callee: FailingCall, source: Source) -> list[ast.expr]:
    """Return the arguments that a caller has passed for the parameters behind its callee's suspects."""
    functions = source.functions_at(callee.line)
    if not functions or functions[0].name != callee.line.function:  # a lambda has the variables of another call
        return []
    match caller.expression:
        case ast.Subscript(slice=index):  # it has called `__getitem__` or the like
            call = ast.Call(caller.expression, [index], [])
        case ast.Call(function) as call if callee.line.function in (name_of(function), "__init__"):
            pass
        case None if found := list(calls_to(callee.line.function, caller.line, source)):  # as in an isolated server
            call = found[0]
        case _:
            return []
    parameters = parameters_of(functions[0])
    arguments = (argument_for(name, parameters, call) for name in callee.parameters)
    return [argument for argument in arguments if argument is not None]


def _with_suspects(call: FailingCall, suspects: Sequence[ast.expr], trial: AnyModel) -> FailingCall:
    """Add a call's suspects, and follow their local variables back to assignments and parameters."""
    source = trial.evidence.source
    functions = source.functions_at(call.line)
    all_parameters = parameters_of(functions[0]) if functions else []
    lines, names = [], []
    operands = [(operand, call.line) for suspect in suspects for operand in operands_in(suspect)]
    for operand, line in operands:  # which grow meanwhile
        if not isinstance(operand, ast.Name) or operand.id in names:
            continue
        names.append(operand.id)
        for value, place in assignments_to(operand.id, line, call.visit, source, trial.state):
            lines.append(place)
            operands += [(each, place) for each in operands_in(value)]
    parameters = [name for name in names if name in all_parameters]
    return call._replace(suspects=suspects, assignments=list(dict.fromkeys(lines)), parameters=parameters)


# --- the values ---


def values_in(call: FailingCall, trial: AnyModel, *, is_innermost: bool) -> Iterator[tuple[str, Value]]:
    """Yield the recorded values of a call's suspects, each after its code, and of the container that has raised."""
    operands = [operand for suspect in call.suspects for operand in operands_in(suspect)]
    if is_innermost and call.expression:
        operands += operands_in(call.expression)
    operands += [ast.Name(name) for name in call.parameters]
    by_code = {ast.unparse(operand).removeprefix("self."): operand for operand in operands}
    for code, operand in by_code.items():
        yield code, _value_of(operand, call, trial)


def _value_of(operand: ast.expr, call: FailingCall, trial: AnyModel) -> Value:
    root, attributes = split_chain(operand)
    value = call.variables.get(root, ABSENT)
    raised = trial.state.recording.raised if trial.state else None
    for position, attribute in enumerate(attributes):
        if isinstance(value, Object):
            value = value.fields.get(attribute, ABSENT)
        elif trial.state and raised and raised.owner and _is_server(value):
            return values_at(Object("", trial.state.fields(raised.owner, raised.changes)), attributes[position:])
        else:
            return ABSENT
    return value


def _is_server(value: Value) -> bool:
    """A copy of a variable has only the name of a server's class, because the recording has its fields."""
    return isinstance(value, Opaque) and value is not ABSENT
