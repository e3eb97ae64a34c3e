"""Detect waits in a Future, an Event or a queue that can never end. `locks` detects such waits for a lock.

Such an object does not know which thread will release it. But the source may show that only one thread can.
"""

import ast
from collections.abc import Iterator, Sequence
from itertools import pairwise

from labwatch.detectors.waits import ALL_DELAYS, has_stalled
from labwatch.findings.examined_model import AnyModel
from labwatch.findings.finding import DEFECT, Finding, Link, Stack, diagnosis
from labwatch.source import Line, Source
from labwatch.source.data_flow import argument_for, assignments_before, names_of_object, nodes_at
from labwatch.stacks.source_files import name_of
from labwatch.stacks.threads import ThreadFacts

BLOCKED = "thread waits for a blocked one"
GETS, PUTS = ("get", "get_nowait"), ("put", "put_nowait")
ENDINGS = {
    "Future.result": ("set_result", "set_exception"),
    "Event.wait": ("set",),
    "Queue.get": PUTS,
    "SimpleQueue.get": PUTS,
    "Queue.put": GETS,
    "Queue.join": ("task_done",),
}
"""For each function in which a thread may wait: the methods that end the wait."""


@diagnosis("thread waits for itself", DEFECT, explains=(*ALL_DELAYS, "wait with a lock held", BLOCKED))
def waits_for_itself(trial: AnyModel) -> Iterator[Finding]:
    """When the test failed, a thread waited without a timeout for a line that no other thread runs."""
    source = trial.evidence.source
    for thread, stack in _waiting_threads(trial):
        root = stack[-1].function
        # A thread that has nothing to do waits in code of its own. One that waits for itself has used that of others.
        if thread.call != "Queue.put" and _runs_only_in(root, stack[0], source.piece_of(stack[0])):
            continue
        waits = f"{_name_of(thread)} waits for itself: it is inside {thread.call} at {stack[0]}"
        if awaited := _line_that_ends_wait(thread, stack, root, source):
            reason = f"no other thread runs {awaited}, in {awaited.function}, which would let it go on"
            yield _about(thread, stack, f"{waits}, and {reason}", trial)
        elif pool := _own_pool_without_other_workers(thread, stack, source.piece_of(stack[0])):
            yield _about(thread, stack, f"{waits}, and is the only worker of the pool ({pool})", trial)


def _own_pool_without_other_workers(thread: ThreadFacts, stack: Sequence[Line], source: Source) -> Line | None:
    """Return the line of a pool with one worker, if that worker waits for a Future that only the pool can have made."""
    pools = [node for node in source.nodes(ast.Call) if name_of(node.func) in ("ThreadPoolExecutor", "Future")]
    is_worker_awaiting_future = thread.is_of_pool and thread.call == "Future.result"
    has_other_makers = len(pools) != 1
    if not is_worker_awaiting_future or has_other_makers or _has_timeout(thread, stack, source):
        return None
    workers = argument_for("max_workers", ["max_workers"], pools[0])
    return source.lines[pools[0]] if isinstance(workers, ast.Constant) and workers.value == 1 else None


@diagnosis(BLOCKED, DEFECT, explains=(*ALL_DELAYS, "wait with a lock held"))
def waits_for_blocked_thread(trial: AnyModel) -> Iterator[Finding]:
    """A call from the test waits for a line that only one thread runs, and that thread waits for more than work."""
    waiting = list(_waiting_threads(trial)) if trial.evidence.failure == "no return" else []
    for blocked, stack in waiting:
        if blocked.call.endswith(".get") or _has_timeout(blocked, stack, trial.evidence.source):
            continue
        for other in trial.evidence.threads:
            of_other = _stack_of(other, trial)
            is_on_same_server = other is not blocked and other.server == blocked.server
            is_waiting_in_solution = other.call in ENDINGS and of_other
            if not (is_on_same_server and is_waiting_in_solution):
                continue
            if awaited := _line_that_ends_wait(other, of_other, stack[-1].function, trial.evidence.source):
                observation = (
                    f"{_name_of(blocked)} is inside {blocked.call} at {stack[0]}, and no other thread runs {awaited}, "
                    f"for which {of_other[-1].function} waits at {of_other[0]}"
                )
                yield _about(blocked, stack, observation, trial)


def _waiting_threads(trial: AnyModel) -> Iterator[tuple[ThreadFacts, list[Line]]]:
    """Yield the waiting threads that are the only ones of their kind on their servers, each with its stack."""
    if not has_stalled(trial):
        return
    for thread in trial.evidence.threads:
        stack = _stack_of(thread, trial)
        if thread.call in ENDINGS and stack and not _has_twin(thread, trial.evidence.threads):
            yield thread, stack


def _stack_of(thread: ThreadFacts, trial: AnyModel) -> list[Line]:
    source = trial.evidence.source
    places = [place for place in thread.stack if source.has_file(place.file)]
    return [source.line(place.file, place.line, place.function.rpartition(".")[2]) for place in places]


def _name_of(thread: ThreadFacts) -> str:
    return "a thread" if thread.server is None else f"a thread of server {thread.server}"


def _about(thread: ThreadFacts, stack: Sequence[Line], observation: str, trial: AnyModel) -> Finding:
    return Finding(
        observation,
        link=Link.PROVED,
        servers=[] if thread.server is None else [thread.server],
        quoted=stack[0] if thread.call == "Queue.put" else _entry_into_wait(stack, trial.evidence.source),
        stack=Stack("the wait", stack),
    )


def _has_twin(thread: ThreadFacts, threads: Sequence[ThreadFacts]) -> bool:
    """Whether another thread of the same server has begun in the same function, as the workers of a pool have."""
    others = (other for other in threads if other is not thread and other.server == thread.server and other.stack)
    return any(other.stack[-1].function == thread.stack[-1].function for other in others)


def _line_that_ends_wait(thread: ThreadFacts, stack: Sequence[Line], root: str, source: Source) -> Line | None:
    """Return a line on which a thread's wait depends, if only the thread of the function `root` runs such lines."""
    source = source.piece_of(stack[0])
    wait = _waiting_call(thread, stack, source)
    if wait is None or _has_timeout(thread, stack, source):
        return None
    needs = [_calls_on(wait, ENDINGS[thread.call], source)]
    # A thread that has put a request into a queue, and waits for the answer, also needs that queue's reader.
    if functions := source.functions_at(stack[0]):
        for put, line in source.executed(ast.Call, inside=functions[0]):
            if name_of(put.func) in PUTS and line.number < stack[0].number:
                needs.append([get for get in _calls_on(put, GETS, source) if get.location != stack[0].location])
    for lines in needs:
        endings = [line for line in lines if line.function != "Kill"]  # which comes too late
        if endings and all(_runs_only_in(root, line, source) for line in endings):
            return endings[0]
    return None


def _waiting_call(thread: ThreadFacts, stack: Sequence[Line], source: Source) -> ast.Call | None:
    method = thread.call.rpartition(".")[2]
    calls = [node for node in nodes_at(stack[0], source) if isinstance(node, ast.Call) and name_of(node.func) == method]
    return calls[0] if len(calls) == 1 else None


def _has_timeout(thread: ThreadFacts, stack: Sequence[Line], source: Source) -> bool:
    """Whether a wait may end by itself. In doubt, the answer is True."""
    wait = _waiting_call(thread, stack, source)
    values_to_put = 1 if thread.call.endswith(".put") else 0
    return wait is None or len(wait.args) + len(wait.keywords) > values_to_put


def _calls_on(call: ast.Call, methods: Sequence[str], source: Source) -> list[Line]:
    """Return the lines that may call one of some methods of the object whose method `call` calls."""
    if not isinstance(call.func, ast.Attribute):
        return []
    receiver = call.func.value
    names = names_of_object([name_of(receiver)], source)
    lines = []
    for use in (node for method in methods for node in source.attributes(method)):
        # Two fields with different names are different objects. Any other expression may be any object.
        are_fields = isinstance(receiver, ast.Attribute) and isinstance(use.value, ast.Attribute)
        is_other_field = are_fields and name_of(use.value) not in names
        if not is_other_field and not _is_on_new_object(use, source):
            lines.append(source.lines[use])
    return lines


def _is_on_new_object(method: ast.Attribute, source: Source) -> bool:
    """Whether a function calls a method of a Future that it has just made, and for which no thread waits yet."""
    values = assignments_before(source.lines[method], ast.unparse(method.value), source)
    return any(isinstance(value, ast.Call) and name_of(value.func) == "Future" for value, _ in values)


def _runs_only_in(root: str, line: Line, source: Source, callees: tuple[str, ...] = ()) -> bool:
    """Whether all calls that lead to a line begin in the function `root`, which no line calls as a function."""
    function = line.function
    if function == root:
        return not source.calls_of(root) and not _is_of_api(root)
    if function in callees:
        return True
    calls = [source.lines[call] for call in source.nodes(ast.Call) if name_of(call.func) == function]
    uses = [node for node in source.nodes(ast.Attribute, ast.Name) if name_of(node) == function]
    if not calls or len(uses) > len(calls) or _is_of_api(function):  # a line may pass it to another thread
        return False
    return all(_runs_only_in(root, call, source, (*callees, function)) for call in calls)


def _is_of_api(function: str) -> bool:
    """Whether the lab or the network may call a function, in any thread, as they call GetState and the handlers."""
    return function[:1].isupper()


def _entry_into_wait(stack: Sequence[Line], source: Source) -> Line:
    """Return the line that has called a function which is meant for other threads, or else the line that waits."""
    for callee, caller in pairwise(stack):
        if _is_of_api(callee.function):
            return caller
    is_in_shared_helper = len(stack) > 1 and len(source.calls_of(stack[0].function)) > 1
    return stack[1] if is_in_shared_helper else stack[0]
