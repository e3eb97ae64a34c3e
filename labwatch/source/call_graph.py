"""The calls between the functions of a solution, found by their names and without running it.

    graph = CallGraph(source, "main")
    graph.way_to(line)          # the functions through which a thread gets from `main` to a line
    graph.unused_before(line)   # a function on that way that nothing calls or starts

Each result is a Line, whose `function` is a method or a top-level function. Methods of the same name count as one.
"""

import ast
from collections import defaultdict
from typing import NamedTuple

from labwatch.messages import plainly
from labwatch.source.index import Source
from labwatch.source.lines import Line, describe
from labwatch.source.liveness import computes_a_name, may_run_unmentioned, mentioned
from labwatch.stacks.source_files import name_of

MAX_WAY = 4  # functions


class Reason(NamedTuple):
    """Why no thread gets to some code, in words that name `lines`."""

    text: str
    lines: list[Line]

    def __str__(self) -> str:
        return self.text


class CallGraph:
    """`entry` is the function with which the harness starts a server."""

    def __init__(self, source: Source, entry: str) -> None:
        self.source, self.entry, self.enclosed = source, entry, source.enclosed
        self._outermost = {f.name for f in source.nodes(ast.FunctionDef) if len(source.functions_around(f)) == 1}
        classes = {cls.name for cls in source.nodes(ast.ClassDef) if _has_constructor(cls)}
        uses: dict[str, list[ast.AST]] = defaultdict(list)  # by function: the nodes that call it or pass it on
        for node, line in source.lines.items():
            if isinstance(node, ast.Constant):
                continue  # the name of an RPC, which another server handles
            name = "__init__" if mentioned(node) in classes else mentioned(node)
            if name in self._outermost and self.enclosed(line).function != name:
                uses[name].append(node)
        self._uses = defaultdict(list, {name: self._enclosed(source.lines_of(of)) for name, of in uses.items()})

    def _enclosed(self, lines: list[Line]) -> list[Line]:
        return list(map(self.enclosed, lines))

    def readers(self, attribute: str) -> list[Line]:
        """The lines that read an attribute of any object, or call a method."""
        return self._enclosed(self.source.reads(attribute))

    def starters(self, line: Line) -> list[Line]:
        """The executed lines that pass the function of this line on, as to a Thread."""
        name, calls = self.enclosed(line).function, self.source.executed(ast.Call)
        return [at for call, at in calls if name in map(name_of, [*call.args, *(k.value for k in call.keywords)])]

    def helpers(self, line: Line, passing: str = "") -> list[Line]:
        """The functions that the function of a line calls: all, or those to which it passes a certain attribute."""
        caller, found = self.enclosed(line), []
        for node in self._nodes_of_function(line):
            if isinstance(node, ast.Call) and (name := name_of(node.func)) in self._outermost - {caller.function}:
                attributes = {plainly(argument.attr) for argument in node.args if isinstance(argument, ast.Attribute)}
                if not passing or plainly(passing) in attributes:
                    heads = (head for _, head in self.source.functions(name))
                    found.append(min(heads, key=lambda head: head.file != caller.file))
        return found

    def way_to(self, line: Line) -> list[Line]:
        """The last functions on the shortest way from `entry` to a line, each with the line that leads on, or []."""
        return self._ways_to(line).get(self.entry, [])[1:][-MAX_WAY:]

    def way_from(self, start: Line, line: Line) -> list[Line]:
        """The shortest way from the function of `start` to a line, as in `way_to`; [] if there is none."""
        return self._ways_to(line).get(self.enclosed(start).function, [])

    def why_uncalled(self, lines: list[Line]) -> Reason | None:
        """Name the unused functions that keep all threads from these lines, if there are any."""
        unused = list(filter(None, map(self.unused_before, lines)))
        return Reason(f"no line calls or starts {describe(unused)}", unused) if len(unused) == len(lines) else None

    def unused_before(self, line: Line) -> Line | None:
        """The `def` of a function that leads to a line and is never used, if certainly nothing else leads there."""
        ways = self._ways_to(line)
        if any(map(self._may_run_unmentioned, ways)) or any(map(computes_a_name, self.source.nodes(ast.Call))):
            return None
        return next((self.source.head(name) for name in ways if not self._uses[name]), None)

    def _nodes_of_function(self, line: Line) -> list[ast.AST]:
        """The nodes of the outermost function around a line, in order."""
        functions = self.source.functions_at(line)
        inside = set(ast.walk(functions[-1])) if functions else set()
        return self.source.likeliest(node for node in self.source.lines if node in inside)

    def _may_run_unmentioned(self, name: str) -> bool:
        """Whether a function has run or may run without a line that calls it. A module's body is ""."""
        texts = map(mentioned, self.source.nodes(ast.Constant))
        if name not in self._outermost or name == self.entry or plainly(name) in map(plainly, texts):
            return True
        return any(may_run_unmentioned(f) or self.source.has_run(head) for f, head in self.source.functions(name))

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


def _has_constructor(cls: ast.ClassDef) -> bool:
    return any(isinstance(node, ast.FunctionDef) and node.name == "__init__" for node in cls.body)
