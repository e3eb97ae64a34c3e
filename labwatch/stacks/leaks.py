"""Wait for the threads of a solution after Kill, warn about those that remain, and end them.

The harness ends a thread with an exception, which a bare `except:` in a loop swallows again and again. Such a thread
gets a trace function that raises once more, at its first line outside the `try` block.
"""

import ast
import collections
import contextlib
import ctypes
import functools
import linecache
import sys
import threading
import time
import traceback
import warnings
from collections.abc import Callable, Collection, Iterable, Iterator
from types import FrameType
from typing import Any, NamedTuple, NoReturn

from labwatch.stacks.frames import copy_frames
from labwatch.stacks.threads import Place, Stacks, is_of_program

__tracebackhide__ = True

Running = Callable[[], list["threading.Thread"]]
"""A function that returns the test's running threads. It is called again and again while they end."""

# How often a thread may return to a `try` block that has swallowed its end. Outside a `while` loop, the block may be in
# a loop over the peers, which ends by itself.
MAX_ROUNDS_IN_WHILE, MAX_ROUNDS = 2, 10
MAX_FORCED = 5  # further rounds, if the thread cannot be forced out. Then it waits for ever, and uses no CPU time
MAX_CAUGHT = 1000  # the same if the source shows no handler


class LeakWarning(UserWarning):
    """A thread of the solution still runs after Kill."""


class SwallowedExitWarning(UserWarning):
    """A handler of the solution swallows the exception that ends its thread."""


class Crashed(SystemExit):
    """Ends a thread of a server that has crashed."""


class _ForcedExit(SystemExit):
    """Ends a thread that has swallowed SystemExit. Python creates the instance in that thread."""

    def __init__(self) -> None:
        if handler := _swallowing_handler(_program_frames()):
            _raise_after(handler, SystemExit)


def threads_using(objects: Iterable[object]) -> list[threading.Thread]:
    """Return the other threads that have one of the objects in a local variable."""
    ids = set(map(id, objects))
    others = [thread for thread in threading.enumerate() if thread is not threading.current_thread()]
    frames = copy_frames(thread.ident for thread in others)

    def uses(thread: threading.Thread) -> bool:
        frame = frames.get(thread.ident or 0)
        stack = traceback.walk_stack(frame) if frame else ()
        return any(id(value) in ids for frame, _ in stack for value in frame.f_locals.values())

    return list(filter(uses, others))


def end_waits(threads: Collection[threading.Thread]) -> None:
    """Raise Crashed in each of the threads that waits for a Condition, as Events, Queues and Timers do."""
    frames = copy_frames(thread.ident for thread in threads)
    for thread in threads:
        frame = frames.get(thread.ident or 0)
        if frame and frame.f_code.co_qualname == "Condition.wait" and "waiter" in frame.f_locals:
            _end_wait(thread, frame.f_locals["self"], frame.f_locals["waiter"])


def _end_wait(thread: threading.Thread, condition: Any, waiter: Any) -> None:
    """Wake one thread in Condition.wait, and end it when it has the lock again. Other threads go on waiting."""
    acquire_again, wait = condition._acquire_restore, condition.wait

    def acquire_and_end(state: object) -> None:
        acquire_again(state)
        if threading.current_thread() is thread:
            raise Crashed

    def end_or_wait(timeout: float | None = None) -> Any:
        if threading.current_thread() is thread:  # it has swallowed its end
            end_current_thread()
        return wait(timeout)

    condition._acquire_restore, condition.wait = acquire_and_end, end_or_wait
    with contextlib.suppress(ValueError, RuntimeError):  # the thread has just been notified
        condition._waiters.remove(waiter)
        waiter.release()


def wait_for_threads(running: Running, patience: float, limit: float) -> list[threading.Thread]:
    """Wait until all threads have ended, or none has ended for `patience` seconds. Return the threads that still run.

    On a busy machine hundreds of threads may need time to wake up, so each end of a thread starts the wait again. The
    total wait is at most `limit` seconds. Threads started through `_thread` cannot be joined, and are left out.
    """

    def joinable() -> list[threading.Thread]:
        return [t for t in running() if not isinstance(t, threading._DummyThread)]

    threads = joinable()
    last = time.monotonic() + limit
    deadline = time.monotonic() + patience
    while threads and (rest := min(deadline, last) - time.monotonic()) > 0:
        _join(threads[0], min(rest, 0.05))  # a short wait, because another thread may end first
        before, threads = threads, joinable()
        if len(threads) < len(before):
            deadline = time.monotonic() + patience
    return threads


def _join(thread: threading.Thread, timeout: float) -> None:
    """Wait for a thread of the solution, whose class may have its own meaning for `join` or for a name like `_stop`."""
    try:
        threading.Thread.join(thread, timeout)
    except AttributeError, TypeError:
        time.sleep(min(timeout, 0.001))


def warn_of_leaks(leaked: list[threading.Thread]) -> Iterator[str]:
    """Give a LeakWarning for each line at which threads still run, and yield a line for the log.

    Only the log names the threads. A warning's text depends on nothing but its line of code, so that pytest and the
    grader show it once for all tests.
    """
    stacks = Stacks(leaked)
    by_place: dict[Place, list[threading.Thread]] = {}
    for thread in leaked:
        place = stacks.place(thread)
        if place is None:
            continue  # it has just ended
        if place.function == "_worker" and place.file.endswith("thread.py"):
            continue  # an idle thread of a ThreadPoolExecutor, which ends when nothing refers to its pool
        by_place.setdefault(place, []).append(thread)
    for place, threads in by_place.items():
        others = f" (and {len(threads) - 1} others)" if len(threads) > 1 else ""
        yield f"LEAK thread {stacks.name(threads[0])!r}{others} {place}"
        advice = "Check killed() in each loop, and let Kill wake each thread that waits"
        message = f"a thread still runs after Kill, {place}. {advice}"
        warnings.warn_explicit(message, LeakWarning, place.file, place.line)


def end_threads(threads: list[threading.Thread], running: Running) -> list[threading.Thread]:
    """Raise SystemExit in the threads, and return those that still run.

    A thread that waits for a lock does not notice the exception before it has the lock.
    """
    for thread in threads:
        # The harness raises the exception, so it must not be reported as the student's.
        thread._invoke_excepthook = lambda thread: None  # type: ignore[attr-defined]
    for exception in (SystemExit, _ForcedExit, _ForcedExit):
        raise_in_threads(threads, exception)
        threads = wait_for_threads(running, 0.1, 1.0)
    return threads


def raise_in_threads(threads: list[threading.Thread], exception: type[BaseException]) -> None:
    """Raise the exception in each of the threads except the current one, at its next step of Python code."""
    raise_in = ctypes.pythonapi.PyThreadState_SetAsyncExc
    for thread in threads:
        if thread is not threading.current_thread():
            raise_in(ctypes.c_ulong(thread.ident or 0), ctypes.py_object(exception))


# --- threads that swallow their end ---


class _Block(NamedTuple):
    """The body of a statement that swallows SystemExit, such as a `try` with a bare `except:`."""

    lines: range
    handler_line: int
    is_in_while: bool


class _Handler(NamedTuple):
    """A block that a frame is executing."""

    frame: FrameType
    block: _Block


class _Attempts:
    """How often the harness has tried to end one thread."""

    def __init__(self) -> None:
        self.total = 0
        # By the thread's outermost frame of the solution, because a pool's worker runs one task after another.
        self.rounds: collections.Counter[tuple[FrameType, _Block]] = collections.Counter()


def end_current_thread(*_: object, **__: object) -> NoReturn:
    """Raise Crashed. If the thread has swallowed that several times in one place, warn and force it out."""
    attempts: _Attempts = vars(threading.current_thread()).setdefault("_attempts_to_end", _Attempts())
    attempts.total += 1
    is_hopeless = attempts.total > MAX_CAUGHT
    # Most threads end at the first attempt. And one that handles Crashed, as in a `finally`, has not swallowed it yet.
    if attempts.total > 1 and not isinstance(sys.exception(), Crashed):
        frames = _program_frames()
        if handler := _swallowing_handler(frames):
            key = frames[-1], handler.block
            attempts.rounds[key] += 1
            excess = attempts.rounds[key] - (MAX_ROUNDS_IN_WHILE if handler.block.is_in_while else MAX_ROUNDS)
            is_hopeless = excess > MAX_FORCED
            if excess >= 0:
                _warn_and_force_out(handler)
    if is_hopeless:
        threading.Event().wait()
    raise Crashed


def _warn_and_force_out(handler: _Handler) -> None:
    code, line = handler.frame.f_code, handler.block.handler_line
    message = (
        f"a handler swallows the exception that ends the threads of a stopped server, "
        f"{Place(code.co_name, code.co_filename, line)}. Write `except Exception:`"
    )
    shown = handler.frame.f_globals.setdefault("__warningregistry__", {})  # one warning for all servers
    try:
        warnings.warn_explicit(message, SwallowedExitWarning, code.co_filename, line, registry=shown)
    except SwallowedExitWarning as error:  # with -W error
        _raise_after(handler, error)
    else:
        _raise_after(handler, Crashed)


def _raise_after(handler: _Handler, error: BaseException | type[BaseException]) -> None:
    """Raise `error` in this thread when it has left the handler's block, unless a debugger or coverage traces it."""

    def trace(frame: FrameType, event: str, _: object) -> Any:
        if event == "line" and frame.f_lineno not in handler.block.lines:
            raise error  # Python then stops tracing
        if event == "return":
            sys.settrace(None)
        return trace

    if sys.gettrace() in (None, _trace_no_calls):
        handler.frame.f_trace = trace
        sys.settrace(_trace_no_calls)


def _trace_no_calls(*_: object) -> None:
    """The thread's trace function. Without one, Python would not call the trace function of a frame."""


def _program_frames() -> list[FrameType]:
    """Return the solution's frames in the current thread, innermost first."""
    return [frame for frame, _ in traceback.walk_stack(sys._getframe(1)) if is_of_program(frame)]


def _swallowing_handler(frames: Iterable[FrameType]) -> _Handler | None:
    """Return the innermost block that would swallow SystemExit in these frames."""
    for frame in frames:
        source = "".join(linecache.getlines(frame.f_code.co_filename))
        for block in reversed(_swallowing_blocks(source)):
            if frame.f_lineno in block.lines and frame.f_code.co_firstlineno < block.lines.start:
                return _Handler(frame, block)
    return None


@functools.lru_cache(maxsize=16)
def _swallowing_blocks(source: str) -> list[_Block]:
    """Return the blocks of a file that swallow SystemExit, outer ones first."""

    def blocks_in(parent: ast.AST, *, is_in_while: bool) -> Iterator[_Block]:
        for node in ast.iter_child_nodes(parent):
            if isinstance(node, ast.Try | ast.With) and (line := _swallowing_line(node)):
                yield _Block(range(node.body[0].lineno, (node.body[-1].end_lineno or 0) + 1), line, is_in_while)
            is_loop_or_function = isinstance(node, ast.While | ast.For | ast.FunctionDef)
            yield from blocks_in(node, is_in_while=isinstance(node, ast.While) if is_loop_or_function else is_in_while)

    try:
        return list(blocks_in(ast.parse(source), is_in_while=False))
    except SyntaxError, ValueError:  # the file has changed since it was loaded
        return []


def _swallowing_line(node: ast.Try | ast.With) -> int | None:
    """Return the line of the `except` or `contextlib.suppress` that catches SystemExit, unless it raises again."""
    if isinstance(node, ast.With):
        calls = (item.context_expr for item in node.items)
        return next((call.lineno for call in calls if "suppress" in _names_in(call) and _includes_exit(call)), None)
    for handler in node.handlers:
        if handler.type is None or _includes_exit(handler.type):
            return None if isinstance(handler.body[-1], ast.Raise) else handler.lineno
    return None


def _includes_exit(classes: ast.expr) -> bool:
    return not _names_in(classes).isdisjoint({"BaseException", "SystemExit"})


def _names_in(expression: ast.expr) -> set[str]:
    return {getattr(node, "id", None) or getattr(node, "attr", "") for node in ast.walk(expression)}
