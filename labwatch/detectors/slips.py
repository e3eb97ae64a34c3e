"""Slips that the source alone shows. Each is a short remark in a failure's report, and costs no points.

Each detector accepts only code that no correct program needs. So it needs no symptom in the trial, and it is silent
where the code could have a purpose.

The slips are a statement with no effect, an unused local variable with the name of a field, a thread function that
reads a loop variable, `target=f()` instead of `target=f`, and a thread that is never started. They can accompany any
failure except a data race. In virtual time, only lines that have run count. The loop variable is more than a remark:
the thread may get a wrong value in any round, so the report begins with it.
"""

import ast
from collections.abc import Iterator
from itertools import pairwise

from labrpc.harness.wording import joined
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import DEFECT, SLIP, Finding, detects, diagnosis
from labwatch.source import Source
from labwatch.stacks.source_files import name_of
from labwatch.wording import shown

MAX_CODE = 34  # characters of a quoted expression
TARGET_POSITIONS = {"Thread": 1, "Timer": 1, "submit": 0}  # of the function among the arguments
WAITS = ("join", "result", "wait")


@diagnosis("called target", SLIP)
def called_target(trial: AnyModel) -> Iterator[Finding]:
    """`Thread(target=f(x))` calls `f` before the thread starts. That is right only if `f` returns a function."""
    source = trial.evidence.source
    for call, target in _targets_of_threads(source):
        if not isinstance(target, ast.Call):
            continue
        name = name_of(target.func)
        functions = [function for function, _ in source.functions(name)]
        if (functions or name == "Call") and not any(map(_may_return_a_function, functions)):
            line = source.lines[call]
            yield Finding(f"{line} calls `{name}` at once, not in the thread", blamed=line)


def _may_return_a_function(function: ast.FunctionDef) -> bool:
    for node in _outside_functions([function]):
        if isinstance(node, ast.Return) and node.value:
            is_result_of_call = isinstance(node.value, ast.Call) and name_of(node.value.func) == "Call"
            if not is_result_of_call and not isinstance(node.value, ast.Constant | ast.Compare | ast.Tuple):
                return True
    return False


@diagnosis("unstarted thread", SLIP)
def unstarted_thread(trial: AnyModel) -> Iterator[Finding]:
    """A line creates a Thread or a Timer, and no line can start it."""
    source = trial.evidence.source
    classes = _thread_makers(source).keys() - {"submit"}
    for call in _in_functions(source, ast.Call):
        if name_of(call.func) in classes and (call.keywords or call.args) and _is_unused(call, source):
            line = source.lines[call]
            yield Finding(f"no line starts the {name_of(call.func)} that {line} creates", blamed=line)


def _is_unused(thread: ast.Call, source: Source) -> bool:
    """Whether a new thread is dropped, only run, or stored where no line starts it or passes it on."""
    _, parent, *_ = source.around(thread)
    if isinstance(parent, ast.Expr) or (isinstance(parent, ast.Attribute) and parent.attr == "run"):
        return True
    if not source.attributes("start"):  # wherever the thread is passed
        return True
    if not isinstance(parent, ast.Assign) or len(parent.targets) > 1 or not (name := name_of(parent.targets[0])):
        return False
    is_local = isinstance(parent.targets[0], ast.Name)
    nodes = ast.walk(source.functions_around(thread)[-1]) if is_local else source.attributes(name)
    for use in (node for node in nodes if name_of(node) == name and not _is_store(node) and node in source.lines):
        _, user, *_ = source.around(use)
        if not isinstance(user, ast.Attribute) or user.attr == "start":
            return False
    return True


def _targets_of_threads(source: Source) -> Iterator[tuple[ast.Call, ast.expr]]:
    """Yield each call that makes a thread, with the thread's function. It may call a helper such as `spawn(f)`."""
    calls = _in_functions(source, ast.Call)
    makers = _thread_makers(source)
    positions = dict(makers)
    for call in calls:
        helper = source.functions_around(call)[0]
        parameters = [parameter.arg for parameter in helper.args.args if parameter.arg != "self"]
        target = _target_of(call, makers)
        if isinstance(target, ast.Name) and target.id in parameters:
            positions[helper.name] = parameters.index(target.id)
    for call in calls:
        if target := _target_of(call, positions):
            yield call, target


def _thread_makers(source: Source) -> dict[str, int]:
    """The part of TARGET_POSITIONS that the solution does not define itself, as many do with `Timer` and `submit`."""
    own = {node.name for node in source.nodes(ast.ClassDef)} | {node.name for node in source.nodes(ast.FunctionDef)}
    return {name: position for name, position in TARGET_POSITIONS.items() if name not in own}


def _target_of(call: ast.Call, positions: dict[str, int]) -> ast.expr | None:
    position = positions.get(name_of(call.func))
    if position is None:
        return None
    by_name = (keyword.value for keyword in call.keywords if keyword.arg in ("target", "function"))
    return next(by_name, call.args[position] if position < len(call.args) else None)


def _in_functions[N: ast.AST](source: Source, cls: type[N]) -> list[N]:
    """The nodes of a class in the functions that have run; without a recording, that may have run."""
    return [node for node, _ in source.executed(cls) if source.functions_around(node)]


def _code(node: ast.expr) -> str:
    return shown(ast.unparse(node), MAX_CODE)


@diagnosis("statement without effect", SLIP)
def useless_statement(trial: AnyModel) -> Iterator[Finding]:
    """A statement only compares, computes or names something, as `self.role == LEADER` and `self.persist` do."""
    source = trial.evidence.source
    for statement in _in_functions(source, ast.Expr):
        value = statement.value
        _, parent, *_ = source.around(statement)
        is_subject = statement.col_offset != value.col_offset  # of a `match`; see labwatch.source.match_statements
        if is_subject or isinstance(parent, ast.Try):  # it may test whether the expression raises
            continue
        if isinstance(value, ast.Attribute) and _is_property(value.attr, source):
            continue
        is_comparison = isinstance(value, ast.Compare)
        acts = any(isinstance(node, ast.Call | ast.NamedExpr | ast.Yield | ast.Await) for node in ast.walk(value))
        if is_comparison or (isinstance(value, ast.Attribute | ast.Name | ast.BinOp | ast.UnaryOp) and not acts):
            line = source.lines[statement]
            yield Finding(f"`{_code(value)}` at {line} has no effect", blamed=line)
        elif isinstance(value, ast.Attribute) and value.attr == "start":
            line = source.lines[statement]
            yield Finding(f"`.start` at {line} lacks its parentheses", blamed=line)


def _is_property(name: str, source: Source) -> bool:
    """Whether reading an attribute runs one of the solution's functions."""
    decorators = (decorator for function, _ in source.functions(name) for decorator in function.decorator_list)
    return any(name_of(decorator) in ("property", "cached_property") for decorator in decorators)


@diagnosis("unused local", SLIP)
def unused_local(trial: AnyModel) -> Iterator[Finding]:
    """A method assigns a local variable that has the name of a field, and never reads it."""
    source = trial.evidence.source
    for assignment in _in_functions(source, ast.Assign):
        target, *others = assignment.targets
        method = source.functions_around(assignment)[-1]
        cls = next((node for node in source.around(method) if isinstance(node, ast.ClassDef)), None)
        if others or cls is None or not isinstance(target, ast.Name) or target.id in _names_used(method):
            continue
        copies_field = ast.unparse(assignment.value) in (f"self.{target.id}", f"len(self.{target.id})")
        if target.id in _fields_of(cls) and not copies_field and not _is_placeholder(assignment, method):
            line = source.lines[assignment]
            yield Finding(f"{line} sets a local `{target.id}`; is `self.` missing?", blamed=line)


def _is_placeholder(assignment: ast.Assign, method: ast.FunctionDef) -> bool:
    """Whether a method gives one of its results a default, as the skeleton's Start does with `term = -1`."""
    value = assignment.value.operand if isinstance(assignment.value, ast.UnaryOp) else assignment.value
    results = [node.value for node in _outside_functions([method]) if isinstance(node, ast.Return)]
    returns_a_tuple = any(isinstance(result, ast.Tuple) for result in results)
    return isinstance(value, ast.Constant) and assignment in method.body and returns_a_tuple


def _names_used(function: ast.FunctionDef) -> set[str]:
    """The names that a function reads, or shares with another scope."""
    names = set()
    for node in ast.walk(function):
        if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Store):
            names.add(node.id)
        elif isinstance(node, ast.Global | ast.Nonlocal):
            names.update(node.names)
    return names


def _fields_of(cls: ast.ClassDef) -> set[str]:
    attributes = (node for node in ast.walk(cls) if isinstance(node, ast.Attribute))
    methods = {node.name for node in cls.body if isinstance(node, ast.FunctionDef)}
    return {node.attr for node in attributes if name_of(node.value) == "self"} - methods


@detects("late binding", DEFECT)
def late_binding(trial: AnyModel) -> Iterator[Finding]:
    """A thread runs a function that reads the variable of the loop around it. By then the loop may have gone on."""
    source = trial.evidence.source
    for_later = (node.elt for node in _in_functions(source, ast.ListComp) if isinstance(node.elt, ast.Lambda))
    for target in (*(target for _, target in _targets_of_threads(source)), *for_later):
        loops = _loops_around(target, source)
        inside = (node for loop in loops for node in ast.walk(loop))
        named = (node for node in inside if isinstance(node, ast.FunctionDef) and node.name == name_of(target))
        function = target if isinstance(target, ast.Lambda) else next(named, None)
        waits = any(isinstance(node, ast.Call) and name_of(node.func) in WAITS for node in _outside_functions(loops))
        if function and not waits and (variables := _free_variables(function) & _changing_variables(loops)):
            line = source.lines[function]
            names = joined(f"`{name}`" for name in sorted(variables))
            advice = f"pass {'it' if len(variables) == 1 else 'them'} with `Thread(args=...)`"
            yield Finding(f"a thread at {line} reads the loop's {names} when it runs; {advice}", blamed=line)


def _loops_around(node: ast.AST, source: Source) -> list[ast.AST]:
    """Return the loops that repeat a node, the innermost first.

    Each call of a function has its own variables, so the loops around the node's function do not count.
    """
    loops = []
    for inner, outer in pairwise(source.around(node)):
        if isinstance(outer, ast.FunctionDef | ast.Lambda):
            break
        if _repeats(outer, inner):
            loops.append(outer)
    return loops


def _changing_variables(loops: list[ast.AST]) -> set[str]:
    """The variables of some loops, and those that the loops compute from them or set to a new, empty object."""
    changing: set[str] = set()
    for node in _outside_functions(loops[-1:]):
        if isinstance(node, ast.For | ast.comprehension):
            changing |= _names_in(node.target)
        elif isinstance(node, ast.Assign) and (changing & _names_in(node.value) or _is_new_object(node.value)):
            changing |= {name.id for name in ast.walk(node) if isinstance(name, ast.Name) and _is_store(name)}
    return changing


def _is_new_object(value: ast.expr) -> bool:
    return isinstance(value, ast.Call) and isinstance(value.func, ast.Name) and not (value.args or value.keywords)


def _names_in(parent: ast.AST) -> set[str]:
    return {node.id for node in ast.walk(parent) if isinstance(node, ast.Name)}


def _repeats(loop: ast.AST, part: ast.AST) -> bool:
    """Whether a node is a `for` or a comprehension that executes this part of it in each round."""
    if isinstance(loop, ast.For):
        return part in loop.body
    return hasattr(loop, "generators") and not isinstance(part, ast.comprehension)


def _outside_functions(parents: list[ast.AST]) -> Iterator[ast.AST]:
    for parent in parents:
        yield parent
        children = ast.iter_child_nodes(parent)
        yield from _outside_functions([node for node in children if not isinstance(node, ast.FunctionDef | ast.Lambda)])


def _is_store(node: ast.AST) -> bool:
    return isinstance(getattr(node, "ctx", None), ast.Store)


def _free_variables(function: ast.Lambda | ast.FunctionDef) -> set[str]:
    body = function.body if isinstance(function.body, list) else [function.body]
    names = [node for part in body for node in ast.walk(part) if isinstance(node, ast.Name)]
    parameters = {node.arg for node in ast.walk(function) if isinstance(node, ast.arg)}
    return {name.id for name in names} - {name.id for name in names if _is_store(name)} - parameters
