"""The functions and lines of a Raft that have a certain job, or a certain mistake.

    places = Places(source, variables, history)
    places.handler("vote")        # RequestVote, whatever the Raft calls it
    places.setters("commit")      # the functions that assign commitIndex
    places.election()             # the function that begins an election

Diagnoses point to these functions. If a variable was not found, there is no result, and the diagnosis names no place.
"""

import ast
import re
from collections.abc import Container, Iterator

from labrun.labs.raft.apply_channel import lines_that_use_channel
from labrun.labs.raft.model.history import HANDLERS, History
from labrun.labs.raft.model.message_fields import kind_of
from labrun.labs.raft.variables import Name, Variables, is_field
from labwatch.source import Line, Source
from labwatch.source.call_graph import CallGraph
from labwatch.source.code_patterns import executed_calls
from labwatch.source.lines import distinct
from labwatch.stacks.source_files import name_of

METHOD = re.compile(r"\w+\.\w+")  # as Call expects it
RESTORING = {"ReadRaftState", "ReadState", "NewDecoder", "Decode", "loads"}


class Places(CallGraph):
    """A `kind` of RPC is a key of HANDLERS."""

    def __init__(self, source: Source, variables: Variables, history: History) -> None:
        super().__init__(source, "Make")
        self._variables = variables
        self._history = history

    # --- RPCs ---

    def method(self, kind: str) -> str:
        """The solution's name for an RPC: the one that it has sent, or one in its source that the rules accept."""
        if call := next(self._history.calls_of(kind), None):
            return call.sent.method_name
        texts = {node: node.value for node in self.source.nodes(ast.Constant) if isinstance(node.value, str)}
        named = (node for node, text in texts.items() if METHOD.fullmatch(text) and kind_of(text) == kind)
        written = self.source.likeliest(named)
        return texts[written[0]].rpartition(".")[2] if written else HANDLERS[kind]

    def handler(self, kind: str) -> Line | None:
        return self.source.head(self.method(kind))

    def calls(self, method: str) -> list[Line]:
        """The lines that call a method of another server. Those that have run come first."""
        return sorted(self.source.calls(method), key=lambda line: not self.source.has_run(line))

    def call_sites(self, kind: str) -> list[Line]:
        return self.calls(self.method(kind))

    def call_site(self, kind: str) -> Line | None:
        return next(iter(self.call_sites(kind)), None)

    def way_to_call(self, kind: str) -> list[Line]:
        """The Call of an RPC, and the functions that lead there."""
        line = self.call_site(kind)
        return [line, *reversed(self.way_to(line)[:-1])] if line else []

    def after_call(self, kind: str) -> list[Line]:
        """The Call of an RPC, and the other functions that get the term in its reply.

        If the function that names the RPC has no Call, it passes the name on. Then the only Call gets the reply.
        """
        line, calls = self.call_site(kind), self.readers("Call")
        if line is None:
            return []
        if len(calls) == 1 and calls[0].function != self.enclosed(line).function:
            return [line, *calls, *self.helpers(calls[0], passing="Term")]
        return [line, *self.helpers(line, passing="Term")]

    # --- jobs ---

    def election(self) -> Line | None:
        """A line in the function that begins an election: it increments the term, or else it creates the requests."""
        sums = (node for node in self.source.nodes(ast.AugAssign) if self._is_variable(node.target, "term"))
        lines, first = self.source.lines_of(sums), next(self._history.calls_of("vote"), None)
        if first and not lines:
            lines = self.source.calls_of(first.sent.request.args_type.__name__)
        return self.source.first(line for line in map(self.enclosed, lines) if line.function)

    def term_adopters(self) -> list[Line]:
        """The functions that assign currentTerm, without RPC handlers and the function that begins an election."""
        left_out = set(map(self.method, HANDLERS))
        if election := self.election():
            left_out.add(election.function)
        return [line for line in self.setters("term") if line.function not in left_out]

    def leader_setters(self, name: Name) -> list[Line]:
        """The functions with which a leader assigns a variable, as far as this trial needs them."""
        left_out = set(map(self.method, HANDLERS))
        if not any(self._history.calls_of("install")):
            left_out |= {self.enclosed(line).function for line in self.call_sites("install")}
        return self.setters(name, left_out)

    def committing(self) -> list[Line]:
        """The functions with which a leader replaces the whole of nextIndex, counts replicas, and commits."""
        return [*self._initialisers(), *self.leader_setters("match"), *self.leader_setters("commit")]

    def counting(self) -> list[Line]:
        """The functions with which a leader updates matchIndex after its election."""
        initialisers = {line.function for line in self._initialisers()}
        return [line for line in self.leader_setters("match") if line.function not in initialisers]

    def _initialisers(self) -> list[Line]:
        """The functions that replace the whole of nextIndex."""
        stores = (node for node in self.source.nodes(ast.Attribute) if isinstance(node.ctx, ast.Store))
        replacing = {self.source.lines[node].location for node in stores if self._is_variable(node, "next")}
        return [line for line in self.setters("next") if line.location in replacing]

    def saves(self) -> list[Line]:
        """The functions that pass data to the persister, or that have the usual names for this."""
        lines = [line for method in ("Save", "SaveRaftState", "SaveStateAndSnapshot") for line in self.readers(method)]
        return [*lines, *(head for _, head in self.source.functions("persist", "save"))]

    def puts(self) -> list[Line]:
        """The lines that put messages on applyCh."""
        return [self.enclosed(line) for line in lines_that_use_channel("put", self.source)]

    # --- variables ---

    def setters(self, name: Name, without: Container[str] = ()) -> list[Line]:
        """The lines that assign a variable, one for each function, `without` some functions."""
        return self._accesses(name, (ast.Store,), without)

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
        lines = map(self.enclosed, self.source.through_setters(self.source.lines_of(accesses)))
        return distinct(line for line in lines if line.function not in left_out and line.function not in without)

    def _function_of(self, node: ast.AST) -> str:
        return self.enclosed(self.source.lines[node]).function

    def _is_variable(self, node: ast.AST, name: Name) -> bool:
        """Whether a node is `self.x` or `self.x[i]` for a variable."""
        node = node.value if isinstance(node, ast.Subscript) else node
        return (name_of(node),) == self._variables[name][-1:] and is_field(node)

    # --- mistakes, in lines that have run (Source.executed) ---

    def pauses_in_with(self) -> Iterator[Line]:
        """Lines with `sleep` or `applyCh.put` in the body of a `with`, most likely of a lock."""
        puts = {line.location for line in self.puts()}
        for block, _ in self.source.executed(ast.With):
            for call, line in self.source.executed(ast.Call, inside=block):
                if name_of(call.func) == "sleep" or line.location in puts:
                    yield line

    def invalid_messages(self) -> Iterator[Line]:
        """Lines that construct an ApplyMsg from keywords, without CommandValid and SnapshotValid."""
        for call, line in executed_calls(self.source, "ApplyMsg"):
            given = {keyword.arg for keyword in call.keywords}
            if given and not call.args and given.isdisjoint(("CommandValid", "SnapshotValid", None)):
                yield line
