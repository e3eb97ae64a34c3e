"""Instrument a program for race detection: add a call before each access to data that threads may share.

The added calls are on the right. Their functions, the hooks, are in `labsim.race.access_hooks`:

    self.term                 _read(self, "term").term
    self.term = t             _write(self, "term").term = t
    self.term += f()          self.term += _augment(self, "term", f())
    self.log[i]               _get_item(_read(self, "log").log, i)
    self.log[i] = e           (x := _read(self, "log").log)[_set_item(x, i)] = e
    self.log.append(f())      _call(_read(self, "log").log, "append", f())
    for e in self.log:        for e in _whole(_read(self, "log").log):
    len(self.log)             len(_length(_read(self, "log").log))
    case Raft(term=t):        case x(term=t):                              after x = _pattern(Raft, 0, "term")
    votes += 1                votes += _assign(activation, "votes", 1)     if an inner function uses `votes`

A hook runs directly before the access, when the object, the index and the new value have been computed: the program may
take the lock while it computes them.

The race detector identifies an attribute by its object and its name. A local variable that inner functions also use has
no object, so the function that owns the variable creates an Activation in its place when it begins. For global
variables, the object is the module.

Only the bodies of functions are instrumented, because a program has no threads yet while its modules are executed. The
lookups of `mu` in `with self.mu:` and of `f` in `self.f()` are not recorded, because locks and methods hardly ever
change.
"""

import ast
from collections import deque
from types import CodeType
from typing import Any

from labsim.race.added_names import PREFIX
from labsim.race.deep_reads import STATE_METHODS
from labsim.race.function_scopes import Comprehension, Function, Scope, assigned_name, defaults_and_decorators

_Block = ast.For | ast.With | ast.ExceptHandler | ast.match_case

# Builtins and library functions are not instrumented. Instead, a hook records how they use their arguments.
_FUNCTIONS_BY_HOOK = {
    "whole": """
        all any bytearray bytes dict enumerate filter frozendict frozenset iter list map max min reversed set
        sorted sum tuple zip bisect.bisect bisect.bisect_left bisect.bisect_right collections.Counter collections.deque
        copy.copy dataclasses.replace heapq.merge heapq.nlargest heapq.nsmallest itertools.chain
        itertools.islice itertools.takewhile random.choice random.choices random.sample statistics.median
    """,
    "length": "bool len",
    "text": "print repr str",
    "deep": "dataclasses.asdict dataclasses.astuple",
    "pickled": "copy.deepcopy pickle.dumps",
    "nested": "json.dumps",
    "change": """
        bisect.insort bisect.insort_left bisect.insort_right heapq.heapify heapq.heappop heapq.heappush
        heapq.heappushpop heapq.heapreplace heapq.heapify_max heapq.heappop_max heapq.heappush_max
        heapq.heappushpop_max heapq.heapreplace_max random.shuffle
    """,
}
_HOOK_BY_FUNCTION = {name: hook for hook, names in _FUNCTIONS_BY_HOOK.items() for name in names.split()}
_DEEP_HOOKS = ("deep", "pickled", "nested")  # a new object, too, may hold shared ones
# Builtins that access attributes. A hook replaces a call that has at least this number of arguments.
_ATTRIBUTE_BUILTINS = {"getattr": 2, "setattr": 3, "delattr": 2, "hasattr": 2, "vars": 1}

_METHODS_OF_CONTAINERS = frozenset(name for cls in (bytearray, deque, dict, list, set) for name in dir(cls))
_METHODS_THAT_READ_ARGUMENTS = {
    "difference_update", "extend", "extendleft", "intersection_update", "join", "symmetric_difference_update", "update",
}  # fmt: skip


def instrument(source: bytes, path: str) -> CodeType:
    """Compile a file with the calls added. It needs the hooks as builtins."""
    tree = ast.parse(source, path)
    instrument_tree(tree)
    return compile(tree, path, "exec", dont_inherit=True)


def instrument_tree(tree: ast.Module) -> None:
    _Instrumenter(tree).instrument(tree)
    ast.fix_missing_locations(tree)


def _imports(tree: ast.Module) -> dict[str, str]:
    """Return the full names of imports, such as `heapq` or `heapq.heappush`, by the names that the file gives them."""
    found = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            found.update({alias.asname or alias.name: alias.name for alias in node.names})
        elif isinstance(node, ast.ImportFrom) and not node.level:
            found.update({alias.asname or alias.name: f"{node.module}.{alias.name}" for alias in node.names})
    return found


class _Instrumenter(ast.NodeTransformer):
    """Visits the bodies of functions. Outside of them, it only looks for functions."""

    def __init__(self, tree: ast.Module) -> None:
        self.scope = Scope(None, tree.body)
        self.imports = _imports(tree)
        self.classes: list[str] = []  # around the current node, innermost last
        self.comprehension_names: list[set[str]] = []  # the variables of each comprehension around the current node
        self.owners: dict[Scope, str] = {}  # for each function: the variable with its Activation
        self.names = 0  # how many names have been added
        self.hooks: dict[ast.AST, str] = {}  # by node that is yet to be visited: the hook for its value

    def instrument(self, node: ast.AST) -> None:
        """Instrument the functions in a node, but not the code around them, which runs before there are threads."""
        if isinstance(node, Function):
            for part in defaults_and_decorators(node):
                self.instrument(part)
            self._instrument_function(node)
            return
        if isinstance(node, ast.ClassDef):
            self.classes.append(node.name)
        for child in ast.iter_child_nodes(node):
            self.instrument(child)
        if isinstance(node, ast.ClassDef):
            self.classes.pop()

    def _instrument_function(self, node: Function) -> None:
        outer = self.scope, self.comprehension_names
        self.scope, self.comprehension_names = self.scope.inner[node], []
        if isinstance(node, ast.Lambda):
            self.scope.shared.clear()  # a lambda cannot contain the statement that creates an Activation
            node.body = self.visit(node.body)
        else:
            if self.scope.shared:
                self.owners[self.scope] = self._new_name()
            node.body = self.visit(ast.Module(node.body, [])).body  # a statement may become several
            if self.classes and node.name in (*STATE_METHODS, "default"):
                node.decorator_list.append(ast.copy_location(_load(f"{PREFIX}state_method"), node))
            if self.scope.shared:
                activation = _hook("Activation", ast.Constant(node.name))
                statement = ast.Assign([ast.Name(self.owners[self.scope], ast.Store())], activation)
                after_docstring = int(ast.get_docstring(node) is not None)
                node.body.insert(after_docstring, ast.copy_location(statement, node))
        self.scope, self.comprehension_names = outer

    def visit(self, node: ast.AST) -> Any:
        """Visit a node, and add the hook that records how its value is used, unless the value is a new object."""
        hook = self.hooks.pop(node, None)
        self.hooks.update(_hooks_for_parts(node))
        may_be_shared = isinstance(node, (ast.Name, ast.Attribute, ast.Subscript, ast.Call)) or hook in _DEEP_HOOKS
        visited = super().visit(node)
        return _hook(hook, visited, at=node) if hook and may_be_shared else visited

    def _new_name(self) -> str:
        self.names += 1
        return f"{PREFIX}{self.names}"

    def _named(self, value: ast.expr) -> tuple[ast.expr, ast.expr]:
        """Give an expression's value a name, with `:=` if it has none. Returns the expression and the name."""
        if isinstance(value, ast.Name):
            return value, _load(value.id)
        name = self._new_name()
        return ast.copy_location(ast.NamedExpr(ast.Name(name, ast.Store()), value), value), _load(name)

    def visit_Lambda(self, node: Function) -> ast.AST:
        node.args.defaults = [self.visit(d) for d in node.args.defaults]
        node.args.kw_defaults = [d and self.visit(d) for d in node.args.kw_defaults]
        if not isinstance(node, ast.Lambda):
            node.decorator_list = [self.visit(d) for d in node.decorator_list]
        self._instrument_function(node)
        return node

    visit_FunctionDef = visit_AsyncFunctionDef = visit_Lambda

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        self.instrument(node)
        return node

    def visit_TypeAlias(self, node: ast.AST) -> ast.AST:
        return node  # Python computes its value later, in a scope of its own

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        node.value = self.visit(node.value)
        if node.attr == "__dict__" and isinstance(node.ctx, ast.Load):
            return _hook("vars", node.value, at=node)
        hook = "read" if isinstance(node.ctx, ast.Load) else "write"
        node.value = _hook(hook, node.value, self._attribute_name(node), at=node)
        return node

    def _attribute_name(self, node: ast.Attribute) -> ast.Constant:
        """Return the name of an attribute at run time: Python adds the class to names such as `__log`."""
        private = node.attr.startswith("__") and not node.attr.endswith("__") and self.classes
        return ast.Constant(f"_{self.classes[-1].lstrip('_')}{node.attr}" if private else node.attr)

    def _owner(self, name: str) -> ast.expr | None:
        """Return the Activation or module that owns a shared variable; None if no other function uses the variable."""
        if any(name in names for names in self.comprehension_names):
            return None
        scope = self.scope.owner(name)
        if name not in scope.shared:
            return None
        return _hook("module") if scope.parent is None else _load(self.owners[scope])

    def visit_Name(self, node: ast.Name) -> ast.AST:
        owner = self._owner(node.id)
        if owner is None or not isinstance(node.ctx, ast.Load):
            return node
        # The condition is always true. It only lets the hook run before the variable is read.
        return ast.copy_location(ast.IfExp(_hook("read", owner, ast.Constant(node.id), at=node), node, node), node)

    def visit_NamedExpr(self, node: ast.NamedExpr) -> ast.AST:
        node.value = self._record_assignment(node.target, self.visit(node.value))
        return node

    def _record_assignment(self, target: ast.expr, value: ast.expr) -> ast.expr:
        """Return the value that is about to be assigned, inside a hook if the target is a shared variable."""
        if isinstance(target, ast.Name) and (owner := self._owner(target.id)):
            return _hook("assign", owner, ast.Constant(target.id), value, at=value)
        return value

    def _writes(self, *targets: ast.AST | None) -> list[ast.stmt]:
        """Return statements that record the writes of shared variables among the targets of another statement."""
        statements: list[ast.stmt] = []
        for node in (node for target in targets if target is not None for node in ast.walk(target)):
            if (name := assigned_name(node)) and (owner := self._owner(name)):
                statement = ast.Expr(_hook("write", owner, ast.Constant(name), at=node))
                statements.append(ast.copy_location(statement, node))
        return statements

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        value, index = self.visit(node.value), self._index(node.slice)
        if isinstance(node.ctx, ast.Load):
            return _hook("get_item", value, index, at=node)
        hook = "set_item" if isinstance(node.ctx, ast.Store) else "delete_item"
        node.value, name = self._named(value)
        node.slice = _hook(hook, name, index, at=node)
        return node

    def _index(self, node: ast.expr) -> ast.expr:
        """Return an index as an expression that can be an argument, which a slice such as `1:2` cannot."""
        if isinstance(node, ast.Slice):
            parts = (ast.Constant(None) if p is None else self.visit(p) for p in (node.lower, node.upper, node.step))
            return _hook("slice", *parts, at=node)
        if isinstance(node, ast.Tuple):
            node.elts = [self._index(part) for part in node.elts]
            return node
        index: ast.expr = self.visit(node)
        return index

    def visit_Call(self, node: ast.Call) -> ast.AST:
        called = self._full_name(node.func)
        if len(node.args) >= _ATTRIBUTE_BUILTINS.get(called, len(node.args) + 1) and not node.keywords:
            return _hook(called, *(self.visit(argument) for argument in node.args), at=node)
        hook = _HOOK_BY_FUNCTION.get(called)
        if called in ("max", "min") and len(node.args) > 1:
            hook = None  # compares the arguments with each other, and does not iterate over them
        if isinstance(node.func, ast.Attribute) and node.func.attr in _METHODS_THAT_READ_ARGUMENTS:
            hook = "whole"
        for argument in node.args:
            if hook is not None and not isinstance(argument, ast.Starred):
                self.hooks[argument] = hook
        node.args = [self.visit(argument) for argument in node.args]
        node.keywords = [self.visit(keyword) for keyword in node.keywords]
        for keyword in node.keywords:
            if hook == "nested" and keyword.arg == "default":
                keyword.value = _hook("converter", keyword.value, at=node)
        if not isinstance(node.func, ast.Attribute):
            node.func = self.visit(node.func)
            return node
        receiver = self.visit(node.func.value)
        if node.func.attr in _METHODS_OF_CONTAINERS:
            node.args = [receiver, self._attribute_name(node.func), *node.args]
            node.func = _load(f"{PREFIX}call")
        else:
            node.func.value = receiver
        return node

    def _full_name(self, function: ast.expr) -> str:
        """The full name of a builtin or an imported function; "" for a function of the program."""
        if isinstance(function, ast.Attribute) and isinstance(function.value, ast.Name):
            module = self._full_name(function.value)
            return f"{module}.{function.attr}" if module else ""
        if not isinstance(function, ast.Name) or any(function.id in names for names in self.comprehension_names):
            return ""
        owner = self.scope.owner(function.id)
        if owner.parent is None and function.id in self.imports:
            return self.imports[function.id]
        return "" if function.id in owner.bound else function.id

    def visit_For(self, node: ast.For | ast.With) -> ast.AST:
        targets = [node.target] if isinstance(node, ast.For) else [item.optional_vars for item in node.items]
        return self._visit_block(node, *targets)

    visit_With = visit_For

    def visit_ExceptHandler(self, node: ast.ExceptHandler) -> ast.AST:
        return self._visit_block(node, ast.Name(node.name, ast.Store()) if node.name else None)

    def _visit_block(self, node: _Block, *targets: ast.AST | None) -> ast.AST:
        """Visit a block whose first line assigns to these targets."""
        writes = self._writes(*targets)
        self.generic_visit(node)
        node.body = writes + node.body
        return node

    def visit_withitem(self, node: ast.withitem) -> ast.AST:
        if not isinstance(node.context_expr, ast.Attribute):  # not such as `with self.mu`
            return self.generic_visit(node)
        node.context_expr.value = self.visit(node.context_expr.value)
        node.optional_vars = node.optional_vars and self.visit(node.optional_vars)
        return node

    def _visit_comprehension(self, node: Comprehension) -> ast.AST:
        names: set[str] = set()
        self.comprehension_names.append(names)
        for generator in node.generators:
            generator.iter = self.visit(generator.iter)
            names.update(n.id for n in ast.walk(generator.target) if isinstance(n, ast.Name))
            generator.ifs = [self.visit(condition) for condition in generator.ifs]
        for name in ("key", "value", "elt"):
            if part := getattr(node, name, None):  # {**d for d in dicts} has no value
                setattr(node, name, self.visit(part))
        self.comprehension_names.pop()
        return node

    visit_ListComp = visit_SetComp = visit_DictComp = visit_GeneratorExp = _visit_comprehension

    def visit_Assign(self, node: ast.Assign) -> list[ast.stmt]:
        node.value = self.visit(node.value)
        for target in node.targets:
            node.value = self._record_assignment(target, node.value)
        writes = self._writes(*(target for target in node.targets if not isinstance(target, ast.Name)))
        node.targets = [self.visit(target) for target in node.targets]
        return [node, *writes]

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        if node.value is not None:
            node.value = self._record_assignment(node.target, self.visit(node.value))
            node.target = self.visit(node.target)
        return node

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.AST:
        target = node.target
        node.value = self.visit(node.value)
        if isinstance(target, ast.Attribute):
            target.value, obj = self._named(self.visit(target.value))
            node.value = _hook("augment", obj, self._attribute_name(target), node.value, at=node)
        elif isinstance(target, ast.Subscript):
            target.value, obj = self._named(self.visit(target.value))
            target.slice, index = self._named(self._index(target.slice))
            node.value = _hook("augment_item", obj, index, node.value, at=node)
        elif self._owner(target.id) is not None:
            node.value = self._record_assignment(target, node.value)
        else:
            node.value = _hook("change_by", _load(target.id), node.value, at=node)
        return node

    def visit_Delete(self, node: ast.Delete) -> list[ast.stmt]:
        writes = self._writes(*node.targets)
        node.targets = [self.visit(target) for target in node.targets]
        return [*writes, node]

    def visit_match_case(self, node: ast.match_case) -> list[ast.match_case]:
        """Replace the class in a pattern such as `Raft(term=t)` by one that records which attributes are read.

        The guard of another case, which never applies, computes this class just before.
        """
        before = []
        for pattern in ast.walk(node.pattern):
            if isinstance(pattern, ast.MatchClass):
                name, attributes = self._new_name(), map(ast.Constant, pattern.kwd_attrs)
                cls = _hook("pattern", self.visit(pattern.cls), ast.Constant(len(pattern.patterns)), *attributes)
                guard = ast.UnaryOp(ast.Not(), ast.List([ast.NamedExpr(ast.Name(name, ast.Store()), cls)], ast.Load()))
                before.append(ast.match_case(ast.MatchAs(), guard, [ast.Pass()]))
                pattern.cls = _load(name)
        self._visit_block(node, node.pattern)
        return [*before, node]


def _hooks_for_parts(node: ast.AST) -> dict[ast.AST, str]:
    """Return the parts of a node whose contents it reads, each with the hook for this: `if x` reads the length of x."""
    match node:
        case ast.If(test=test) | ast.While(test=test) | ast.IfExp(test=test) | ast.Assert(test=test):
            return {test: "length"}
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return {operand: "length"}
        case ast.BoolOp(values=[*all_but_last, _]):
            return dict.fromkeys(all_but_last, "length")
        case ast.match_case(guard=ast.expr() as guard):
            return {guard: "length"}
        case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp():
            conditions = {condition: "length" for generator in node.generators for condition in generator.ifs}
            read = [generator.iter for generator in node.generators]
            if isinstance(node, ast.DictComp) and node.value is None:  # {**d for d in dicts}
                read.append(node.key)
            return conditions | dict.fromkeys(read, "whole")
        case ast.FormattedValue(value=value):
            return {value: "text"}
        case ast.For(iter=value) | ast.AugAssign(value=value):
            return {value: "whole"}
        case ast.Starred(value=value, ctx=ast.Load()) | ast.keyword(arg=None, value=value):
            return {value: "whole"}
        case ast.Assign(targets=targets, value=value):
            unpacks = any(isinstance(target, (ast.Tuple, ast.List)) or _is_slice(target) for target in targets)
            return {value: "whole"} if unpacks else {}
        case ast.Compare(ops=operators, comparators=values):
            operands = zip(operators, values, strict=True)
            return {value: "search" for operator, value in operands if isinstance(operator, (ast.In, ast.NotIn))}
        case ast.BinOp(left=left, op=ast.Add(), right=right) if _is_list(left) or _is_list(right):
            return {left: "whole", right: "whole"}
        case ast.Dict(keys=keys, values=values):
            return {value: "whole" for key, value in zip(keys, values, strict=True) if key is None}
    return {}


def _is_list(node: ast.expr) -> bool:
    return isinstance(node, (ast.List, ast.ListComp)) or _is_slice(node)


def _is_slice(node: ast.expr) -> bool:
    return isinstance(node, ast.Subscript) and isinstance(node.slice, ast.Slice)


def _load(name: str) -> ast.Name:
    return ast.Name(name, ast.Load())


def _hook(name: str, *arguments: ast.expr, at: ast.AST | None = None) -> ast.Call:
    """Return a call of a hook. Race reports show the line of `at` as the line of the access."""
    call = ast.Call(_load(PREFIX + name), list(arguments), [])
    return call if at is None else ast.copy_location(call, at)
