"""Number the calls of a solution's functions and the rounds of its loops, so that each visit of a line has an identity.

    def f(): BODY            def f(): _begin(0); BODY
    for x in items: BODY     for x in items: _begin(depth); BODY
    while TEST: BODY         while _begin(depth) or TEST: BODY

Times cannot tell visits apart, because several threads may run one function in the same millisecond. Each file has its
own numbers, so a repetition of a trial gets the same ones even if it instruments other files.
"""

import ast
import itertools
import sys
from collections.abc import Callable
from types import FrameType

from labwatch.stacks.source_files import is_docstring

Visit = tuple[int, ...]
"""The number of one call of a function, and then that of the latest round of each loop, the outermost loop first.

A call belongs to one thread. The visit is empty if it is unknown.
"""

LOOPS = (ast.For, ast.While)


def hook_name(path: str) -> str:
    """Return the name of a file's hook. labsim.race.added_names hides the names that begin with `_labsim_`."""
    return f"_labsim_visit in {path}"


def add_visit_hooks(tree: ast.Module, path: str) -> None:
    """Instrument a module. It then needs `Visits.hook()` as a builtin with its `hook_name`."""

    def begin(depth: int, place: ast.stmt | ast.expr) -> ast.expr:
        call = ast.Call(ast.Name(hook_name(path), ast.Load()), [ast.Constant(depth)], [])
        for node in ast.walk(call):  # on the first line, so that a debugger meets no further line
            ast.copy_location(node, ast.Pass(lineno=place.lineno, col_offset=0, end_lineno=place.lineno))
        return call

    def begin_block(block: list[ast.stmt], position: int, depth: int, place: ast.stmt) -> None:
        call = begin(depth, place)
        block.insert(position, ast.copy_location(ast.Expr(call), call))

    def instrument(node: ast.AST, depth: int) -> None:
        """`depth` is 0 outside functions, and otherwise 1 more than the number of loops around the node."""
        if isinstance(node, ast.FunctionDef):
            depth = 0
        is_counted = isinstance(node, ast.FunctionDef) or (isinstance(node, LOOPS) and depth > 0)
        for child in ast.iter_child_nodes(node):
            instrument(child, 0 if isinstance(node, ast.ClassDef) else depth + is_counted)
        if isinstance(node, ast.FunctionDef):
            position = int(is_docstring(node.body[0]))
            begin_block(node.body, position, 0, node.body[min(position, len(node.body) - 1)])
        elif isinstance(node, ast.For) and is_counted:
            begin_block(node.body, 0, depth, node.body[0])
        elif isinstance(node, ast.While) and is_counted:
            node.test = ast.copy_location(ast.BoolOp(ast.Or(), [begin(depth, node.test), node.test]), node.test)

    instrument(tree, 0)


class Visits:
    """The current visit of each running function of a solution."""

    def __init__(self) -> None:
        # By the id of a frame. A new frame with the id of a finished one replaces its entry at once.
        self._current: dict[int, Visit] = {}

    def hook(self) -> Callable[[int], None]:
        """Return the hook for one file."""
        current, numbers = self._current, itertools.count(1)

        def begin(depth: int) -> None:
            frame = id(sys._getframe(1))
            current[frame] = (*current.get(frame, ())[:depth], next(numbers))

        return begin

    def of(self, frame: FrameType) -> Visit:
        """Return the visit of a frame in an instrumented file."""
        return self._current.get(id(function_around(frame)), ())


def function_around(frame: FrameType) -> FrameType | None:
    """Return the frame itself, or for a lambda or a comprehension the frame of its nearest caller in the same file."""
    file = frame.f_code.co_filename
    caller: FrameType | None = frame
    while caller and (caller.f_code.co_name.startswith("<") or caller.f_code.co_filename != file):
        caller = caller.f_back
    return caller
