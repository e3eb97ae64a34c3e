"""Change a Raft's election timeout or heartbeat interval in its source. The source may count seconds or milliseconds."""

from __future__ import annotations

import ast
import functools
import operator
import re
from collections.abc import Iterator, Sequence

from .renaming import last_name

ELECTION_TIMEOUT = (1.0, 2.0)  # s
HEARTBEAT = 0.05  # s

USUAL_TIMEOUTS = (0.1, 5.0)  # s; a random time outside this range is no election timeout
USUAL_HEARTBEATS = (0.02, 0.5)  # s
HEARTBEAT_NAME = re.compile(r"(?!.*elect).*(beat|(\b|_)hb)", re.IGNORECASE)
OPERATORS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.truediv}

Range = tuple[float, float]


def slow_down_elections(modules: Sequence[ast.Module]) -> None:
    """Replace each random time in the range of an election timeout by one in ELECTION_TIMEOUT, in place."""
    transformer = _Timeouts(dict(_assignments(modules)))
    for module in modules:
        transformer.visit(module)


def speed_up_heartbeats(modules: Sequence[ast.Module]) -> None:
    """Set each number that is named after heartbeats to HEARTBEAT, in place.

    If there is none, set the pauses in the functions that are named after heartbeats.
    """
    named = [value for name, value in _assignments(modules) if HEARTBEAT_NAME.match(name)]
    for candidates in (named, _pauses_between_heartbeats(modules)):
        numbers = [node for node in candidates if _is_number(node) and _unit((node.value,) * 2, USUAL_HEARTBEATS)]
        for number in numbers:
            number.value = HEARTBEAT * _unit((number.value,) * 2, USUAL_HEARTBEATS)
        if numbers:
            return


def _pauses_between_heartbeats(modules: Sequence[ast.Module]) -> Iterator[ast.expr]:
    for function in (node for module in modules for node in ast.walk(module)):
        if isinstance(function, ast.FunctionDef) and HEARTBEAT_NAME.match(function.name):
            for call in ast.walk(function):
                if isinstance(call, ast.Call) and last_name(call.func) in ("sleep", "wait", "Timer"):
                    yield from (*call.args, *(keyword.value for keyword in call.keywords))


class _Timeouts(ast.NodeTransformer):
    """Replaces the random election timeouts."""

    def __init__(self, constants: dict[str, ast.expr]) -> None:
        self._constants = constants

    def visit(self, node: ast.AST) -> ast.AST:
        terms = list(_terms(node))  # of `now + 0.4 + random() * 0.4`, the last two are the timeout
        known = [term for term in terms if self._range(term)]
        times = self._range(_sum(known)) if known else None
        if times is None or times[0] == times[1]:
            return self.generic_visit(node)
        if not (unit := _unit(times, USUAL_TIMEOUTS)):
            return node
        draw = next(call.func for term in known for call in ast.walk(term) if isinstance(call, ast.Call))
        generator = ast.unparse(draw.value) if isinstance(draw, ast.Attribute) else "__import__('random')"
        timeout = f"{generator}.uniform{tuple(unit * seconds for seconds in ELECTION_TIMEOUT)}"
        return _sum([*(term for term in terms if term not in known), ast.parse(timeout, mode="eval").body])

    def _range(self, node: ast.AST) -> Range | None:
        """Return the least and the greatest value of an expression of constants and random numbers, or None."""
        node = self._value(node)
        match node:
            case ast.Constant() if _is_number(node):
                return node.value, node.value
            case ast.BinOp() if type(node.op) in OPERATORS:
                left, right = self._range(node.left), self._range(node.right)
                if left and right and not (isinstance(node.op, ast.Div) and 0 in right):
                    values = [OPERATORS[type(node.op)](a, b) for a in left for b in right]
                    return min(values), max(values)
            case ast.Call(args=[]) if last_name(node.func) == "random":
                return 0, 1
            case ast.Call() if last_name(node.func) in ("uniform", "randint", "randrange"):
                limits = [self._range(limit) for argument in node.args for limit in self._unpack(argument)]
                if limits and all(limits):
                    return (limits[0][0], limits[1][1]) if limits[1:] else (0, limits[0][1])
        return None

    def _value(self, node: ast.AST) -> ast.AST:
        """Return the value of a named constant, or the node itself."""
        return self._constants.get(last_name(node), node)

    def _unpack(self, argument: ast.expr) -> list[ast.expr]:
        values = self._value(argument.value) if isinstance(argument, ast.Starred) else None
        return values.elts if isinstance(values, (ast.Tuple, ast.List)) else [argument]


def _assignments(modules: Sequence[ast.Module]) -> Iterator[tuple[str, ast.expr]]:
    """Yield the names that are assigned only once, and without a call, with their values."""
    nodes = [node for module in modules for node in ast.walk(module)]
    stored = [last_name(node) for node in nodes if isinstance(getattr(node, "ctx", None), ast.Store)]
    for node in nodes:
        match node:
            case ast.Assign(targets=[target], value=value) | ast.AnnAssign(target=target, value=ast.expr() as value):
                pairs = [(target, value)]
                if isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):
                    pairs = list(zip(target.elts, value.elts, strict=False))
                for name, part in ((last_name(place), part) for place, part in pairs):
                    uses = any(isinstance(inner, ast.Call) or last_name(inner) == name for inner in ast.walk(part))
                    if name and stored.count(name) == 1 and not uses:
                        yield name, part


def _unit(times: Range, usual: Range) -> int | None:
    """Return 1 if the times are usual ones in seconds, 1000 if they are in milliseconds, and otherwise None."""
    return next((unit for unit in (1, 1000) if usual[0] * unit <= times[0] and times[1] <= usual[1] * unit), None)


def _is_number(node: ast.AST) -> bool:
    return isinstance(node, ast.Constant) and type(node.value) in (int, float)


def _terms(node: ast.AST) -> Iterator[ast.AST]:
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add):
        yield from _terms(node.left)
        yield from _terms(node.right)
    else:
        yield node


def _sum(terms: Sequence[ast.AST]) -> ast.AST:
    return functools.reduce(lambda left, right: ast.BinOp(left, ast.Add(), right), terms)
