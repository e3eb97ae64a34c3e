"""Find in a solution's source the fields that a recorded line uses, and the conditions before the line."""

import ast
from collections.abc import Collection, Iterator
from itertools import pairwise

from labwatch.messages import plainly
from labwatch.source.index import Source
from labwatch.source.lines import Line, Span
from labwatch.stacks.source_files import blocks_of, head_of, name_of

Variable = tuple[str, ...]
"""The attributes on the way to a value, without indices and keys: ("peers", "next") for `self.peers[i].next`."""

Guard = tuple[Line, bool]
"""An `if` or a `while`, and the outcome that its condition must have; or a `for`, which must have an item."""

CHANGING_METHODS = {
    "add", "append", "appendleft", "clear", "difference_update", "discard", "extend", "extendleft", "insert",
    "intersection_update", "move_to_end", "pop", "popitem", "popleft", "remove", "reverse", "rotate", "setdefault",
    "sort", "subtract", "symmetric_difference_update", "update",
}  # fmt: skip
"""The methods of Python's containers that change them."""

READING_METHODS = {"copy", "get", "items", "keys", "values"}

MAX_CONDITION = 90  # characters
MAX_HELPERS = 2  # calls in a row that are followed to find the fields of an expression


class Code:
    """The fields and conditions in a source.

    `changed` has the variables that a recording has seen change. They tell which field `progress.next` is.
    """

    def __init__(self, source: Source, changed: Collection[Variable] = ()) -> None:
        self._source, self._lines, self._statement = source, source.lines, source.statement
        self._fields = {variable[0] for variable in changed if variable}
        self._inner = {each[-1]: each for each in changed if len(each) > 1 and each[-1] not in self._fields}

    def field_for(self, attributes: Variable) -> Variable:
        """Return the server's variable that some attributes of `self` mean, also in the server's other objects.

        In a class Log, `self.base` is ("log", "base"). In a class Leader, `self.raft.term` is ("term",).
        """
        for position, name in enumerate(attributes):
            if name in self._fields:
                return attributes[position:]
            if name in self._inner:
                return (*self._inner[name], *attributes[position + 1 :])
        return attributes

    def condition(self, line: Line) -> str:
        """The condition of the `if`, `while` or `wait_for` on a line, without `self.`; "" if the line is unknown."""
        test = _condition_of(self._statement(line))
        text = ast.unparse(test).replace("self.", "") if test else ""
        return text if len(text) <= MAX_CONDITION else f"{text[:MAX_CONDITION].rpartition(' ')[0]} ..."

    def operands(self, line: Line) -> dict[Span, str]:
        """The operands of a line's condition, without `self.`. Constants and the whole condition are left out."""
        test = _condition_of(self._statement(line))
        whole = test.operand if isinstance(test, ast.UnaryOp) else test
        parts = [part for part in operands_of(test) if part is not whole] if test else []
        if test and self.is_for(line):
            parts = operands_of_loop(test)
        return {span_of(part): ast.unparse(part).replace("self.", "") for part in parts if not name_of(part).isupper()}

    def parts_of_condition(self, line: Line) -> dict[str, Line]:
        """The local variables and helpers in a condition that stand for a comparison, each with its last such line."""
        test = _condition_of(self._statement(line))
        if test is None:
            return {}
        found = self.local_sources(line) if isinstance(test, ast.Name) else {}
        for node in ast.walk(test):
            name, values = "", list[ast.expr]()
            if variable := self._variable(node):
                name, values = variable[-1], self._results(variable[-1], line)
            elif isinstance(node, ast.Name | ast.Attribute):
                name, values = ast.unparse(node), list(self._assigned_values(node))
            for value in values:
                if isinstance(value, ast.Compare | ast.BoolOp):
                    found[name] = self._lines[value]
        return found

    def local_sources(self, line: Line) -> dict[str, Line]:
        """The local variables that a line reads, each with its last assignment. A loop's body counts for its test."""
        statement = self._statement(line)
        if statement is None:
            return {}
        end = statement.end_lineno if isinstance(statement, ast.While) else None
        names = (n for n in _nodes_in_head(statement) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Load))
        values = ((name.id, value) for name in names for value in self._assigned_values(name, end))
        return {name: self._lines[value] for name, value in sorted(values, key=lambda pair: pair[1].lineno)}

    def timed_waits(self, line: Line) -> list[tuple[Line, str]]:
        """The calls of `wait` in a line's function whose timeout uses variables, each with that timeout."""
        found = []
        for node in self._nodes_of_function(line):
            match node:
                case ast.Call(ast.Attribute(attr="wait"), [timeout, *_]) | ast.Call(
                    ast.Attribute(attr="wait"), [], [ast.keyword(value=timeout)]
                ) if not isinstance(timeout, ast.Constant) and not ast.unparse(timeout).isupper():
                    found.append((self._lines[node], ast.unparse(timeout).replace("self.", "")))
        return found

    def helpers(self, line: Line) -> set[str]:
        """The functions of the solution that a line calls."""
        called = {name_of(node.func) for node in _nodes_in_head(self._statement(line)) if isinstance(node, ast.Call)}
        return set(filter(self._source.piece_of(line).functions, called))

    def computing(self, line: Line) -> list[Line]:
        """The heads of the solution's functions that have run, and whose results a line stores.

        The line calls them itself, or reads a local variable that an earlier line has assigned from them.
        """
        source = self._source.piece_of(line)
        assignments = [line, *filter(source.has_run, reversed(self.local_writers(line)))]
        names = dict.fromkeys(name for each in assignments for name in sorted(self.helpers(each)))
        attributes = (node.attr for node in _nodes_in_head(self._statement(line)) if isinstance(node, ast.Attribute))
        names |= dict.fromkeys(attributes)  # some may be properties
        return [head for name in names for _, head in source.functions(name) if source.function_has_run(head)]

    def delegates(self, function: str) -> set[str]:
        """The functions that a function passes on without calling them, as to an event loop, with their helpers."""
        arguments = (argument for call, _ in self._executed_in(function, ast.Call) for argument in call.args)
        passed = (node for argument in arguments for node in getattr(argument, "elts", [argument]))
        found = [name for name in map(name_of, passed) if self._source.functions(name)]
        for name in found:  # which grows meanwhile
            helpers = {helper for _, line in self._executed_in(name, ast.Call) for helper in self.helpers(line)}
            found += helpers.difference(found)
        return set(found)

    def returns(self, function: str) -> list[Line]:
        """The `return`s of a function that have run. Those of a function to which it passes its work come first."""
        passed = {name for name in self.delegates(function) if not self._source.calls_of(name)}
        return [line for name in (*sorted(passed), function) for _, line in self._executed_in(name, ast.Return)]

    def _executed_in[N: ast.AST](self, function: str, cls: type[N]) -> list[tuple[N, Line]]:
        heads = self._source.functions(function)
        return [found for node, _ in heads for found in self._source.executed(cls, inside=node)]

    def is_setting(self, line: Line) -> bool:
        """Whether a condition reads no argument or local variable, as `if DEBUG:` does.

        `if False:` is no setting, because a student may have forgotten to switch a needed block on again.
        """
        statement = self._statement(line)
        if statement is None or isinstance(getattr(statement, "test", None), ast.Constant):
            return False
        nodes = [node for function in self._source.functions_around(statement) for node in ast.walk(function)]
        local = {node.arg for node in nodes if isinstance(node, ast.arg)}
        local |= {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
        return local.isdisjoint(self.names_read(line))

    def is_loop(self, line: Line) -> bool:
        return isinstance(self._statement(line), ast.While)

    def is_for(self, line: Line) -> bool:
        return isinstance(self._statement(line), ast.For)

    def local_writers(self, line: Line) -> list[Line]:
        """The earlier lines that assign the local variables which a line reads, even if none has run."""
        names = self.names_read(line)
        functions = self._source.functions_at(line)
        nodes = ast.walk(functions[0]) if functions else ()
        stores = (node for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store))
        return [self._lines[node] for node in stores if node.id in names and node.lineno < line.number]

    def variables_read(self, line: Line) -> list[Variable]:
        """The fields that a line reads: first itself, then through its helpers and local variables."""
        statement = self._statement(line)
        if statement is None:
            return []
        found: dict[Variable, None] = {}
        queue, seen = [(part, 0) for part in head_of(statement)], set()
        for part, depth in queue:  # which grows meanwhile
            for node in ast.walk(part):
                if node in seen:
                    continue
                seen.add(node)
                if variable := self._variable(node):
                    found[variable] = None
                    if depth < MAX_HELPERS:
                        queue += [(value, depth + 1) for value in self._results(variable[-1], line)]
                elif isinstance(node, ast.Name | ast.Attribute):
                    queue += [(value, depth) for value in self._assigned_values(node)]
        containers = {variable[:-1] for variable in found if variable[-1] in self._inner}
        return [variable for variable in found if variable not in containers]

    def variables_in_function(self, line: Line) -> list[Variable]:
        """The fields that a line's function uses itself."""
        return list(dict.fromkeys(filter(None, map(self._variable, self._nodes_of_function(line)))))

    def names_read(self, line: Line) -> list[str]:
        """The local variables that a line reads."""
        nodes = _nodes_in_head(self._statement(line))
        return list(dict.fromkeys(node.id for node in nodes if isinstance(node, ast.Name)))

    def writers(self, variable: Variable, *, of_self: bool = False) -> list[Line]:
        """The lines that may change a field; with `of_self`, only those that reach it through `self`."""
        found = []
        for node in self._lines:
            is_stored = isinstance(getattr(node, "ctx", None), ast.Store | ast.Del)
            is_changing_method = isinstance(node, ast.Attribute) and node.attr in CHANGING_METHODS
            if is_stored or is_changing_method:
                root, attributes = split_chain(node)
                is_named = variable[-1] in (attributes[-1:] if is_stored else attributes[-2:-1])
                has_wanted_root = root == "self" or not of_self
                if is_named and has_wanted_root:
                    found.append(node)
        return self._source.through_setters(self._source.lines_of(found))

    def returned(self, function: str) -> list[Variable]:
        """The fields that a function's results are computed from."""
        head = self._source.head(function)
        results = self._results(function, head) if head else []
        return [variable for value in results for variable in self.variables_read(self._lines[value])]

    def assigned_from(self, attribute: str) -> list[Variable]:
        """The fields that get a value computed from an attribute, as from `min(args.LeaderCommit, n)`."""
        return [
            self._variable(node.targets[0])
            for node in self._source.nodes(ast.Assign)
            if self._source.is_live(node)
            and any(plainly(getattr(part, "attr", "")) == plainly(attribute) for part in ast.walk(node.value))
        ]

    def guards(self, line: Line) -> list[Guard]:
        """The conditions that decide whether a function gets to a line, in the order in which it meets them."""
        found: list[Guard] = []
        statement = self._statement(line)
        for node, parent in pairwise(self._source.around(statement) if statement else ()):
            if isinstance(node, ast.FunctionDef):
                break
            before: list[Guard] = []
            for block in blocks_of(parent):
                if isinstance(node, ast.stmt) and node in block:
                    if isinstance(parent, ast.If | ast.While):
                        before.append((self._lines[parent], block is parent.body))
                    elif isinstance(parent, ast.For) and block is parent.body:
                        before.append((self._lines[parent], True))
                    before += [guard for earlier in block[: block.index(node)] for guard in self._exits(earlier)]
            found = before + found
        return found

    def leaves(self, line: Line) -> bool:
        """Whether a line is an `if` whose block ends with `return`."""
        statement = self._statement(line)
        return isinstance(statement, ast.If) and isinstance(statement.body[-1], ast.Return)

    def _exits(self, statement: ast.stmt) -> Iterator[Guard]:
        """The conditions in a statement that keep a thread from the next one, because it leaves the block or waits."""
        if isinstance(statement, ast.While) and not any(isinstance(node, ast.Break) for node in ast.walk(statement)):
            yield self._lines[statement], False
        if isinstance(statement, ast.Expr) and _condition_of(statement) and not _has_timeout(statement):
            yield self._lines[statement], True
        if isinstance(statement, ast.If) and isinstance(statement.body[-1], ast.Return | ast.Continue | ast.Break):
            yield self._lines[statement], False
        if isinstance(statement, ast.If | ast.With):
            passed = statement.orelse if isinstance(statement, ast.If) else statement.body
            for part in passed:
                yield from self._exits(part)

    def _results(self, name: str, caller: Line) -> list[ast.expr]:
        """The expressions that the functions of a name return, in the caller's piece of the solution."""
        functions = self._source.piece_of(caller).functions(name)
        returns: list[ast.Return] = []
        for function, head in functions:
            if self._source.has_run(head):
                returns += (node for node, _ in self._source.executed(ast.Return, inside=function))
            else:
                returns += self._source.likeliest(node for node in ast.walk(function) if isinstance(node, ast.Return))
        return [node.value for node in returns if node.value]

    def _nodes_of_function(self, line: Line) -> list[ast.AST]:
        """The nodes of the innermost function around a line."""
        functions = self._source.functions_at(line)
        nodes = ast.walk(functions[0]) if functions else ()
        return self._source.likeliest(node for node in nodes if node in self._lines)

    def _variable(self, node: ast.AST) -> Variable:
        """Return the attributes of a whole expression like `self.log[i].Term`, or () for any other node."""
        root, attributes = split_chain(node)
        if not attributes:
            return ()
        _, parent, *_ = self._source.around(node)
        if isinstance(parent, ast.Attribute | ast.Subscript) and parent.value is node:
            return ()
        functions = self._source.functions_around(node)
        parameters = functions[-1].args.args if functions else []
        if attributes[-1] in READING_METHODS and isinstance(parent, ast.Call):
            attributes = attributes[:-1]
        if len(attributes) == 1 and attributes[0] in self._inner:
            return self._inner[attributes[0]]
        return attributes if parameters and parameters[0].arg == root else ()

    def _assigned_values(self, name: ast.Name | ast.Attribute, end: int | None = None) -> Iterator[ast.expr]:
        """The expressions that its function assigns to a local variable, or to one like `reply.Ok`.

        Only lines before the name count, or else those up to the line `end`.
        """
        functions, chain = self._source.functions_around(name), split_chain(name)
        if not functions or chain[0] == "self":
            return
        for node in ast.walk(functions[-1]):
            if isinstance(node, ast.Assign | ast.For) and node.lineno <= (end or name.lineno - 1):
                targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                parts = (part for target in targets for part in ast.walk(target) if type(part) is type(name))
                stored = (split_chain(part) for part in parts if isinstance(getattr(part, "ctx", None), ast.Store))
                if chain in stored and self._source.is_live(node):
                    yield node.value if isinstance(node, ast.Assign) else node.iter


def _nodes_in_head(statement: ast.stmt | None) -> list[ast.AST]:
    return [node for part in head_of(statement) for node in ast.walk(part)] if statement else []


def _condition_of(statement: ast.stmt | None) -> ast.expr | None:
    """The test of a statement, the items of a `for`, or the predicate that it passes to `wait_for` as a lambda."""
    if isinstance(statement, ast.If | ast.While | ast.Assert):
        return statement.test
    if isinstance(statement, ast.For):
        return statement.iter
    for call in _nodes_in_head(statement):
        match call:
            case ast.Call(func=ast.Attribute(attr="wait_for"), args=[ast.Lambda(body=predicate), *_]):
                return predicate
    return None


def operands_of(test: ast.expr) -> list[ast.expr]:
    """Return the expressions that a condition compares or combines, without literals."""
    match test:
        case ast.BoolOp(values=parts) | ast.Tuple(elts=parts):
            return [operand for part in parts for operand in operands_of(part)]
        case ast.Compare(left, _, parts):
            return [operand for part in (left, *parts) for operand in operands_of(part)]
        case ast.UnaryOp(operand=part):
            return operands_of(part)
        case ast.Constant() | ast.Starred():
            return []
    return [test] if hasattr(test, "lineno") else []  # the race detector adds nodes without a place


def operands_of_loop(items: ast.expr) -> list[ast.expr]:
    """Return the expressions that decide how many items a `for` has, such as the limits of a `range` or a slice."""
    match items:
        case ast.Call(func=ast.Name(), args=arguments):
            return [operand for argument in arguments for operand in operands_of_loop(argument)]
        case ast.Subscript(slice=ast.Slice(lower, upper)):
            return [operand for limit in (lower, upper) if limit for operand in operands_of(limit)]
    return operands_of(items)


def span_of(node: ast.expr) -> Span:
    return node.lineno, node.col_offset, node.end_lineno or 0, node.end_col_offset or 0


def _has_timeout(statement: ast.Expr) -> bool:
    return isinstance(statement.value, ast.Call) and len(statement.value.args) + len(statement.value.keywords) > 1


def split_chain(node: ast.AST) -> tuple[str, Variable]:
    """Split `self.log[i].Term` into "self" and ("log", "Term")."""
    attributes: Variable = ()
    while isinstance(node, ast.Attribute | ast.Subscript):
        attributes = (node.attr, *attributes) if isinstance(node, ast.Attribute) else attributes
        node = node.value
    return node.id if isinstance(node, ast.Name) else "", attributes
