"""Python pitfalls that can be recognised in a solution's source, without running it.

A pattern may be harmless where it stands. So a diagnosis combines it with its effect in the trial
(labrun.labs.lab2.diagnoses.pitfalls).
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterator, Mapping

from labwatch.messages import plainly
from labwatch.source.lines import Line, Source


def lost_replies(source: Source, handler: str) -> Iterator[tuple[Line, str]]:
    """The lines on which an RPC handler fills another object than the reply that it receives, and how it does that."""
    for function, head in source.functions(handler):
        parameters = [argument.arg for argument in function.args.args]
        reply = parameters[2] if len(parameters) == 3 else ""
        for node in _own_nodes(function):
            line = head.of(node)
            if isinstance(node, ast.Return) and node.value and not isinstance(node.value, ast.Constant):
                if _name(node.value) != reply:
                    yield line, "returns a value"
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store) and node.id == reply:
                yield line, f"assigns a new object to `{reply}`"


def late_bindings(source: Source) -> Iterator[tuple[Line, str]]:
    """Functions in a loop or comprehension that read its variable when they run: then it may have changed."""
    for loop, at in source.nodes:
        match loop:
            case ast.For():
                targets, parts = [loop.target], list[ast.AST](loop.body)
            case ast.ListComp() | ast.SetComp() | ast.GeneratorExp() | ast.DictComp():
                targets = [generator.target for generator in loop.generators]
                parts = [loop.value if isinstance(loop, ast.DictComp) else loop.elt]
            case _:
                continue
        variables = {node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)}
        for node in (inner for part in parts for inner in ast.walk(part)):
            if isinstance(node, (ast.Lambda, ast.FunctionDef)):
                own = {a.arg for a in (*node.args.args, *node.args.kwonlyargs)}
                body = node.body if isinstance(node.body, list) else [node.body]
                read = {name.id for part in body for name in ast.walk(part) if isinstance(name, ast.Name)}
                for variable in sorted(read & variables - own):
                    yield at.of(node), variable


def long_waits(source: Source, seconds: float) -> Iterator[tuple[Line, float]]:
    """Calls of `sleep` and `wait` that take at least so long, as far as constants tell, and their least duration."""
    constants = {file: _constants(source, file) for file in {line.file for _, line in source.nodes}}
    for node, line in source.nodes:
        if isinstance(node, ast.Call) and _name(node.func) in ("sleep", "wait"):
            arguments = [*node.args, *(k.value for k in node.keywords if k.arg == "timeout")]
            least = _least(arguments[0], constants[line.file]) if arguments else None
            if least is not None and least >= seconds:
                yield line, least


def _constants(source: Source, file: str) -> dict[str, float]:
    """The least value of each variable and attribute to which a file assigns only numbers."""
    values: dict[str, list[float | None]] = defaultdict(list)
    for node, line in source.nodes:
        if isinstance(node, (ast.Assign, ast.AnnAssign)) and node.value and line.file == file:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                values[_name(target)].append(_least(node.value, {}))
    return {name: min(v for v in of if v is not None) for name, of in values.items() if name and None not in of}


def _least(node: ast.AST, constants: Mapping[str, float]) -> float | None:
    """The least value of a number, a constant or a random number, or None if it is unknown."""
    match node:
        case ast.Constant(value=int() | float() as value) if not isinstance(value, bool):
            return float(value)
        case ast.Name() | ast.Attribute():
            return constants.get(_name(node))
        case ast.Call(func=function, args=[first, *_]) if _name(function) in ("uniform", "randint", "randrange"):
            return _least(first, constants)
    return None


def unreleased_locks(source: Source) -> Iterator[tuple[str, Line, Line]]:
    """Each lock that a function acquires and releases, but not before a certain return; with both lines."""
    for function, head in source.functions():
        released = _released(function)
        for statement, held in _returns(function.body, {}):
            for lock in held.keys() & released:
                yield lock, head.of(held[lock]), head.of(statement)


def _returns(body: list[ast.stmt], held: dict[str, ast.stmt]) -> Iterator[tuple[ast.Return, dict[str, ast.stmt]]]:
    """Each `return`, with the locks that are certainly held there, and the statements that acquired them."""
    for statement in body:
        match statement:
            case ast.Return():
                yield statement, held
            case ast.Expr(value=ast.Call(func=ast.Attribute(value=lock, attr="acquire"))):
                held = held | {ast.unparse(lock): statement}
            case ast.Try():
                return  # a `finally` may release a lock
            case ast.If() | ast.For() | ast.While() | ast.With():
                for block in (statement.body, getattr(statement, "orelse", [])):
                    yield from _returns(block, held)
                    if block and not isinstance(block[-1], (ast.Return, ast.Raise, ast.Break, ast.Continue)):
                        held = {lock: at for lock, at in held.items() if lock not in _released(*block)}
            case _:
                held = {lock: at for lock, at in held.items() if lock not in _released(statement)}


def _released(*nodes: ast.AST) -> set[str]:
    """The locks that some statements release."""
    calls = [node.func for parent in nodes for node in ast.walk(parent) if isinstance(node, ast.Call)]
    return {ast.unparse(f.value) for f in calls if isinstance(f, ast.Attribute) and f.attr == "release"}


def called_targets(source: Source) -> Iterator[tuple[Line, str]]:
    """`Thread(target=f(x))`, which calls `f` before the thread starts. (`f` may rightly return a function.)"""
    for node, line in source.nodes:
        if isinstance(node, ast.Call) and _name(node.func) in ("Thread", "submit", "Timer"):
            for argument in (*node.args[:1], *(k.value for k in node.keywords if k.arg == "target")):
                if isinstance(argument, ast.Call):
                    yield line, _name(argument.func)


def unstarted_threads(source: Source) -> Iterator[Line]:
    """Lines that create a Thread and drop it, or that create one in a solution without any `.start`."""
    starts = source.reads("start")
    for node, line in source.nodes:
        call = node.value if isinstance(node, ast.Expr) else None if starts else node
        if isinstance(call, ast.Call) and _name(call.func) == "Thread":
            yield line


def uncancelled_timers(source: Source) -> Iterator[Line]:
    """Lines that create a Timer, in a solution without any `.cancel`."""
    for node, line in source.nodes if not source.reads("cancel") else ():
        if isinstance(node, ast.Call) and _name(node.func) == "Timer":
            yield line


def bare_decodes(source: Source) -> Iterator[Line]:
    """Lines with `Decode(list)`."""
    for node, line in source.nodes:
        match node:
            case ast.Call(func=ast.Attribute(attr="Decode"), args=[ast.Name(id="list")]):
                yield line


def unbounded_decrements(source: Source) -> Iterator[tuple[Line, int]]:
    """Lines like `nextIndex[i] -= 2` that no other assignment to nextIndex follows in their function, and the step."""
    last: dict[tuple[str, str], tuple[ast.AST, Line]] = {}  # by file and function
    for node, line in source.nodes:
        if isinstance(node, (ast.Assign, ast.AugAssign)):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            if isinstance(target, ast.Subscript) and plainly(_name(target.value)) == "nextindex":
                last[line.file, line.function] = node, line
    for node, line in last.values():
        match node:
            case ast.AugAssign(op=ast.Sub(), value=ast.Constant(value=int(step))):
                yield line, step


def pauses_in_with(source: Source) -> Iterator[Line]:
    """Lines with `sleep` or `applyCh.put` in the body of a `with`, most likely of a lock."""
    for block, at in source.nodes:
        for node in _own_nodes(block) if isinstance(block, ast.With) else ():
            called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
            if called.endswith(("sleep", "applyCh.put")):
                yield at.of(node)


def waits_with_lock(source: Source) -> Iterator[tuple[Line, str]]:
    """Lines that sleep, or wait for an Event, a queue or a future, in the body of a `with` of a lock; and the lock."""
    made: dict[str, set[str]] = defaultdict(set)  # by class: the variables and attributes that hold its objects
    for node, _ in source.nodes:
        match node:
            case ast.Assign(targets=[target], value=ast.Call(func=cls)) | ast.AnnAssign(target, _, ast.Call(func=cls)):
                made[_name(cls)].add(_name(target))
    locks = made["Lock"] | made["RLock"] | made["Condition"]
    for block, at in source.nodes:
        items = [item.context_expr for item in block.items] if isinstance(block, ast.With) else []
        held = next((ast.unparse(item) for item in items if _name(item) in locks), "")
        for node in _own_nodes(block) if held and not _released(block) else ():
            if isinstance(node, ast.Call) and _blocks(node, events=made["Event"] - locks):
                yield at.of(node), held


def _blocks(call: ast.Call, events: set[str]) -> bool:
    """Whether a call waits without releasing a lock. `events` are the names of Events."""
    match call.func:
        case ast.Attribute(value=event, attr="wait"):
            return _name(event) in events
        case ast.Attribute(attr="get" | "result"):
            return not call.args and all(keyword.arg == "timeout" for keyword in call.keywords)
    return _name(call.func) == "sleep"


def invalid_messages(source: Source) -> Iterator[Line]:
    """Lines that construct an ApplyMsg from keywords, without CommandValid and SnapshotValid."""
    for node, line in source.nodes:
        match node:
            case ast.Call(func=function, args=[], keywords=[_, *_] as given) if _name(function) == "ApplyMsg":
                if {keyword.arg for keyword in given}.isdisjoint(("CommandValid", "SnapshotValid", None)):
                    yield line


def untyped_fields(source: Source) -> Iterator[tuple[Line, str, str, object]]:
    """Assignments in the body of a dataclass that lack an annotation, so that they are no fields.

    Yields the line, the class, the name and the value.
    """
    for cls, at in source.nodes:
        if not isinstance(cls, ast.ClassDef):
            continue
        decorators = [node.func if isinstance(node, ast.Call) else node for node in cls.decorator_list]
        for statement in cls.body if "dataclass" in map(_name, decorators) else ():
            match statement:
                case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant(value=value)):
                    yield at.of(statement), cls.name, name, value


def _name(node: ast.AST) -> str:
    """The last part of a name such as `time.sleep`."""
    return node.attr if isinstance(node, ast.Attribute) else node.id if isinstance(node, ast.Name) else ""


def _own_nodes(function: ast.AST) -> Iterator[ast.AST]:
    """The nodes of a function, without those of functions in it."""
    for child in ast.iter_child_nodes(function):
        yield child
        if not isinstance(child, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)):
            yield from _own_nodes(child)
