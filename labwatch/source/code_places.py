"""The functions of a Raft that have a certain job, found by the names in its source.

    places = Places(source)
    places.setters("commitIndex")       # the functions that assign it
    places.incrementer("currentTerm")   # the function that begins an election

Diagnoses point to these functions. A solution with other names gives no result, and then the
diagnosis names no place.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable

from labwatch.messages import plainly
from labwatch.source.call_graph import CallGraph
from labwatch.source.lines import Line

VARIABLES = {
    "currentTerm": "(curr?(ent)?)?term",
    "votes": "(num|n|granted|received)?votes(granted|received)?|votecount",
    "commitIndex": "commit(ted)?(index|idx)?",
    "matchIndex": "match(index|idx)?",
    "nextIndex": "next(index|idx)",
}
"""The names that solutions give to a variable, in lower case and without underscores."""


class Places(CallGraph):
    def calls(self, method: str) -> list[Line]:
        """The lines that call a method of another server. Those in unused functions come last."""
        lines = self._source.calls(method)
        return sorted(lines, key=lambda line: self.unused_before(line) is not None) if len(lines) > 1 else lines

    def reply_readers(self, line: Line) -> list[Line]:
        """The other functions that get the term in the reply of an RPC, whose name is on this line.

        If the function of the line has no Call, it passes the name on. Then the solution's only Call gets the reply.
        """
        calls = self.readers("Call")
        if len(calls) == 1 and calls[0].function != self.enclosed(line).function:
            return [*calls, *self.helpers(calls[0], passing="Term")]
        return self.helpers(line, passing="Term")

    def builder(self, cls: str) -> Line | None:
        """The first line in a function that creates an object of a class."""
        calls = ((node.func, line) for node, line in self._source.nodes if isinstance(node, ast.Call))
        lines = (line for called, line in calls if ast.unparse(called).rpartition(".")[2] == cls)
        return next((self.enclosed(line) for line in lines if line.function), None)

    def incrementer(self, variable: str) -> Line | None:
        """The first line like `self.x += 1`, for a key of VARIABLES."""
        sums = ((node.target, line) for node, line in self._source.nodes if isinstance(node, ast.AugAssign))
        return next((self.enclosed(line) for target, line in sums if _is_variable(target, variable)), None)

    def setters(self, variable: str) -> list[Line]:
        """The lines that assign a key of VARIABLES, one for each function."""
        return self._accesses(variable, (ast.Store,))

    def initialisers(self, variable: str) -> list[Line]:
        """The lines that replace a whole list or dict, such as nextIndex, one for each function."""
        stores = ((node, line) for node, line in self._source.nodes if isinstance(node, ast.Attribute))
        lines = {line[:2] for node, line in stores if isinstance(node.ctx, ast.Store) and _is_variable(node, variable)}
        return [line for line in self.setters(variable) if line[:2] in lines]

    def users(self, variable: str) -> list[Line]:
        """The lines that read or assign a key of VARIABLES, one for each function."""
        return self._accesses(variable, (ast.Store, ast.Load))

    def _accesses(self, variable: str, kinds: tuple[type[ast.expr_context], ...]) -> list[Line]:
        """Functions that create a server or read its saved state are left out."""
        restoring = (line for name in ("ReadRaftState", "NewDecoder", "Decode", "loads") for line in self.readers(name))
        left_out = {self.ENTRY, "__init__", "", *(line.function for line in restoring)}
        accesses = ((node, line) for node, line in self._source.nodes if isinstance(getattr(node, "ctx", None), kinds))
        lines = (self.enclosed(line) for node, line in accesses if _is_variable(node, variable))
        return distinct(line for line in lines if line.function not in left_out)


def _is_variable(node: ast.AST, variable: str) -> bool:
    """Whether a node is `self.x` or `self.x[i]`, for a key of VARIABLES. Fields of messages do not count."""
    match node.value if isinstance(node, ast.Subscript) else node:
        case ast.Attribute(value=owner, attr=name) if re.fullmatch(VARIABLES[variable], plainly(name)):
            return ast.unparse(owner).partition(".")[0] in ("self", "rf")
    return False


def distinct(lines: Iterable[Line | None]) -> list[Line]:
    """The lines, without the later ones of the same function."""
    first: dict[tuple[str, str], Line] = {}
    for line in filter(None, lines):
        first.setdefault((line.file, line.function), line)
    return list(first.values())


def describe(lines: Iterable[Line | None]) -> str:
    """Name the functions of some lines, each once: "ticker (raft.py:20) and stand (raft.py:31)". "" for none."""
    *most, last = [f"{line.function} ({line})" if line.function else str(line) for line in distinct(lines)] or [""]
    return f"{', '.join(most)} and {last}" if most else last
