"""Follow values through a solution's source: from a name to its assignments, and from a parameter to its argument."""

import ast
from collections.abc import Iterable, Iterator, Sequence

from labwatch.source.index import Source
from labwatch.source.lines import Line
from labwatch.stacks.source_files import head_of, name_of


def nodes_at(line: Line, source: Source) -> list[ast.AST]:
    """Return the nodes of a line's statement, without its blocks."""
    statement = source.statement(line)
    return [node for part in head_of(statement) for node in ast.walk(part)] if statement else []


def operands_in(expression: ast.AST) -> list[ast.expr]:
    """Return the variables and fields that an expression reads: `self.log` and `i` for `self.log[i].term`."""
    inner = expression
    while isinstance(inner, ast.Attribute):
        inner = inner.value
    if isinstance(inner, ast.Name) and isinstance(expression, ast.expr):
        return [] if name_of(expression) == "self" else [expression]
    parts = list(ast.iter_child_nodes(expression))
    if isinstance(expression, ast.Call):  # the function is no operand, but the object of a method is one
        parts[:1] = [expression.func.value] if isinstance(expression.func, ast.Attribute) else []
    return [operand for part in parts for operand in operands_in(part)]


def parameters_of(function: ast.FunctionDef) -> list[str]:
    """Return the names of the parameters for which a caller passes arguments."""
    return [parameter.arg for parameter in function.args.args if parameter.arg != "self"]


def fields_of_class(name: str, source: Source) -> dict[str, ast.expr | None]:
    """Return the annotated fields of a class with their defaults, if it has no base class and no method."""
    for cls in source.nodes(ast.ClassDef):
        if cls.name == name and not cls.bases and not any(isinstance(node, ast.FunctionDef) for node in cls.body):
            return {ast.unparse(node.target): node.value for node in cls.body if isinstance(node, ast.AnnAssign)}
    return {}


def argument_for(parameter: str, parameters: Sequence[str], call: ast.Call) -> ast.expr | None:
    """Return the argument that a call passes for one of some parameters, by its name or by its position."""
    for keyword in call.keywords:
        if keyword.arg == parameter:
            return keyword.value
    return dict(zip(parameters, call.args, strict=False)).get(parameter)


def calls_to(function: str, line: Line, source: Source) -> Iterator[ast.Call]:
    """Yield a line's calls of a function. If the line passes it on, as to a thread, yield the call that it will get."""
    for call in nodes_at(line, source):
        if not isinstance(call, ast.Call):
            continue
        if name_of(call.func) == function:
            yield call
        passed = [*call.args, *(keyword.value for keyword in call.keywords)]
        for position, argument in enumerate(passed):
            if isinstance(argument, ast.Name | ast.Attribute) and name_of(argument) == function:
                further = passed[position + 1 :]  # as in `spawn(f, a, b)` and `Thread(target=f, args=(a, b))`
                packed = [each.elts for each in further if isinstance(each, ast.Tuple | ast.List)]
                yield ast.Call(argument, packed[0] if packed else further, [])


def assignments_before(line: Line, target: str, source: Source) -> list[tuple[ast.expr, Line]]:
    """Return the values that a line's function has assigned to a target, such as `reply.Ok`; the last one first."""
    found = []
    for function in source.functions_at(line):  # a nested function may read its parent's variables
        for node, place in source.executed(ast.Assign, ast.AnnAssign, ast.NamedExpr, ast.For, inside=function):
            is_walrus_in_line = place.number == line.number and type(node) is ast.NamedExpr
            is_earlier = place.number < line.number or is_walrus_in_line
            if is_earlier and (value := assigned_value(node, target)):
                found.append((value, place))
    return sorted(found, key=lambda pair: -pair[1].number)


def assigned_value(node: ast.AST, target: str) -> ast.expr | None:
    """Return the expression from which an assignment or a `for` takes the value of a target."""
    match node:
        case ast.Assign(targets=targets, value=value):
            pairs = [(each, value) for each in targets]
        case (
            ast.AnnAssign(target=each, value=ast.expr() as value)
            | ast.NamedExpr(target=each, value=value)
            | ast.For(target=each, iter=value)
        ):
            pairs = [(each, value)]
        case _:
            return None
    for stored, value in pairs:  # which grow meanwhile
        if ast.unparse(stored) == target:
            return value
        if isinstance(stored, ast.Tuple) and isinstance(value, ast.Tuple) and not isinstance(node, ast.For):
            pairs += zip(stored.elts, value.elts, strict=False)
        elif isinstance(stored, ast.Tuple):
            pairs += [(part, value) for part in stored.elts]
    return None


def names_of_object(names: Iterable[str], source: Source) -> set[str]:
    """Return the variables and attributes that hold one object, given some of them. Equal names count as one."""
    copies: list[set[str]] = []  # the names on both sides of an assignment, or an argument with its parameter
    for assignment in source.nodes(ast.Assign, ast.AnnAssign):
        for stored in ast.walk(assignment):
            if isinstance(stored, ast.Name | ast.Attribute) and isinstance(stored.ctx, ast.Store):
                value = assigned_value(assignment, ast.unparse(stored))
                if isinstance(value, ast.Name | ast.Attribute):
                    copies.append({name_of(stored), name_of(value)})
    for call in source.nodes(ast.Call):
        for function in _called_functions(call, source):
            parameters = parameters_of(function)
            for parameter in parameters:
                argument = argument_for(parameter, parameters, call)
                if isinstance(argument, ast.Name | ast.Attribute):
                    copies.append({parameter, name_of(argument)})

    found = set(names)
    while new := [pair for pair in copies if pair & found and not pair <= found]:
        found.update(*new)
    return found


def _called_functions(call: ast.Call, source: Source) -> list[ast.FunctionDef]:
    """Return the solution's functions that a call may run. For a class, that is its constructor."""
    name = name_of(call.func)
    functions = [function for function, _ in source.functions(name)]
    for cls in source.nodes(ast.ClassDef):
        if cls.name == name:
            functions += [node for node in cls.body if isinstance(node, ast.FunctionDef) and node.name == "__init__"]
    return functions
