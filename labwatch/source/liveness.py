"""Tell live code from dead code: unused functions, branches such as `if DEBUG:`, and lines after a `return`.

Functions are found by their names, so all functions of one name are used or unused together.
"""

import ast
from collections import Counter, defaultdict
from collections.abc import Sequence

from labwatch.messages import plainly
from labwatch.stacks.source_files import SourceFile, blocks_of, head_of, is_docstring, name_of


def live_statements(files: Sequence[SourceFile], ran: set[ast.stmt], *, is_complete: bool) -> set[ast.stmt]:
    """Return the statements that have run, and those that they could have led to.

    Unless `ran` is complete, each function counts as used that the harness, the network or Python may call.
    """
    never_true = never_true_branches(files)
    if is_complete:  # then only lines that ran are blamed, and a fact may show that `if False:` skips a needed line
        never_true = {branch for branch in never_true if not isinstance(branch.test, ast.Constant)}

    # The search starts at the top level of each module, and in the functions that have run or may have run.
    queue = [file.tree.body for file in files]
    unvisited: dict[str, list[ast.FunctionDef]] = defaultdict(list)
    for function in _functions_in(files):
        unvisited[plainly(function.name)].append(function)
        has_run = first_statement(function) in ran
        if has_run or (not is_complete and may_run_unmentioned(function)):
            queue.append(function.body)

    live: set[ast.stmt] = set()
    for block in queue:  # which grows meanwhile
        if not block or block[0] in live:
            continue
        for statement in block:
            live.add(statement)
            if is_docstring(statement):
                continue
            for function in _pop_mentioned(unvisited, statement, is_complete=is_complete):
                queue.append(function.body)
            if isinstance(statement, ast.If) and statement in never_true:
                queue.append(statement.orelse)
            elif isinstance(statement, ast.Return | ast.Raise | ast.Continue | ast.Break):
                break
            elif not isinstance(statement, ast.FunctionDef):
                queue += blocks_of(statement)
    return live | ran


def _functions_in(files: Sequence[SourceFile]) -> list[ast.FunctionDef]:
    return [node for file in files for node in file.nodes if isinstance(node, ast.FunctionDef)]


def _pop_mentioned(
    unvisited: dict[str, list[ast.FunctionDef]], statement: ast.stmt, *, is_complete: bool
) -> list[ast.FunctionDef]:
    """Remove from `unvisited` the functions that a statement mentions outside its blocks, and return them."""
    functions: list[ast.FunctionDef] = []
    for part in head_of(statement):
        for node in ast.walk(part):
            may_mean_any_function = computes_a_name(node) and not is_complete
            names = list(unvisited) if may_mean_any_function else [plainly(mentioned(node))]
            for name in names:
                functions += unvisited.pop(name, ())
    return functions


def never_true_branches(files: Sequence[SourceFile]) -> set[ast.If]:
    """Return the statements such as `if False:` and `if DEBUG:`."""
    switched_off = _switched_off(files)
    branches = (node for file in files for node in file.nodes if isinstance(node, ast.If))
    return {branch for branch in branches if _is_never_true(branch.test, switched_off)}


def first_statement(statement: ast.stmt) -> ast.stmt:
    """Return the first statement in a function after its docstring, or else the `def`."""
    return next((each for each in getattr(statement, "body", ()) if not is_docstring(each)), statement)


def may_run_unmentioned(function: ast.FunctionDef) -> bool:
    """Whether the harness, the network or Python may call a function that no line mentions."""
    name = function.name
    return name[0].isupper() or name == "run" or name.endswith("__") or bool(function.decorator_list)


def mentioned(node: ast.AST) -> str:
    """The name that a node reads, imports under another name, or passes to Call as "Server.method"; or ""."""
    match node:
        case ast.Name(ctx=ast.Load()) | ast.Attribute(ctx=ast.Load()):
            return name_of(node)
        case ast.alias(name=name, asname=str()):
            return name
        case ast.Call(func=ast.Name(id="getattr"), args=[_, ast.Constant(value=str(name)), *_]):
            return name
        case ast.Constant(value=str(text)) if "." in text and " " not in text:
            return text.rpartition(".")[2]
    return ""


def computes_a_name(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Name(id="getattr"), args=[_, name, *_]):
            return not isinstance(name, ast.Constant)
    return False


def _switched_off(files: Sequence[SourceFile]) -> set[str]:
    """The names to which only one line assigns anything, and that is a line such as `DEBUG = False` in a module."""
    names = (node for file in files for node in file.nodes if isinstance(getattr(node, "ctx", None), ast.Store))
    stores = Counter(map(name_of, names))
    found = set()
    for statement in (statement for file in files for statement in file.tree.body):
        match statement:
            case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant(value=value)) if not value:
                found.add(name)
    return {name for name in found if stores[name] == 1}


def _is_never_true(test: ast.expr, switched_off: set[str]) -> bool:
    match test:
        case ast.Constant(value=value):
            return not value
        case ast.Name(id=name):
            return name in switched_off
        case ast.BoolOp(op=ast.And(), values=parts):
            return any(_is_never_true(part, switched_off) for part in parts)
    return ast.unparse(test) == "__name__ == '__main__'"
