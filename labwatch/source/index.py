"""The index of a solution's source: its nodes by path and by class, and which of them have run.

    source = Source([Path("myraft.py")], [Path("server.py"), Path("client.py")], ran=recording.ran)
    source.head("Get")              # server.py:90, the line of its `def`
    source.pieces[1].reads("mu")    # the lines of the second piece that read an attribute
    source.executed(ast.Return)     # the nodes that may be blamed

A search leaves out dead code (labwatch.source.liveness), unless it finds nothing else. So an empty result means that
no line matches.
"""

import ast
import functools
import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from labwatch.messages import plainly
from labwatch.source.lines import Line
from labwatch.source.liveness import first_statement, live_statements, never_true_branches
from labwatch.source.match_statements import without_match
from labwatch.stacks.source_files import SourceFile, is_docstring, name_of, read_source, short_name

Ran = Mapping[str, set[tuple[int, int]]]
"""By the path of each loaded file: the line and column of each statement that has begun to run."""


class Source:
    """The files of a solution's pieces, such as a library and a service that builds on it.

    `ran` comes from a recording of the trial. Without it, only the lines in `seen` are known to have run: the paths and
    numbers of lines on a stack.
    """

    def __init__(self, *pieces: Iterable[Path], ran: Ran | None = None, seen: Iterable[tuple[str, int]] = ()) -> None:
        self._pieces = [[os.path.abspath(file) for file in piece] for piece in pieces]
        self.paths = list(dict.fromkeys(path for piece in self._pieces for path in piece))
        self.whole = self  # of which this source is a piece
        self._ran, self._seen = ran, list(seen)
        self._names: dict[str, tuple[str, str]] = {}  # by a path in any spelling: the index's path, and the short name

    @functools.cached_property
    def pieces(self) -> list[Source]:
        pieces = [Source(map(Path, paths)) for paths in self._pieces]
        for piece in pieces:
            piece.whole = self.whole
        return pieces

    def piece_of(self, line: Line) -> Source:
        return next((piece for piece in self.pieces if piece.has_file(line.file)), self)

    def has_file(self, path: str) -> bool:
        return path in self.paths

    def line(self, path: str, number: int, function: str = "") -> Line:
        """Return a line of any file, such as one on a stack, with a name that no other file of the solution has."""
        whole = self.whole
        if path not in whole._names:
            known = (each for each in whole.paths if os.path.realpath(each) == os.path.realpath(path))
            own = path if path in whole.paths else next(known, path)
            whole._names[path] = own, short_name(own, whole.paths)
        own, name = whole._names[path]
        return Line(own, number, function, name)

    # --- nodes ---

    @functools.cached_property
    def _files(self) -> dict[str, SourceFile]:
        if self.whole is self:
            return {path: without_match(read_source(path)) for path in self.paths}
        return {path: self.whole._files[path] for path in self.paths}

    @functools.cached_property
    def lines(self) -> dict[ast.AST, Line]:
        """The line of each node."""
        return {
            node: self.line(path, getattr(node, "lineno", 0), function)
            for path, file in self._files.items()
            for node, function in file.nodes.items()
        }

    @functools.cached_property
    def _by_class(self) -> dict[type, list[ast.AST]]:
        found = defaultdict(list)
        for node in self.lines:
            found[type(node)].append(node)
        return found

    def nodes[N: ast.AST](self, *classes: type[N]) -> list[N]:
        """Return the nodes of some classes, also in dead code."""
        return [node for cls in classes for node in self._by_class[cls] if isinstance(node, cls)]

    def around(self, node: ast.AST) -> Iterator[ast.AST]:
        """Yield a node and the nodes that contain it, innermost first."""
        return self._files[self.lines[node].file].around(node)

    def functions_around(self, node: ast.AST) -> list[ast.FunctionDef]:
        return [each for each in self.around(node) if isinstance(each, ast.FunctionDef)]

    def statement(self, line: Line, column: int = 0) -> ast.stmt | None:
        return self._files[line.file].statement_at(line.number, column) if line.file in self._files else None

    def functions_at(self, line: Line) -> list[ast.FunctionDef]:
        """Return the functions around a line, innermost first."""
        statement = self.statement(line)
        return self.functions_around(statement) if statement else []

    def is_inside(self, line: Line, block: type[ast.stmt]) -> bool:
        """Whether a line lies in a kind of block, such as ast.While, or begins one."""
        statement = self.statement(line)
        return statement is not None and any(isinstance(node, block) for node in self.around(statement))

    def enclosed(self, line: Line) -> Line:
        """Return the line with the name of its outermost function; a nested function counts as a part of that one."""
        functions = self.functions_at(line)
        return line._replace(function=functions[-1].name) if functions else line

    def is_in_setter(self, line: Line) -> bool:
        """Whether a line is in a method that only stores its arguments in fields, as in `self.term = term`."""
        functions = self.functions_at(line)
        return bool(functions) and _is_setter(functions[0])

    def through_setters(self, lines: Iterable[Line]) -> list[Line]:
        """Replace each line in a setter by the lines that call this setter, because the callers choose the value."""
        found = []
        for line in lines:
            callers = []
            if self.is_in_setter(line):
                setter = self.functions_at(line)[0]
                # A property's setter has no calls. Its callers assign to its name.
                stores = [node for node in self.attributes(setter.name) if isinstance(node.ctx, ast.Store)]
                callers = self.lines_of(stores) if setter.decorator_list else self.calls_of(setter.name)
            found += callers or [line]
        return found

    def outside_lambda(self, line: Line) -> Line:
        """Return a line of a lambda with the name of the function around it."""
        statement = self.statement(line) if line.function == "<lambda>" else None
        return self.lines[statement]._replace(number=line.number) if statement else line

    # --- which code has run ---

    @functools.cached_property
    def _known_to_have_run(self) -> set[ast.stmt]:
        places = [(path, *place) for path, places in (self._ran or {}).items() for place in places]
        places += [(path, number, 0) for path, number in self._seen]
        lines = ((self.line(path, number), column) for path, number, column in places)
        found = (self._files[at.file].statement_at(at.number, column) for at, column in lines if at.file in self._files)
        return set(filter(None, found))

    @functools.cached_property
    def _live(self) -> set[ast.stmt]:
        loaded = self.paths if self._ran is None else {self.line(path, 0).file for path in self._ran}
        files = [file for path, file in self._files.items() if path in loaded]
        return live_statements(files, self._known_to_have_run, is_complete=self._ran is not None)

    @functools.cached_property
    def _switched_off(self) -> set[ast.AST]:
        return {each for branch in never_true_branches(list(self._files.values())) for each in branch.body}

    def _statement_of(self, node: ast.AST) -> ast.stmt:
        """Return the statement that runs if a node does. A function runs if its body does."""
        statement = next(each for each in self.around(node) if isinstance(each, ast.stmt))
        return first_statement(statement) if isinstance(node, ast.FunctionDef) else statement

    def has_run(self, line: Line, column: int = 0) -> bool:
        """Whether a line is known to have run in the trial. Only then may a message blame it as a fact."""
        statement = self.whole.statement(line, column)
        return statement is not None and self.whole._statement_of(statement) in self.whole._known_to_have_run

    def function_has_run(self, line: Line) -> bool:
        """Whether the function around a line is known to have run."""
        functions = self.whole.functions_at(line)
        return bool(functions) and self.has_run(self.whole.lines[functions[0]])

    def is_live(self, node: ast.AST) -> bool:
        return self._statement_of(node) in self.whole._live

    def executed[N: ast.AST](self, *classes: type[N], inside: ast.AST | None = None) -> Iterator[tuple[N, Line]]:
        """Yield the nodes that have run; without a recording, those that may have run (see `has_run`).

        With `inside`, yield only the nodes in that function or block, without those of the functions in it.
        """
        whole = self.whole
        statements = whole._live if whole._ran is None else whole._known_to_have_run
        for node in self.nodes(*classes) if inside is None else _own_nodes(inside):
            if isinstance(node, classes) and node in self.lines and self._statement_of(node) in statements:
                yield node, self.lines[node]

    def likeliest[N: ast.AST](self, nodes: Iterable[N]) -> list[N]:
        """Return the nodes in live code; else those in unused functions, which may have been forgotten; else all."""
        nodes = list(nodes)
        switched_off = self.whole._switched_off
        return (
            list(filter(self.is_live, nodes)) or [n for n in nodes if switched_off.isdisjoint(self.around(n))] or nodes
        )

    def lines_of(self, nodes: Iterable[ast.AST]) -> list[Line]:
        """Return the lines of the `likeliest` nodes."""
        return [self.lines[node] for node in self.likeliest(nodes)]

    def first(self, lines: Iterable[Line]) -> Line | None:
        """Return the first line that has run, or else the first one."""
        return min(lines, key=lambda line: not self.has_run(line), default=None)

    # --- searching ---

    def functions(self, *names: str) -> list[tuple[ast.FunctionDef, Line]]:
        """The functions and methods with one of these names."""
        found = self.likeliest(function for function in self.nodes(ast.FunctionDef) if function.name in names)
        return [(function, self.lines[function]) for function in found]

    def head(self, *names: str) -> Line | None:
        """The `def` of a function with one of these names."""
        return self.first(line for _, line in self.functions(*names))

    def calls(self, method: str) -> list[Line]:
        """The lines that name a method as Call expects it, "Server.Method".

        If each Call has a string as its first argument, other strings do not count.
        """
        arguments = [call.args[0] for call in self.nodes(ast.Call) if name_of(call.func) == "Call" and call.args]
        direct = [argument for argument in arguments if isinstance(argument, ast.Constant)]
        are_all_direct = len(direct) == len(self.attributes("Call")) > 0  # a thread may also get Call as its target
        constants = direct if are_all_direct else self.nodes(ast.Constant)
        texts = ((node, node.value) for node in constants if isinstance(node.value, str) and " " not in node.value)
        return self.lines_of(node for node, text in texts if plainly(text.rpartition(".")[2]) == plainly(method))

    def calls_of(self, name: str) -> list[Line]:
        """The lines that call a function, a method or a class."""
        return self.lines_of(call for call in self.nodes(ast.Call) if name_of(call.func) == name)

    def uses(self, name: str) -> list[Line]:
        """The lines that call a function or method, or pass it on."""
        return self.lines_of(node for node in self.nodes(ast.Attribute, ast.Name) if name_of(node) == name)

    def reads(self, attribute: str) -> list[Line]:
        """The lines that read an attribute of any object, or call a method."""
        return self.lines_of(node for node in self.attributes(attribute) if isinstance(node.ctx, ast.Load))

    def sets(self, attribute: str) -> list[Line]:
        """The lines that assign an attribute of another object than `self`."""
        stored = (node for node in self.attributes(attribute) if isinstance(node.ctx, ast.Store))
        return self.lines_of(node for node in stored if ast.unparse(node.value) != "self")

    def attributes(self, name: str) -> list[ast.Attribute]:
        return [node for node in self.nodes(ast.Attribute) if node.attr == name]


def _is_setter(function: ast.FunctionDef) -> bool:
    parameters = {parameter.arg for parameter in function.args.args[1:]}  # without self
    statements = [statement for statement in function.body if not is_docstring(statement)]
    if function.name.startswith("__") or not statements:
        return False
    for statement in statements:
        match statement:
            case ast.Assign([ast.Attribute() | ast.Subscript()], ast.Name(name)) if name in parameters:
                continue
        return False
    return True


def _own_nodes(parent: ast.AST) -> Iterator[ast.AST]:
    for child in ast.iter_child_nodes(parent):
        yield child
        if not isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            yield from _own_nodes(child)
