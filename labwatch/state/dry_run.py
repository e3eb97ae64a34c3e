"""Predict whether a waiting thread would do anything if it were woken now.

    DryRun(source, is_own).wake(frames)    # a Prediction

A dry run reads the statements after the wait, and evaluates them with the thread's variables. It stops at the first
effect, or at the next wait. It follows calls of the solution's functions by reading their source, too, so it runs no
code of the solution and changes nothing. A value that it cannot compute, such as the time, is UNKNOWN. A thread has
work only if it reaches an effect both when all unknown conditions are true, and when all are false.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import inspect
import operator
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum
from itertools import islice, pairwise
from types import CodeType, FrameType, FunctionType, MemberDescriptorType, MethodType
from typing import Any, NamedTuple

from labrpc.harness.stacks.source_files import SourceFile, blocks_of, head_of, name_of, read_source
from labwatch.source import Source
from labwatch.source.code import CHANGING_METHODS
from labwatch.state.inspection import PLAIN
from labwatch.state.recording import Branch

MAX_STEPS = 200  # calls and statements of one dry run
MAX_ITEMS = 20  # of a loop or a comprehension

UNKNOWN: Any = object()

_CONTAINERS = (list, tuple, dict, defaultdict, set, frozenset, deque)
_DATA = (*PLAIN, *_CONTAINERS, range, slice)
_COMPARISONS = {"__bool__", "__eq__", "__ge__", "__gt__", "__hash__", "__le__", "__lt__", "__ne__"}
_PURE_FUNCTIONS = (abs, all, any, bool, enumerate, int, len, list, max, min, range, sorted, sum, tuple)
_VIEWS: tuple[type, ...] = (enumerate, type({}.items()), type({}.keys()), type({}.values()))
_PURE_METHODS = {"copy", "get", "items", "keys", "values"}  # of the containers in _DATA
_WAITS = {"wait", "wait_for", "get"}
_EFFECTS = {"Call", "put", "start", "submit"}  # also inside an expression
_NO_EFFECTS = {"acquire", "clear", "debug", "info", "print", "release", "sleep", "task_done", "warning"}
_OPERATORS: dict[type, Callable[..., Any]] = {
    ast.Add: operator.add, ast.Sub: operator.sub, ast.FloorDiv: operator.floordiv, ast.Div: operator.truediv,
    ast.USub: operator.neg, ast.Eq: operator.eq, ast.NotEq: operator.ne, ast.Lt: operator.lt, ast.LtE: operator.le,
    ast.Gt: operator.gt, ast.GtE: operator.ge, ast.In: lambda a, b: a in b, ast.NotIn: lambda a, b: a not in b,
    ast.Is: operator.is_, ast.IsNot: operator.is_not,
}  # fmt: skip


class Prediction(NamedTuple):
    """The result of a dry run."""

    has_work: bool
    waits_again: bool  # if neither, the thread would end, or the dry run cannot tell
    branches: tuple[Branch, ...]  # those with a known outcome, in order
    reads: frozenset[str | int]  # as in a Branch; the prediction holds until one of these attributes changes


class _Acts(Exception):
    """The thread has reached an effect."""


class _Waits(Exception):
    """The thread has reached a wait."""


class _Unreadable(Exception):
    """The dry run cannot follow the thread."""


class _Break(Exception):
    pass


class _Continue(Exception):
    pass


class _Return(Exception):
    """Its argument is the function's result."""


@dataclass
class _Scope:
    """A function that is being read."""

    path: str
    variables: dict[str, Any]
    globals: dict[str, Any]
    sources: dict[str, list[str | int]] = field(default_factory=dict)  # the reads behind a variable's new value
    resumed: tuple[ast.Call, Any] | None = None  # the call in which the function waits, and its result


class DryRun:
    """`is_own` tells from the path of a file whether it belongs to the solution."""

    def __init__(self, source: Source, is_own: Callable[[str], bool]) -> None:
        self._source, self._is_own = source, is_own
        self._file: Callable[[str], SourceFile] = functools.cache(read_source)
        self.call_at = functools.cache(self._find_call)
        self._definition = functools.cache(self._find_definition)
        self._begin(guess=True)

    def wake(self, frames: Sequence[FrameType], predicate: object = None) -> Prediction:
        """`frames` are the solution's, innermost first. A thread in `wait_for` also has its `predicate`."""
        first = self._predict(frames, predicate, guess=True)
        if first.has_work and self._has_guessed:
            second = self._predict(frames, predicate, guess=False)
            return (first if second.has_work else second)._replace(reads=first.reads | second.reads)
        return first

    def _begin(self, guess: bool) -> None:
        self._guess, self._has_guessed, self._steps = guess, False, 0
        self._branches: list[Branch] = []
        self._reads: list[str | int] = []
        self._wait: ast.Call | None = None

    def _predict(self, frames: Sequence[FrameType], predicate: object, guess: bool) -> Prediction:
        self._begin(guess)
        ending: type[Exception] | None = None
        try:
            self._resume(frames, predicate)
        except (_Acts, _Waits, _Unreadable, RecursionError) as e:
            ending = type(e)
        return Prediction(ending is _Acts, ending is _Waits, tuple(self._branches), frozenset(self._reads))

    # --- going on from the wait ---

    def _resume(self, frames: Sequence[FrameType], predicate: object) -> None:
        result: Any = True
        for frame in frames:
            call = self.call_at(frame.f_code, frame.f_lasti)
            if call is None:
                raise _Unreadable
            scope = _Scope(frame.f_code.co_filename, dict(frame.f_locals), frame.f_globals)
            around = list(self._file(scope.path).around(call))
            around = around[next(n for n, node in enumerate(around) if isinstance(node, ast.stmt)) :]
            if frame is frames[0]:
                self._wait, result = call, UNKNOWN if name_of(call.func) == "get" else True
                if predicate:
                    argument = next(iter(call.args), None)
                    shown = argument.body if isinstance(argument, ast.Lambda) else argument
                    if not self._test(call, scope, lambda: self._invoke(predicate, [], {}), shown):
                        raise _Waits
                elif isinstance(around[1], ast.If):  # after `if empty: wait()`, the thread may test nothing
                    self._holds(around[1].test, scope)
            scope.resumed = call, result
            result = self._result_of(functools.partial(self._finish, around, scope))

    def _finish(self, around: Sequence[ast.AST], scope: _Scope) -> None:
        """Read a function from a statement to its end. `around` has the statement and the nodes that contain it."""
        jump = self._jump_in(around[:1], scope)
        for node, parent in pairwise(around):
            block: list[Any] = next((block for block in blocks_of(parent) if node in block), [])
            if block and jump is None:
                jump = self._jump_in(block[block.index(node) + 1 :], scope)
            if isinstance(parent, ast.FunctionDef):
                return
            if isinstance(parent, ast.For) and jump is not _Break:
                raise _Unreadable  # its remaining items are unknown
            if isinstance(parent, ast.While | ast.For):
                jump = None if jump is _Break else self._jump_in([parent], scope)

    def _find_call(self, code: CodeType, instruction: int) -> ast.Call | None:
        """Return the call that an instruction makes."""
        _, line, _, column = next(islice(code.co_positions(), instruction // 2, None))  # each has two bytes
        statement = self._file(code.co_filename).statement_at(line or 0, column or 0)
        for part in head_of(statement) if statement and not code.co_name.startswith("<") else ():
            for node in ast.walk(part):
                if isinstance(node, ast.Call) and (node.end_lineno, node.end_col_offset) == (line, column):
                    return node
        return None

    # --- statements ---

    def _result_of(self, read: Callable[[], None]) -> Any:
        try:
            read()
        except _Return as e:
            return e.args[0]
        return None

    def _jump_in(self, block: Iterable[ast.AST], scope: _Scope) -> type[Exception] | None:
        """Read statements, and return the `break` or `continue` that leaves them."""
        try:
            self._read(block, scope)
        except (_Break, _Continue) as e:
            return type(e)
        return None

    def _read(self, block: Iterable[ast.AST], scope: _Scope) -> None:
        for statement in block:
            self._count_step()
            self._read_statement(statement, scope)

    def _count_step(self) -> None:
        self._steps += 1
        if self._steps > MAX_STEPS:
            raise _Unreadable

    def _read_statement(self, statement: ast.AST, scope: _Scope) -> None:
        match statement:
            case ast.If(test, body, orelse):
                self._read(body if self._holds(test, scope) else orelse, scope)
            case ast.While(test, body):
                while self._holds(test, scope) and self._jump_in(body, scope) is not _Break:
                    pass
            case ast.For(target, iterable, body):
                items = self._items(iterable, scope)
                if self._test(statement, scope, lambda: UNKNOWN if items is None else items):
                    for item in items or [UNKNOWN]:
                        self._assign(target, item, scope)
                        if self._jump_in(body, scope) is _Break:
                            break
            case ast.With(body=body):
                self._read(body, scope)
            case ast.Try(body=body, orelse=orelse):
                self._read([*body, *orelse], scope)
            case ast.Assign(targets, value):
                first, result = len(self._reads), self._value(value, scope)
                for target in targets:
                    names = (node.id for node in ast.walk(target) if isinstance(node, ast.Name))
                    if not isinstance(target, ast.Attribute | ast.Subscript):
                        scope.sources |= dict.fromkeys(names, self._reads[first:])
                    self._assign(target, result, scope)
            case ast.AnnAssign(target, _, ast.expr() as value):
                self._assign(target, self._value(value, scope), scope)
            case ast.AugAssign(target, op, value):
                self._assign(target, self._value(ast.BinOp(target, op, value), scope), scope)
            case ast.Expr(ast.Call() as call):
                self._call(call, scope, is_statement=True)
            case ast.Return(value):
                raise _Return(value and self._value(value, scope))
            case ast.Break():
                raise _Break
            case ast.Continue():
                raise _Continue
            case ast.Delete():
                raise _Acts
            case ast.Expr(ast.Constant()) | ast.Pass() | ast.Assert() | ast.Nonlocal() | ast.Global():
                pass
            case _:
                raise _Unreadable

    def _assign(self, target: ast.expr, value: Any, scope: _Scope) -> None:
        match target:
            case ast.Name(name):
                scope.variables[name] = value
            case ast.Tuple(parts) | ast.List(parts):
                values = value if type(value) is tuple and len(value) == len(parts) else [UNKNOWN] * len(parts)
                for part, each in zip(parts, values, strict=True):
                    self._assign(part, each, scope)
            case ast.Starred(part):
                self._assign(part, UNKNOWN, scope)
            case _:
                old = self._value(target, scope)
                is_changed = _apply(operator.ne, old, value)
                if is_changed is UNKNOWN or self._test(target, scope, lambda: is_changed):
                    raise _Acts

    # --- conditions ---

    def _holds(self, test: ast.expr, scope: _Scope) -> bool:
        return self._test(test, scope, lambda: self._value(test, scope), test)

    def _test(self, node: ast.AST, scope: _Scope, evaluate: Callable[[], Any], shown: ast.expr | None = None) -> bool:
        """Return the truth of a condition, and note it unless it is a guess."""
        first, had_guessed, self._has_guessed = len(self._reads), self._has_guessed, False
        outcome = self._truth(evaluate())
        if not self._has_guessed and not isinstance(node, ast.Constant):
            file = self._file(scope.path)
            statement = next(each for each in file.around(node) if isinstance(each, ast.stmt))
            line = self._source.line(scope.path, statement.lineno, file.nodes[node])
            self._branches.append(Branch(line, outcome, shown, frozenset(self._reads[first:] or self._reads)))
        self._has_guessed |= had_guessed
        return outcome

    def _truth(self, value: Any) -> bool:
        if _is_data(value):
            return bool(value)
        if value is not UNKNOWN and not any(hasattr(type(value), name) for name in ("__bool__", "__len__")):
            return True
        self._has_guessed = True
        return self._guess

    # --- expressions ---

    def _value(self, node: ast.AST | None, scope: _Scope) -> Any:
        match node:
            case None:
                return None
            case ast.Constant(value):
                return value
            case ast.Name(name):
                self._reads += scope.sources.get(name, ())
                return _look_up(name, scope)
            case ast.Attribute(owner, name):
                return self._noted(self._attribute(self._value(owner, scope), name))
            case ast.Subscript(container, key):
                return self._noted(_apply(_item, self._value(container, scope), self._value(key, scope)))
            case ast.Slice(lower, upper, step):
                return _apply(slice, *(self._value(part, scope) for part in (lower, upper, step)))
            case ast.Tuple(parts) | ast.List(parts):
                values = [self._value(part, scope) for part in parts]
                return values if isinstance(node, ast.List) else tuple(values)
            case ast.NamedExpr(target, value):
                scope.variables[target.id] = self._value(value, scope)
                return scope.variables[target.id]
            case ast.IfExp(test, body, orelse):
                return self._value(body if self._truth(self._value(test, scope)) else orelse, scope)
            case ast.BoolOp(op, parts):
                for part in parts:
                    value = self._value(part, scope)
                    if self._truth(value) == isinstance(op, ast.Or):
                        break
                return value
            case ast.UnaryOp(ast.Not(), operand):
                return not self._truth(self._value(operand, scope))
            case ast.UnaryOp(op, operand):
                return _operate(op, self._value(operand, scope))
            case ast.BinOp(left, op, right):
                return _operate(op, self._value(left, scope), self._value(right, scope))
            case ast.Compare(left, ops, others):
                pairs = pairwise([self._value(part, scope) for part in (left, *others)])
                return _apply(all, [_operate(op, *pair) for op, pair in zip(ops, pairs, strict=True)])
            case ast.Call():
                return self._call(node, scope)
            case ast.ListComp(element, [loop]) | ast.GeneratorExp(element, [loop]):
                items = self._items(loop.iter, scope)
                return UNKNOWN if items is None else list(self._elements(element, loop, items, scope))
        return UNKNOWN

    def _noted(self, value: Any) -> Any:
        if type(value) is int:
            self._reads.append(value)
        return value

    def _items(self, iterable: ast.expr, scope: _Scope) -> list[Any] | None:
        value = self._value(iterable, scope)
        return list(islice(value, MAX_ITEMS)) if _is_data(value) and isinstance(value, Iterable) else None

    def _elements(self, element: ast.expr, loop: ast.comprehension, items: list[Any], scope: _Scope) -> Iterator[Any]:
        inner = _Scope(scope.path, dict(scope.variables), scope.globals)
        for item in items:
            self._assign(loop.target, item, inner)
            if all(self._truth(self._value(test, inner)) for test in loop.ifs):
                yield self._value(element, inner)
        if len(items) == MAX_ITEMS:
            yield UNKNOWN

    def _attribute(self, owner: Any, name: str) -> Any:
        self._reads.append(name)
        value: Any = UNKNOWN if owner is UNKNOWN else inspect.getattr_static(owner, name, UNKNOWN)
        if type(value) is property:
            return self._invoke(value.fget, [owner], {})
        if isinstance(value, FunctionType) and inspect.getattr_static(type(owner), name, None) is value:
            return MethodType(value, owner)
        if type(value) is MemberDescriptorType:
            with contextlib.suppress(AttributeError, TypeError):
                return value.__get__(owner)
        if isinstance(owner, type) and issubclass(owner, Enum):
            return owner.__members__.get(name, UNKNOWN)
        return UNKNOWN if hasattr(type(value), "__get__") and type(value) is not FunctionType else value

    # --- calls ---

    def _call(self, call: ast.Call, scope: _Scope, *, is_statement: bool = False) -> Any:
        """Return the result of a call. A statement that calls a library's function is there for its effect."""
        if scope.resumed and scope.resumed[0] is call:
            result, scope.resumed = scope.resumed[1], None
            return result
        name = name_of(call.func)
        owner = self._value(call.func.value, scope) if isinstance(call.func, ast.Attribute) else None
        function = self._attribute(owner, name) if isinstance(call.func, ast.Attribute) else _look_up(name, scope)
        arguments = [self._value(argument, scope) for argument in call.args]
        if self._is_readable(function):
            is_plain = all(k.arg for k in call.keywords) and not any(isinstance(a, ast.Starred) for a in call.args)
            keywords = {str(keyword.arg): self._value(keyword.value, scope) for keyword in call.keywords}
            return self._invoke(function, arguments if is_plain else [], keywords)
        if any(function is pure for pure in _PURE_FUNCTIONS) and not call.keywords:
            return _apply(function, *arguments)
        if owner is not None and _is_data(owner):
            if name in CHANGING_METHODS:
                raise _Acts
            return self._noted(_apply(getattr(owner, name, None), *arguments)) if name in _PURE_METHODS else UNKNOWN
        if name == "is_set":
            return self._attribute(owner, "_flag")
        if name in _WAITS and (name != "get" or not call.args):
            has_timeout = len(call.args) + len(call.keywords) > (name == "wait_for")
            raise _Acts if has_timeout and call is not self._wait else _Waits
        if name in _EFFECTS or (is_statement and name not in _NO_EFFECTS):
            raise _Acts
        return UNKNOWN

    def _is_readable(self, function: object) -> bool:
        function = function.__func__ if type(function) is MethodType else function
        return type(function) is FunctionType and self._is_own(function.__code__.co_filename)

    def _invoke(self, function: Any, arguments: list[Any], keywords: dict[str, Any]) -> Any:
        """Return the result of one of the solution's functions. Parameters without an argument are UNKNOWN."""
        if not self._is_readable(function):
            return UNKNOWN
        if type(function) is MethodType:
            function, arguments = function.__func__, [function.__self__, *arguments]
        self._count_step()
        code = function.__code__
        variables = dict.fromkeys(code.co_varnames + code.co_cellvars + code.co_freevars, UNKNOWN)
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            with contextlib.suppress(ValueError):  # the variable has no value yet
                variables[name] = cell.cell_contents
        variables |= dict(zip(code.co_varnames[: code.co_argcount], arguments, strict=False)) | keywords
        scope, node = _Scope(code.co_filename, variables, function.__globals__), self._definition(code)
        if isinstance(node, ast.Lambda):
            return self._value(node.body, scope)
        return self._result_of(functools.partial(self._read, node.body, scope))

    def _find_definition(self, code: CodeType) -> ast.FunctionDef | ast.Lambda:
        found = [
            node
            for node in self._file(code.co_filename).nodes
            if isinstance(node, ast.FunctionDef | ast.Lambda)
            and getattr(node, "name", "<lambda>") == code.co_name
            and min(part.lineno for part in (node, *getattr(node, "decorator_list", ()))) == code.co_firstlineno
        ]
        if len(found) != 1:
            raise _Unreadable
        return found[0]


def _look_up(name: str, scope: _Scope) -> Any:
    places = scope.variables, scope.globals, scope.globals.get("__builtins__")
    return next((names[name] for names in places if isinstance(names, dict) and name in names), UNKNOWN)


def _is_data(value: object) -> bool:
    return type(value) in _DATA or (isinstance(value, Enum) and _COMPARISONS.isdisjoint(vars(type(value))))


def _has_only_data(value: Any) -> bool:
    """Whether comparing or hashing a value runs no code of the solution."""
    if type(value) not in _CONTAINERS:
        return _is_data(value)
    return all(map(_has_only_data, value.items() if isinstance(value, dict) else value))


def _item(container: Any, key: Any) -> Any:
    return container.get(key, UNKNOWN) if isinstance(container, dict) else container[key]  # a defaultdict would grow


def _operate(op: ast.AST, *operands: Any) -> Any:
    if isinstance(op, ast.Is | ast.IsNot) and all(operand is not UNKNOWN for operand in operands):
        return _OPERATORS[type(op)](*operands)
    if isinstance(op, ast.In | ast.NotIn) and type(operands[1]) in (dict, defaultdict):
        operands = operands[0], tuple(operands[1])  # the values may be the solution's objects
    return _apply(_OPERATORS.get(type(op)), *operands)


def _apply(function: Any, *arguments: Any) -> Any:
    """Call a function without effects, if its arguments are known data. Return UNKNOWN if it fails."""
    is_shallow = function in (_item, bool, enumerate, len, list, tuple)  # these compare no part of a container
    if not all(_is_data(each) if is_shallow and not n else _has_only_data(each) for n, each in enumerate(arguments)):
        return UNKNOWN
    try:
        result = function(*arguments)
        return list(result) if type(result) in _VIEWS else result
    except Exception:
        return UNKNOWN
