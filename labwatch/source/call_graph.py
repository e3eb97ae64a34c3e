"""The calls between the functions of a solution, found by their names and without running it.

    graph = CallGraph(source)
    graph.way_to(line)          # the functions through which a thread gets from Make to a line
    graph.unused_before(line)   # a function on that way that nothing calls or starts

Each result is a Line, whose `function` is a method or a top-level function. Methods of the same name count as one.
"""

from __future__ import annotations

import ast
from collections import defaultdict

from labwatch.messages import plainly
from labwatch.source.code_patterns import unstarted_threads
from labwatch.source.lines import Line, Source

MAX_WAY = 4  # functions


class CallGraph:
    ENTRY = "Make"  # the function with which the harness starts a server

    def __init__(self, source: Source) -> None:
        self._source = source
        self._functions = _outermost(source)
        self._heads = {head.function: head for _, head in reversed(self._functions)}
        self._uses: dict[str, list[Line]] = defaultdict(list)  # by function: the lines that call it or pass it on
        classes = {node.name for node, _ in source.nodes if isinstance(node, ast.ClassDef) and _has_constructor(node)}
        for node, line in source.nodes:
            name = "__init__" if _mentioned(node) in classes else _mentioned(node)
            if name in self._heads and (use := self.enclosed(line)).function != name:
                self._uses[name].append(use)

    def enclosed(self, line: Line) -> Line:
        """The line with the name of its outermost function; a nested function counts as a part of that one."""
        for function, head in self._functions:
            if head.file == line.file and function.lineno <= line.number <= (function.end_lineno or 0):
                return line._replace(function=function.name)
        return line

    def readers(self, attribute: str) -> list[Line]:
        """The lines that read an attribute of any object, or call a method."""
        return [self.enclosed(line) for line in self._source.reads(attribute)]

    def has_loop(self, line: Line) -> bool:
        """Whether the function of this line contains a `while`."""
        loops = (at for node, at in self._source.nodes if isinstance(node, ast.While))
        return self.enclosed(line).function in {self.enclosed(at).function for at in loops}

    def uses(self, line: Line) -> list[Line]:
        """The lines that call or start the function of this line."""
        return self._uses[self.enclosed(line).function]

    def starters(self, line: Line) -> list[Line]:
        """The lines that pass the function of this line on, as to a Thread."""
        name = self.enclosed(line).function
        calls = ((node, at) for node, at in self._source.nodes if isinstance(node, ast.Call))
        return [at for call, at in calls if name in map(_mentioned, [*call.args, *(k.value for k in call.keywords)])]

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

    def way_to(self, line: Line) -> list[Line]:
        """The last functions on the shortest way from Make to a line, each with the line that leads on. May be []."""
        return self._ways_to(line).get(self.ENTRY, [])[1:][-MAX_WAY:]

    def way_from(self, start: Line, line: Line) -> list[Line]:
        """The shortest way from the function of `start` to a line, as in `way_to`; [] if there is none."""
        return self._ways_to(line).get(self.enclosed(start).function, [])

    def unused_before(self, line: Line) -> Line | None:
        """The `def` of a function that leads to a line and is never used, if certainly nothing else leads there."""
        ways = self._ways_to(line)
        if any(map(self._may_run_unmentioned, ways)) or any(map(_computes_a_name, (n for n, _ in self._source.nodes))):
            return None
        return next((self._heads[name] for name in ways if not self._uses[name]), None)

    def unstarted_before(self, line: Line) -> Line | None:
        """A line that creates a Thread which is never started, and which is needed to get to another line."""
        threads = list(unstarted_threads(self._source))
        if not self._source.reads("start"):
            return next(iter(threads), None)
        only_uses = (self._uses[name][0][:2] for name in self._ways_to(line) if len(self._uses[name]) == 1)
        return next((thread for use in only_uses for thread in threads if thread[:2] == use), None)

    def _may_run_unmentioned(self, name: str) -> bool:
        """Whether the lab, the network or Python may call a function that no line mentions. A module's body is ""."""
        if name not in self._heads or name[0].isupper() or name == "run" or name.endswith("__"):
            return True
        is_decorated = any(function.decorator_list for function, _ in self._source.functions(name))
        texts = (node.value for node, _ in self._source.nodes if isinstance(node, ast.Constant))
        is_handler = any(isinstance(text, str) and plainly(text).endswith(plainly(f".{name}")) for text in texts)
        return is_decorated or is_handler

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


def _mentioned(node: ast.AST) -> str:
    """The name that a node reads or imports under another name, or ""."""
    match node:
        case ast.Name(id=name, ctx=ast.Load()) | ast.Attribute(attr=name, ctx=ast.Load()):
            return name
        case ast.alias(name=name, asname=str()):
            return name
        case ast.Call(func=ast.Name(id="getattr"), args=[_, ast.Constant(value=str(name)), *_]):
            return name
    return ""


def _computes_a_name(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Name(id="getattr"), args=[_, name, *_]):
            return not isinstance(name, ast.Constant)
    return False
