"""Lines of a solution's source, found without running it: functions, Calls, and the attributes that it sets and reads.

source = Source([Path("myraft.py")])
source.head("AppendEntries")     # myraft.py:90, the line of its `def`
source.calls("AppendEntries")    # the lines that call it on another server
source.sets("voteGranted")       # the lines that assign an attribute of that name
"""

from __future__ import annotations

import ast
import contextlib
import functools
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labwatch.messages import plainly


class Line(NamedTuple):
    """A line of a solution, and the name of the function that contains it."""

    file: str
    number: int
    function: str = ""

    def __str__(self) -> str:
        return f"{self.file}:{self.number}"

    def of(self, node: ast.AST) -> Line:
        """The line of a node in the same function."""
        return self._replace(number=getattr(node, "lineno", self.number))


class CallSite(NamedTuple):
    """A line that called another server while its thread held locks."""

    method: str
    line: Line
    server: int
    held: Sequence[str]  # names of locks, such as "mu of server 2"


class SelfDeadlock(NamedTuple):
    """A thread that waits for a lock which it already holds."""

    thread: str
    lock: str
    at: Line
    held_at: Line


class Complaint(NamedTuple):
    """A warning of labgob: its kind, the class and field that it names, and the line that caused it."""

    kind: str
    cls: str
    field: str
    line: Line


class Raised(NamedTuple):
    """The exception that ended a trial: its class and text, and the innermost line of the solution."""

    text: str
    line: Line | None


class Source:
    """The syntax of Python files. Files that cannot be read or parsed are left out."""

    def __init__(self, files: Iterable[Path]) -> None:
        self.nodes: list[tuple[ast.AST, Line]] = []  # without docstrings
        for file in files:
            with contextlib.suppress(OSError, SyntaxError, ValueError, RecursionError):
                self.nodes += _parse(file.name, file.read_bytes())

    def has_file(self, name: str) -> bool:
        return any(line.file == name for _, line in self.nodes)

    def functions(self, *names: str) -> Iterator[tuple[ast.FunctionDef, Line]]:
        """The functions and methods with one of these names, or all."""
        for node, line in self.nodes:
            if isinstance(node, ast.FunctionDef) and (not names or node.name in names):
                yield node, line

    def head(self, *names: str) -> Line | None:
        """The `def` of the first function with one of these names."""
        return next((line for _, line in self.functions(*names)), None)

    def calls(self, method: str) -> list[Line]:
        """The lines that contain a method's name as Call expects it, "Raft.AppendEntries"."""
        constants = ((node.value, line) for node, line in self.nodes if isinstance(node, ast.Constant))
        strings = ((value, line) for value, line in constants if isinstance(value, str))
        return [line for text, line in strings if plainly(text.rpartition(".")[2]) == plainly(method)]

    def reads(self, attribute: str) -> list[Line]:
        return [line for node, line in self._attributes(attribute) if isinstance(node.ctx, ast.Load)]

    def sets(self, attribute: str) -> list[Line]:
        """The lines that assign an attribute of another object than `self`."""
        stored = (found for found in self._attributes(attribute) if isinstance(found[0].ctx, ast.Store))
        return [line for node, line in stored if not (isinstance(node.value, ast.Name) and node.value.id == "self")]

    def _attributes(self, name: str) -> Iterator[tuple[ast.Attribute, Line]]:
        return ((node, line) for node, line in self.nodes if isinstance(node, ast.Attribute) and node.attr == name)


@functools.lru_cache(maxsize=8)  # every failed trial of a run needs the same files
def _parse(name: str, text: bytes) -> list[tuple[ast.AST, Line]]:
    """The nodes of a file with their lines, without docstrings."""
    nodes = []

    def add(parent: ast.AST, at: Line) -> None:
        for node in ast.iter_child_nodes(parent):
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                continue
            function = node.name if isinstance(node, ast.FunctionDef) else at.function
            line = Line(name, getattr(node, "lineno", at.number), function)
            nodes.append((node, line))
            add(node, line)

    add(ast.parse(text), Line(name, 1))
    return nodes
