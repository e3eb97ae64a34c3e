"""Record which statements have run in one visit (labwatch.state.visits), so that an excerpt can mark the others.

    def f(): A                  def f(): _t0 = bytearray(n); _t0[slot] = 1; A
    for x in items: B           for x in items: _t1 = bytearray(n); _t0[slot] = _t1[slot] = 1; B
    while TEST: B               while (_t1 := bytearray(n)) and TEST: _t0[slot] = _t1[slot] = 1; B

Each call of a function, and each round of a loop, has a flag for each statement of the function. The flags are local
variables, so they vanish with their frame unless the recorder keeps them for an event of that visit.
"""

import ast
from collections.abc import Callable, Container, Iterable, Iterator
from types import FrameType
from typing import NamedTuple

from labwatch.source.lines import Line
from labwatch.stacks.source_files import blocks_of, is_docstring
from labwatch.state.visits import LOOPS, Visit, Visits, function_around

NEW_FLAGS = "_labsim_trace_new"  # the builtin that an instrumented module needs, which is `bytearray`
SCOPES = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


class Trace(NamedTuple):
    """The statements that have run in one call, or in one round of a loop."""

    function: str
    flags: bytes | bytearray  # by the statements' slots
    caller: Line | None = None  # of a call: the solution's line that has made it
    visit_of_caller: Visit = ()


class Traces:
    """The traces of the visits to which a recording refers."""

    def __init__(self) -> None:
        self._traces: dict[tuple[str, int], Trace] = {}  # by the file, and the number of the call or the round

    def of(self, line: Line, visit: Visit) -> list[Trace]:
        """Return the traces of a call and of its rounds, or [] if the visit is unknown."""
        traces = [self._traces.get((line.file, number)) for number in visit]
        return [trace for trace in traces if trace] if all(traces) else []

    def visit_of_caller(self, line: Line, visit: Visit, caller: Line) -> Visit:
        """Return the visit in which a line further out on the stack has led to a visit; () if that is unknown."""
        while traces := self.of(line, visit[:1]):
            if traces[0].caller is None:
                break
            line, visit = traces[0].caller, traces[0].visit_of_caller
            if line.location == caller.location:
                return visit
        return ()

    def keep(self, frames: Iterable[FrameType], visits: Visits, line_of: Callable[[FrameType], Line]) -> None:
        """Keep the traces of a thread's frames in the solution, of which the innermost one comes first."""
        callee = None  # the key of a new call, whose caller is the next frame
        for frame in frames:
            if function_around(frame) is not frame:  # a lambda has no statements
                continue
            line, visit = line_of(frame), visits.of(frame)
            if callee is not None:
                self._traces[callee] = self._traces[callee]._replace(caller=line, visit_of_caller=visit)
            if not visit or (line.file, visit[-1]) in self._traces:
                return  # an earlier event of this round has kept it, and its callers
            is_new_call = (line.file, visit[0]) not in self._traces
            variables = frame.f_locals
            for depth, number in enumerate(visit):
                flags = variables.get(_variable(depth))
                if flags is None:  # the frame is no instrumented function's, so its visit is an earlier frame's
                    return
                self._traces.setdefault((line.file, number), Trace(line.function, flags))
            if not is_new_call:
                return  # an earlier round has kept the callers
            callee = line.file, visit[0]

    def freeze(self) -> None:
        """Ignore the statements that run from now on, as when the clean-up wakes a waiting thread."""
        for key, trace in self._traces.items():
            self._traces[key] = trace._replace(flags=bytes(trace.flags))


def slots_of(function: ast.FunctionDef, statements: Iterable[ast.stmt]) -> dict[ast.stmt, int]:
    """Number some statements of a function by their places, which are the same in an instrumented tree.

    A line has a slot for its first statement, and one for the others, such as the `return` of `if done: return`.
    """
    first_column: dict[int, int] = {}  # by line
    slots = {}
    for statement in sorted(statements, key=lambda statement: statement.col_offset):
        is_first = first_column.setdefault(statement.lineno, statement.col_offset) == statement.col_offset
        slots[statement] = 2 * max(0, statement.lineno - function.lineno) + (0 if is_first else 1)
    return slots


def statements_in(node: ast.AST) -> Iterator[ast.stmt]:
    """Yield the statements in the blocks of a node at any depth, without those of nested functions and classes."""
    for block in blocks_of(node):
        for statement in block:
            yield statement
            if not isinstance(statement, SCOPES):
                yield from statements_in(statement)


def add_trace_hooks(tree: ast.Module, own: Container[ast.AST]) -> None:
    """Instrument a module's functions. `own` has their statements from before any other hooks were added."""
    for function in [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]:
        statements = [each for each in statements_in(function) if each in own and not is_docstring(each)]
        _Instrumenter(slots_of(function, statements)).instrument_function(function)


class _Instrumenter:
    def __init__(self, slots: dict[ast.stmt, int]) -> None:
        self._slots = slots
        self._size = max(slots.values(), default=0) + 1

    def instrument_function(self, function: ast.FunctionDef) -> None:
        self._instrument_block(function.body, 0)
        self._begin_block(function.body, int(is_docstring(function.body[0])), 0)

    def _instrument_block(self, block: list[ast.stmt], depth: int) -> None:
        statements = block.copy()
        block.clear()
        for statement in statements:
            if statement in self._slots:
                block.append(_at(self._set_flags(self._slots[statement], depth), statement))
            block.append(statement)
            if isinstance(statement, LOOPS):
                self._instrument_loop(statement, depth + 1)
            elif not isinstance(statement, SCOPES):
                for inner in blocks_of(statement):
                    self._instrument_block(inner, depth)

    def _instrument_loop(self, loop: ast.For | ast.While, depth: int) -> None:
        self._instrument_block(loop.body, depth)
        self._instrument_block(loop.orelse, depth - 1)
        if isinstance(loop, ast.While):  # its round begins with the test
            begin = _at(ast.NamedExpr(ast.Name(_variable(depth), ast.Store()), self._new_flags()), loop.test)
            loop.test = ast.copy_location(ast.BoolOp(ast.And(), [begin, loop.test]), loop.test)
        else:
            self._begin_block(loop.body, 0, depth)

    def _begin_block(self, block: list[ast.stmt], position: int, depth: int) -> None:
        begin = ast.Assign([ast.Name(_variable(depth), ast.Store())], self._new_flags())
        block.insert(position, _at(begin, block[min(position, len(block) - 1)]))

    def _new_flags(self) -> ast.expr:
        return ast.Call(ast.Name(NEW_FLAGS, ast.Load()), [ast.Constant(self._size)], [])

    def _set_flags(self, slot: int, depth: int) -> ast.stmt:
        variables = [ast.Name(_variable(each), ast.Load()) for each in range(depth + 1)]
        return ast.Assign([ast.Subscript(each, ast.Constant(slot), ast.Store()) for each in variables], ast.Constant(1))


def _variable(depth: int) -> str:
    return f"_labsim_trace_{depth}"  # labsim.race.added_names hides the names that begin with `_labsim_`


def _at[N: ast.AST](added: N, place: ast.stmt | ast.expr) -> N:
    """Put added code on the first line of other code, so that a debugger meets no further line."""
    for node in ast.walk(added):
        ast.copy_location(node, ast.Pass(lineno=place.lineno, col_offset=0, end_lineno=place.lineno))
    return added
