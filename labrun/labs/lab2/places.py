"""The functions and lines of a Raft that have a certain job, or a certain mistake.

    places = Places(source, variables)
    places.setters("commit")      # the functions that assign commitIndex, whatever the Raft calls it
    places.incrementer("term")    # the function that begins an election

Diagnoses point to these functions. If a variable was not found, there is no result, and the diagnosis names no place.
"""

from __future__ import annotations

import ast
from collections.abc import Container, Iterator

from labrpc.harness.source_files import name_of
from labrun.labs.lab2.variables import Name, Variables, is_field
from labwatch.source import Line, Source
from labwatch.source.call_graph import CallGraph
from labwatch.source.code_patterns import executed_calls
from labwatch.source.lines import distinct

RESTORING = {"ReadRaftState", "ReadState", "NewDecoder", "Decode", "loads"}


class Places(CallGraph):
    def __init__(self, source: Source, variables: Variables) -> None:
        super().__init__(source, "Make")
        self._variables = variables

    def calls(self, method: str) -> list[Line]:
        """The lines that call a method of another server. Those that have run come first."""
        return sorted(self.source.calls(method), key=lambda line: not self.source.has_run(line))

    def reply_readers(self, line: Line) -> list[Line]:
        """The other functions that get the term in the reply of an RPC, whose name is on this line.

        If the function of the line has no Call, it passes the name on. Then the solution's only Call gets the reply.
        """
        calls = self.readers("Call")
        if len(calls) == 1 and calls[0].function != self.enclosed(line).function:
            return [*calls, *self.helpers(calls[0], passing="Term")]
        return self.helpers(line, passing="Term")

    def incrementer(self, name: Name) -> Line | None:
        """A line like `self.x += 1`."""
        sums = (node for node in self.source.nodes(ast.AugAssign) if self._is_variable(node.target, name))
        return self.source.first(map(self.enclosed, self.source.lines_of(sums)))

    def setters(self, name: Name, without: Container[str] = ()) -> list[Line]:
        """The lines that assign a variable, one for each function, `without` some functions."""
        return self._accesses(name, (ast.Store,), without)

    def initialisers(self, name: Name) -> list[Line]:
        """The lines that replace a whole list or dict, such as nextIndex, one for each function."""
        stores = (node for node in self.source.nodes(ast.Attribute) if isinstance(node.ctx, ast.Store))
        lines = {self.source.lines[node][:2] for node in stores if self._is_variable(node, name)}
        return [line for line in self.setters(name) if line[:2] in lines]

    def users(self, name: Name) -> list[Line]:
        """The lines that read or assign a variable, one for each function."""
        return self._accesses(name, (ast.Store, ast.Load))

    def _accesses(self, name: Name, kinds: tuple[type, ...], without: Container[str] = ()) -> list[Line]:
        """Functions that create a server or read its saved state are left out."""
        assignments = filter(self.source.is_live, self.source.nodes(ast.Assign, ast.AnnAssign, ast.NamedExpr))
        restoring = (node for node in assignments if not RESTORING.isdisjoint(map(name_of, ast.walk(node))))
        left_out = {self.entry, "__init__", "", *map(self._function_of, restoring)}
        accesses = (
            node
            for node in self.source.lines
            if isinstance(getattr(node, "ctx", None), kinds) and self._is_variable(node, name)
            if self._function_of(node) not in left_out and self._function_of(node) not in without
        )
        return distinct(map(self.enclosed, self.source.lines_of(accesses)))

    def _function_of(self, node: ast.AST) -> str:
        return self.enclosed(self.source.lines[node]).function

    def _is_variable(self, node: ast.AST, name: Name) -> bool:
        """Whether a node is `self.x` or `self.x[i]` for a variable."""
        node = node.value if isinstance(node, ast.Subscript) else node
        return (name_of(node),) == self._variables[name][-1:] and is_field(node)

    # --- mistakes, in lines that have run (Source.executed) ---

    def unbounded_decrements(self) -> Iterator[tuple[Line, int]]:
        """Lines like `nextIndex[i] -= 2` that no other assignment to nextIndex follows in their function; and the 2."""
        last: dict[tuple[str, str], ast.AST] = {}  # by file and function
        for node, line in self.source.lines.items():
            if isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store) and self._is_variable(node, "next"):
                last[line.file, line.function] = node
        for statement, line in self.source.executed(ast.AugAssign):
            match statement:
                case ast.AugAssign(target, ast.Sub(), ast.Constant(value=int(step))) if target in last.values():
                    yield line, step

    def pauses_in_with(self) -> Iterator[Line]:
        """Lines with `sleep` or `applyCh.put` in the body of a `with`, most likely of a lock."""
        for block, _ in self.source.executed(ast.With):
            calls = self.source.executed(ast.Call, inside=block)
            yield from (line for call, line in calls if ast.unparse(call.func).endswith(("sleep", "applyCh.put")))

    def invalid_messages(self) -> Iterator[Line]:
        """Lines that construct an ApplyMsg from keywords, without CommandValid and SnapshotValid."""
        for call, line in executed_calls(self.source, "ApplyMsg"):
            given = {keyword.arg for keyword in call.keywords}
            if given and not call.args and given.isdisjoint(("CommandValid", "SnapshotValid", None)):
                yield line
