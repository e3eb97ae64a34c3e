"""The functions of a solution that have a certain job, found by names and without running it.

    places = Places(source)
    places.setters("commitIndex")       # the functions that assign it
    places.builder("RequestVoteArgs")   # the function that begins an election
    places.way_to(line)                 # the functions through which a thread gets from Make to a line

Diagnoses (labwatch.causes) point to these functions. Each result is a Line, whose `function` is a method or a top-level
function. A solution with other names gives no result, and then the diagnosis names no place.
"""

from __future__ import annotations

import ast
import re
from collections import defaultdict
from collections.abc import Iterable

from labwatch.message_fields import plainly
from labwatch.source import Line, Source

VARIABLES = {
    "currentTerm": "(curr?(ent)?)?term",
    "votes": "(num|n|granted|received)?votes(granted|received)?|votecount",
    "commitIndex": "commit(ted)?(index|idx)?",
    "matchIndex": "match(index|idx)?",
    "nextIndex": "next(index|idx)",
}
"""The names that solutions give to a variable, in lower case and without underscores."""

MAX_WAY = 4  # functions


class Places:
    ENTRY = "Make"  # the function with which the harness starts a server

    def __init__(self, source: Source) -> None:
        self._source = source
        self._functions = _outermost(source)
        self._heads = {head.function: head for _, head in reversed(self._functions)}
        self._uses: dict[str, list[Line]] = defaultdict(list)  # by function: the lines that call it or pass it on
        classes = {node.name for node, _ in source.nodes if isinstance(node, ast.ClassDef) and _has_constructor(node)}
        for node, line in source.nodes:
            if isinstance(node, (ast.Name, ast.Attribute)) and isinstance(node.ctx, ast.Load):
                name = node.id if isinstance(node, ast.Name) else node.attr
                name = "__init__" if name in classes else name
                if name in self._heads and (use := self.enclosed(line)).function != name:
                    self._uses[name].append(use)

    def enclosed(self, line: Line) -> Line:
        """The line with the name of its outermost function; a nested function counts as a part of that one."""
        for function, head in self._functions:
            if head.file == line.file and function.lineno <= line.number <= (function.end_lineno or 0):
                return line._replace(function=function.name)
        return line

    def uses(self, line: Line) -> list[Line]:
        """The lines that call or start the function of this line."""
        return self._uses[self.enclosed(line).function]

    def readers(self, attribute: str) -> list[Line]:
        """The lines that read an attribute of any object, or call a method."""
        return [self.enclosed(line) for line in self._source.reads(attribute)]

    def helpers(self, line: Line, passing: str = "") -> list[Line]:
        """The functions that the function of a line calls: all, or those to which it passes a certain attribute."""
        caller, found = self.enclosed(line), []
        for node, at in self._source.nodes:
            if isinstance(node, ast.Call) and (at.file, self.enclosed(at).function) == (caller.file, caller.function):
                attributes = {plainly(argument.attr) for argument in node.args if isinstance(argument, ast.Attribute)}
                name = ast.unparse(node.func).rpartition(".")[2]
                heads = [head for _, head in self._functions if head.function == name]
                if heads and name != caller.function and (not passing or plainly(passing) in attributes):
                    found.append(min(heads, key=lambda head: head.file != caller.file))
        return found

    def calls(self, method: str) -> list[Line]:
        """The lines that call a method of another server. Those in unused functions come last."""
        return sorted(self._source.calls(method), key=lambda line: self.unused_before(line) is not None)

    def builder(self, cls: str) -> Line | None:
        """The first line of a function that creates an object of a class."""
        calls = ((node.func, line) for node, line in self._source.nodes if isinstance(node, ast.Call))
        lines = (line for called, line in calls if ast.unparse(called).rpartition(".")[2] == cls)
        return next((self.enclosed(line) for line in lines if line.function), None)

    def setters(self, variable: str) -> list[Line]:
        """The first line of each function that assigns a key of VARIABLES."""
        return self._accesses(variable, (ast.Store,))

    def users(self, variable: str) -> list[Line]:
        """The first line of each function that reads or assigns a key of VARIABLES."""
        return self._accesses(variable, (ast.Store, ast.Load))

    def _accesses(self, variable: str, kinds: tuple[type[ast.expr_context], ...]) -> list[Line]:
        """Functions that create a server or read its saved state are left out."""
        left_out = {self.ENTRY, "__init__", *(line.function for line in self.readers("ReadRaftState"))}
        found: dict[str, Line] = {}
        for node, line in self._source.nodes:
            is_access = isinstance(node, (ast.Attribute, ast.Subscript)) and isinstance(node.ctx, kinds)
            if is_access and re.fullmatch(VARIABLES[variable], plainly(_own_attribute(node))):
                found.setdefault(self.enclosed(line).function, self.enclosed(line))
        return [line for function, line in found.items() if function and function not in left_out]

    def reply_readers(self, line: Line) -> list[Line]:
        """The other functions that get the term in the reply of an RPC, whose name is on this line.

        If the function of the line has no Call, it passes the name on. Then the solution's only Call gets the reply.
        """
        calls = self.readers("Call")
        if len(calls) == 1 and calls[0].function != self.enclosed(line).function:
            return [*calls, *self.helpers(calls[0], passing="Term")]
        return self.helpers(line, passing="Term")

    def way_to(self, line: Line) -> list[Line]:
        """The last functions on the shortest way from Make to a line, each with the line that leads on. May be []."""
        return self._ways_to(line).get(self.ENTRY, [])[1:][-MAX_WAY:]

    def unused_before(self, line: Line) -> Line | None:
        """The `def` of a function that leads to a line and is never used, if Make does not lead to this line."""
        ways = self._ways_to(line)
        if self.ENTRY in ways or "" in ways:  # "": a table of functions, for example
            return None
        unused = (self._heads[name] for name in ways if name in self._heads and not self._uses[name])
        return next((head for head in unused if not self._may_be_called_by_name(head.function)), None)

    def _may_be_called_by_name(self, name: str) -> bool:
        """Whether the lab, Python or `getattr` may call a function that no line mentions."""
        is_decorated = any(function.decorator_list for function, _ in self._source.functions(name))
        is_hook = name[0].isupper() or name == "run" or name.endswith("__")
        return is_hook or is_decorated or any(self._source.calls(name))

    def _ways_to(self, line: Line) -> dict[str, list[Line]]:
        """By function: the shortest way from there to a line."""
        line = self.enclosed(line)
        ways, queue = {line.function: [line]}, [line.function]
        for function in queue:
            for use in self._uses[function]:
                if use.function not in ways:
                    ways[use.function] = [use, *ways[function]]
                    queue.append(use.function)
        return ways


def _outermost(source: Source) -> list[tuple[ast.FunctionDef, Line]]:
    nested = {inner for function, _ in source.functions() for inner in ast.walk(function) if inner is not function}
    return [(function, head) for function, head in source.functions() if function not in nested]


def _has_constructor(cls: ast.ClassDef) -> bool:
    return any(isinstance(node, ast.FunctionDef) and node.name == "__init__" for node in cls.body)


def _own_attribute(node: ast.AST) -> str:
    """The `x` of `self.x` or `self.x[i]`, or "". Fields of messages do not count."""
    target = node.value if isinstance(node, ast.Subscript) else node
    if isinstance(target, ast.Attribute) and ast.unparse(target.value).partition(".")[0] in ("self", "rf"):
        return target.attr
    return ""


def distinct(lines: Iterable[Line | None]) -> list[Line]:
    """The first line of each function."""
    first: dict[tuple[str, str], Line] = {}
    for line in filter(None, lines):
        first.setdefault((line.file, line.function), line)
    return list(first.values())


def describe(lines: Iterable[Line | None]) -> str:
    """Name the functions of some lines, each once: "ticker (raft.py:20) and stand (raft.py:31)". "" for none."""
    *most, last = [f"{line.function} ({line})" for line in distinct(lines)] or [""]
    return f"{', '.join(most)} and {last}" if most else last
