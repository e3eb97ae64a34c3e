"""Explain Python's error "can't start new thread": count the solution's threads, and find the lines that start most.

The line that has raised the error says little, because any line may be the first to reach the machine's limit.
"""

import ast
import functools
import inspect
import os
import threading
import traceback
from collections import Counter
from collections.abc import Iterable, Iterator
from types import CodeType, FunctionType, MethodType

import labrpc
from labrpc.harness.wording import counted, joined
from labwatch.stacks.source_files import name_of, read_source
from labwatch.stacks.threads import is_of_program

MESSAGE = "can't start new thread"
MAX_STARTS = 3  # lines in an explanation


def is_thread_shortage(error: BaseException) -> bool:
    """Whether Python has raised the error for lack of threads, and it has no explanation yet."""
    return type(error) is RuntimeError and error.args == (MESSAGE,)


def explain_thread_shortage(error: BaseException, threads: Iterable[threading.Thread], owner: str) -> None:
    """Add the facts about the threads to the error's text. `owner` is the subject, such as "the solution"."""
    handlers = 0
    total = 0
    functions: Counter[CodeType] = Counter()
    for thread in threads:
        function = _function_of(thread)
        if thread.name == labrpc.IDLE_NAME:
            handlers += 1
        elif function is None:
            total += 1
        elif not function.__globals__.get("__tracebackhide__"):  # otherwise the thread is the harness's
            total += 1
            functions[function.__code__] += 1

    text = f"{MESSAGE}; {owner} has {counted(total, 'thread')}"
    if functions:
        [(code, count)] = functions.most_common(1)
        text += f", {count} of them for {code.co_qualname}"
        if starts := list(dict.fromkeys(_starts_of(code, error))):
            text += f" (started at {joined(starts[:MAX_STARTS], 'or')})"
    if handlers > total:
        text += f", and {handlers} more for its RPC handlers"
    error.args = (text,)


def _function_of(thread: threading.Thread) -> FunctionType | None:
    """Return the function that a thread runs, or that a Timer will run. Return None for other callable objects."""
    target = vars(thread).get("function" if isinstance(thread, threading.Timer) else "_target")
    if target is None:
        target = type(thread).run
    if isinstance(target, functools.partial):
        target = target.func
    if isinstance(target, MethodType):
        target = target.__func__
    if isinstance(target, FunctionType):
        target = inspect.unwrap(target)
    return target if isinstance(target, FunctionType) else None


def _starts_of(function: CodeType, error: BaseException) -> Iterator[str]:
    """Yield the lines that pass a function to a call, or that create the subclass of Thread whose `run` it is.

    Python does not record where a thread was started. So search the function's file, and those in the traceback.
    """
    if function.co_name == "<lambda>":
        yield f"{os.path.basename(function.co_filename)}:{function.co_firstlineno}"
        return
    callers = [frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__) if is_of_program(frame)]
    for path in dict.fromkeys(code.co_filename for code in [function, *callers]):
        for node in ast.walk(read_source(path).tree):
            if isinstance(node, ast.Call) and _is_start_of(function, node):
                yield f"{os.path.basename(path)}:{node.lineno}"


def _is_start_of(function: CodeType, call: ast.Call) -> bool:
    if function.co_qualname == f"{name_of(call.func)}.run":
        return True
    arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
    return function.co_name in map(name_of, arguments)
