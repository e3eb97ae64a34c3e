"""Find in a solution's source the fields that a recorded line uses, and the conditions before the line."""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator

from labwatch.messages import plainly
from labwatch.source.lines import Line, Source
from labwatch.state.instrument import CHANGING_METHODS

Variable = tuple[str, ...]
"""The attributes on the way to a value, without indices and keys: ("peers", "next") for `self.peers[i].next`."""

Guard = tuple[Line, bool]
"""An `if` or a `while`, and the outcome that its condition must have."""

MAX_CONDITION = 90  # characters
MAX_HELPERS = 2  # calls in a row that are followed to find the fields of an expression


class Code:
    """The statements of some sources."""

    def __init__(self, *sources: Source) -> None:
        self._lines = {node: line for source in sources for node, line in source.nodes}
        self._parents = {child: node for node in self._lines for child in ast.iter_child_nodes(node)}
        self._statements: dict[tuple[str, int], ast.stmt] = {}  # by file and line; the innermost one
        self._functions: dict[str, list[ast.FunctionDef]] = defaultdict(list)
        for node, line in self._lines.items():
            if isinstance(node, ast.stmt):
                last = max(getattr(part, "end_lineno", 0) for part in _head(node)) if _head(node) else node.lineno
                for number in range(node.lineno, last + 1):
                    self._statements.setdefault((line.file, number), node)
            if isinstance(node, ast.FunctionDef):
                self._functions[node.name].append(node)

    def condition(self, line: Line) -> str:
        """The condition of the `if`, `while` or `wait_for` on a line, without `self.`; "" if the line is unknown."""
        test = _condition_of(self._statements.get(line[:2]))
        text = ast.unparse(test).replace("self.", "") if test else ""
        return text if len(text) <= MAX_CONDITION else f"{text[:MAX_CONDITION].rpartition(' ')[0]} ..."

    def parts_of_condition(self, line: Line) -> dict[str, Line]:
        """The local variables and helpers in a condition that stand for a comparison, each with its last such line."""
        test = _condition_of(self._statements.get(line[:2]))
        found = self.local_sources(line) if isinstance(test, ast.Name) else {}
        for node in ast.walk(test) if test else ():
            name, values = "", list[ast.expr]()
            if variable := self._variable(node):
                name, values = variable[-1], [v for f in self._functions.get(variable[-1], ()) for v in _results(f)]
            elif isinstance(node, ast.Name | ast.Attribute):
                name, values = ast.unparse(node), list(self._assigned_values(node))
            for value in values:
                if isinstance(value, ast.Compare | ast.BoolOp):
                    found[name] = self._lines[value]
        return found

    def local_sources(self, line: Line) -> dict[str, Line]:
        """The local variables that a line reads, each with its last assignment. A loop's body counts for its test."""
        statement = self._statements.get(line[:2])
        if statement is None:
            return {}
        end = statement.end_lineno if isinstance(statement, ast.While) else None
        names = (node for part in _head(statement) for node in ast.walk(part) if isinstance(node, ast.Name))
        values = ((name.id, value) for name in names for value in self._assigned_values(name, end))
        return {name: self._lines[value] for name, value in sorted(values, key=lambda pair: pair[1].lineno)}

    def timed_waits(self, line: Line) -> list[tuple[Line, str]]:
        """The calls of `wait` in a line's function whose timeout uses variables, each with that timeout."""
        found = []
        for node in self._nodes_of_function(line):
            if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "wait":
                for timeout in [*node.args, *(keyword.value for keyword in node.keywords)][:1]:
                    if not isinstance(timeout, ast.Constant) and not ast.unparse(timeout).isupper():
                        found.append((self._lines[node], ast.unparse(timeout).replace("self.", "")))
        return found

    def helpers(self, line: Line) -> set[str]:
        """The functions of the solution that a line calls."""
        statement = self._statements.get(line[:2])
        nodes = (node for part in _head(statement) for node in ast.walk(part)) if statement else ()
        calls = (node.func for node in nodes if isinstance(node, ast.Call))
        return {getattr(call, "attr", None) or getattr(call, "id", "") for call in calls} & self._functions.keys()

    def constructions(self, cls: str) -> list[Line]:
        """The lines that call a class."""
        calls = ((node.func, line) for node, line in self._lines.items() if isinstance(node, ast.Call))
        return [line for call, line in calls if cls == (getattr(call, "attr", None) or getattr(call, "id", ""))]

    def outside_lambda(self, line: Line) -> Line:
        """A line of a lambda, with the name of the function around it."""
        statement = self._statements.get(line[:2]) if line.function == "<lambda>" else None
        return line._replace(function=self._lines[statement].function) if statement else line

    def is_wait(self, line: Line) -> bool:
        """Whether a line calls `wait_for` with a lambda."""
        statement = self._statements.get(line[:2])
        return not hasattr(statement, "test") and _condition_of(statement) is not None

    def is_loop(self, line: Line) -> bool:
        return isinstance(self._statements.get(line[:2]), ast.While)

    def variables_read(self, line: Line) -> list[Variable]:
        """The fields that a line reads: first itself, then through its helpers and local variables."""
        statement = self._statements.get(line[:2])
        if statement is None:
            return []
        found: dict[Variable, None] = {}
        queue, seen = [(part, 0) for part in _head(statement)], set()
        for part, depth in queue:  # which grows meanwhile
            for node in ast.walk(part):
                if node in seen:
                    continue
                seen.add(node)
                if variable := self._variable(node):
                    found[variable] = None
                    helpers = self._functions.get(variable[-1], ()) if depth < MAX_HELPERS else ()
                    queue += [(value, depth + 1) for helper in helpers for value in _results(helper)]
                elif isinstance(node, ast.Name | ast.Attribute):
                    queue += [(value, depth) for value in self._assigned_values(node)]
        return list(found)

    def variables_in_function(self, line: Line) -> list[Variable]:
        """The fields that a line's function uses itself."""
        return list(dict.fromkeys(filter(None, map(self._variable, self._nodes_of_function(line)))))

    def names_read(self, line: Line) -> list[str]:
        """The local variables that a line reads."""
        statement = self._statements.get(line[:2])
        nodes = (node for part in _head(statement) for node in ast.walk(part)) if statement else ()
        return list(dict.fromkeys(node.id for node in nodes if isinstance(node, ast.Name)))

    def writers(self, variable: Variable, *, of_self: bool = False) -> list[Line]:
        """The lines that may change a field; with `of_self`, only those that reach it through `self`."""
        found = []
        for node, line in self._lines.items():
            is_stored = isinstance(getattr(node, "ctx", None), ast.Store | ast.Del)
            if is_stored or (isinstance(node, ast.Attribute) and node.attr in CHANGING_METHODS):
                root, attributes = _chain(node)
                is_named = variable[-1] in (attributes[-1:] if is_stored else attributes[-2:-1])
                if is_named and (root == "self" or not of_self):
                    found.append(line)
        return found

    def returned(self, function: str) -> list[Variable]:
        """The fields that a function's results are computed from."""
        results = (value for found in self._functions.get(function, ()) for value in _results(found))
        return [variable for value in results for variable in self.variables_read(self._lines[value])]

    def assigned_from(self, attribute: str) -> list[Variable]:
        """The fields that get a value computed from an attribute, as from `min(args.LeaderCommit, n)`."""
        return [
            self._variable(node.targets[0])
            for node in self._lines
            if isinstance(node, ast.Assign)
            and any(plainly(getattr(part, "attr", "")) == plainly(attribute) for part in ast.walk(node.value))
        ]

    def uses(self, name: str) -> list[Line]:
        """The lines that call a function or method, or pass it on."""
        names = ((node, line) for node, line in self._lines.items() if isinstance(node, ast.Attribute | ast.Name))
        return [line for node, line in names if name == (node.attr if isinstance(node, ast.Attribute) else node.id)]

    def guards(self, line: Line) -> list[Guard]:
        """The conditions that decide whether a function gets to a line, in the order in which it meets them."""
        found: list[Guard] = []
        node: ast.AST | None = self._statements.get(line[:2])
        while node is not None and not isinstance(node, ast.FunctionDef):
            parent = self._parents.get(node)
            before: list[Guard] = []
            for block in _blocks(parent):
                if isinstance(node, ast.stmt) and node in block:
                    if isinstance(parent, ast.If | ast.While):
                        before.append((self._lines[parent], block is parent.body))
                    before += [guard for earlier in block[: block.index(node)] for guard in self._exits(earlier)]
            found, node = before + found, parent
        return found

    def leaves(self, line: Line) -> bool:
        """Whether a line is an `if` whose block ends with `return`."""
        statement = self._statements.get(line[:2])
        return isinstance(statement, ast.If) and isinstance(statement.body[-1], ast.Return)

    def _exits(self, statement: ast.stmt) -> Iterator[Guard]:
        """The conditions in a statement that keep a thread from the next one, because it leaves the block or waits."""
        if isinstance(statement, ast.While) and not any(isinstance(node, ast.Break) for node in ast.walk(statement)):
            yield self._lines[statement], False
        if isinstance(statement, ast.Expr) and _condition_of(statement) and not _has_timeout(statement):
            yield self._lines[statement], True
        if isinstance(statement, ast.If) and isinstance(statement.body[-1], ast.Return | ast.Continue | ast.Break):
            yield self._lines[statement], False
        inner = statement.body if isinstance(statement, ast.With) else []
        for part in statement.orelse if isinstance(statement, ast.If) else inner:
            yield from self._exits(part)

    def _nodes_of_function(self, line: Line) -> Iterator[ast.AST]:
        """The nodes of the innermost function around a line."""
        statement = self._statements.get(line[:2])
        for function in self._enclosing(statement)[:1] if statement else ():
            yield from ast.walk(function)

    def _enclosing(self, node: ast.AST) -> list[ast.FunctionDef]:
        """The functions around a node, innermost first."""
        parent = self._parents.get(node)
        if parent is None:
            return []
        return [parent, *self._enclosing(parent)] if isinstance(parent, ast.FunctionDef) else self._enclosing(parent)

    def _variable(self, node: ast.AST) -> Variable:
        """Return the attributes of a whole expression like `self.log[i].Term`, or () for any other node."""
        parent = self._parents.get(node)
        if isinstance(parent, ast.Attribute | ast.Subscript) and parent.value is node:
            return ()
        root, attributes = _chain(node)
        functions = self._enclosing(node) if attributes else []
        return attributes if functions and [root] == [a.arg for a in functions[-1].args.args[:1]] else ()

    def _assigned_values(self, name: ast.Name | ast.Attribute, end: int | None = None) -> Iterator[ast.expr]:
        """The expressions that its function assigns to a local variable, or to one like `reply.Ok`.

        Only lines before the name count, or else those up to the line `end`.
        """
        for function in self._enclosing(name)[-1:] if _chain(name)[0] != "self" else ():
            for node in ast.walk(function):
                if isinstance(node, ast.Assign | ast.For) and node.lineno <= (end or name.lineno - 1):
                    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                    parts = (part for target in targets for part in ast.walk(target) if type(part) is type(name))
                    if any(isinstance(getattr(p, "ctx", None), ast.Store) and _chain(p) == _chain(name) for p in parts):
                        yield node.value if isinstance(node, ast.Assign) else node.iter


def _head(statement: ast.stmt) -> list[ast.AST]:
    """The expressions of a statement, without those in its blocks."""
    parts = ast.iter_child_nodes(statement)
    heads = (part.context_expr if isinstance(part, ast.withitem) else part for part in parts)
    return [part for part in heads if isinstance(part, ast.expr)]


def _condition_of(statement: ast.stmt | None) -> ast.expr | None:
    """The predicate that a statement passes to `wait_for` as a lambda, or else its test."""
    calls = (node for part in _head(statement) for node in ast.walk(part)) if statement else ()
    for call in calls if not hasattr(statement, "test") else ():
        match call:
            case ast.Call(func=ast.Attribute(attr="wait_for"), args=[ast.Lambda(body=predicate), *_]):
                return predicate
    return getattr(statement, "test", None)


def _has_timeout(statement: ast.Expr) -> bool:
    return isinstance(statement.value, ast.Call) and len(statement.value.args) + len(statement.value.keywords) > 1


def _blocks(node: ast.AST | None) -> Iterable[list[ast.stmt]]:
    blocks = (getattr(node, name, None) for name in ("body", "orelse", "finalbody"))
    return (block for block in blocks if isinstance(block, list))


def _results(function: ast.FunctionDef) -> list[ast.expr]:
    return [node.value for node in ast.walk(function) if isinstance(node, ast.Return) and node.value]


def _chain(node: ast.AST) -> tuple[str, Variable]:
    """Split `self.log[i].Term` into "self" and ("log", "Term")."""
    attributes: Variable = ()
    while isinstance(node, ast.Attribute | ast.Subscript):
        attributes = (node.attr, *attributes) if isinstance(node, ast.Attribute) else attributes
        node = node.value
    return node.id if isinstance(node, ast.Name) else "", attributes
