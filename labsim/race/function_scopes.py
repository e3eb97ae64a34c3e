"""Which variables of a source file functions share: the variables of a function that inner functions use, too."""

import ast
from collections.abc import Iterable, Iterator
from itertools import chain

Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda
Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp


class Scope:
    """The names of a function, or of the module if there is no `parent`. Comprehensions and class bodies have no scope.

    inner     the scopes of the functions that are defined in this one
    bound     names that the function binds
    assigned  those of them that it binds by assigning to them, so that their values may change
    shared    names that inner functions use and whose values may change; in a module, those that functions assign to
    """

    def __init__(self, parent: Scope | None, body: Iterable[ast.AST], arguments: ast.arguments | None = None) -> None:
        self.parent = parent
        self.inner: dict[Function, Scope] = {}
        self.bound: set[str] = set()
        if arguments:
            self.bound = {node.arg for node in ast.walk(arguments) if isinstance(node, ast.arg)}
        self.assigned: set[str] = set()
        self._used: set[str] = set()
        self._globals: set[str] = set()
        self._nonlocals: set[str] = set()
        for node in body:
            self._collect(node, frozenset())
        self.assigned -= self._globals | self._nonlocals
        self.bound = (self.bound | self.assigned) - self._globals - self._nonlocals
        self.shared = self._shared_names()

    def _shared_names(self) -> set[str]:
        inner_scopes = list(self._scopes_inside())
        shared: set[str] = set()
        if self.parent is None:
            for scope in inner_scopes:
                shared |= scope._globals
            return shared

        changing_names = self.assigned.union(*(scope._nonlocals for scope in inner_scopes))
        for scope in inner_scopes:
            for name in changing_names & scope._used:
                if scope.owner(name) is self:  # an inner function may have another variable of the same name
                    shared.add(name)
        return shared

    def owner(self, name: str) -> Scope:
        """The function that a name's variable belongs to, or the module."""
        scope = self
        while scope.parent is not None and (name in self._globals or name not in scope.bound):
            scope = scope.parent
        return scope

    def _scopes_inside(self) -> Iterator[Scope]:
        for scope in self.inner.values():
            yield scope
            yield from scope._scopes_inside()

    def _collect(self, node: ast.AST, comprehended: frozenset[str]) -> None:
        """Collect the names in a node. Those in `comprehended` belong to comprehensions around it."""
        children = ast.iter_child_nodes(node)
        name = assigned_name(node)
        if name is not None and name not in comprehended:
            self.assigned.add(name)
        if isinstance(node, Function):
            if not isinstance(node, ast.Lambda):
                self.bound.add(node.name)
            body = [node.body] if isinstance(node, ast.Lambda) else node.body
            self.inner[node] = Scope(self, body, node.args)
            children = defaults_and_decorators(node)
        elif isinstance(node, ast.ClassDef):
            self.bound.add(node.name)
            assigned = self.assigned.copy()
            for child in children:
                self._collect(child, comprehended)
            self.assigned = assigned  # without the names that the class body binds
            return
        elif isinstance(node, Comprehension):
            targets = chain.from_iterable(ast.walk(generator.target) for generator in node.generators)
            comprehended |= {target.id for target in targets if isinstance(target, ast.Name)}
        elif isinstance(node, ast.Name) and node.id not in comprehended:
            self._used.add(node.id)
        elif isinstance(node, ast.Global):
            self._globals.update(node.names)
        elif isinstance(node, ast.Nonlocal):
            self._nonlocals.update(node.names)
        elif isinstance(node, (ast.Import, ast.ImportFrom)):
            self.bound.update((alias.asname or alias.name).partition(".")[0] for alias in node.names)
        for child in children:
            self._collect(child, comprehended)


def assigned_name(node: ast.AST) -> str | None:
    """The variable that a node itself assigns or deletes: a target, a part of a pattern, or an `except` clause."""
    match node:
        case ast.Name(id=name, ctx=ast.Store() | ast.Del()):
            return str(name)
        case ast.ExceptHandler(name=name) | ast.MatchAs(name=name) | ast.MatchStar(name=name):
            return name
        case ast.MatchMapping(rest=name):
            return name
    return None


def defaults_and_decorators(function: Function) -> Iterator[ast.expr]:
    """The expressions that are evaluated when the function is defined, except annotations."""
    yield from function.args.defaults
    yield from (default for default in function.args.kw_defaults if default is not None)
    if not isinstance(function, ast.Lambda):
        yield from function.decorator_list
