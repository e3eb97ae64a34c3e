"""Find the threads of a failing world that wait for a lock which they hold themselves. No code of the program runs."""

from __future__ import annotations

import inspect
import linecache
import re
from collections.abc import Iterable, Iterator
from types import FrameType, MemberDescriptorType

from labsim.errors import Place, SelfDeadlock
from labsim.scheduler.simulated_thread import SimThread
from labsim.scheduler.thread_dump import frames_of_program, thread_states

_TAKES_LOCK = re.compile(r"\bwith\s+([\w.]+)|([\w.]+)\.acquire\(")


def find_self_deadlocks(threads: Iterable[SimThread], current: SimThread) -> Iterator[SelfDeadlock]:
    """Yield the threads that wait for a lock which they have taken in a function on their own stack."""
    threads = list(threads)
    for thread in threads:
        lock = thread.waits_for
        if getattr(lock, "_holder", None) is thread:
            (state,) = thread_states([thread], current)
            frames = frames_of_program(state.frame)
            callers = frames[1:]
            # A loop may take the lock twice in one function. But a single waiter may use the lock as a signal.
            if any(other is not thread and other.waits_for is lock for other in threads):
                callers += frames[:1]
            for caller in callers:
                if name := _name_if_taken(lock, caller):
                    yield thread.name, f"{name} ({lock})", _place(frames[0]), _place(caller)
                    break


def _name_if_taken(lock: object, frame: FrameType) -> str:
    """The name under which a function has taken a lock or its Condition; "" if its source does not show that."""
    code = frame.f_code
    source = "".join(linecache.getlines(code.co_filename)[code.co_firstlineno - 1 : frame.f_lineno])
    for path in map("".join, _TAKES_LOCK.findall(source)):
        variable, *attributes = path.split(".")
        value = frame.f_locals.get(variable, frame.f_globals.get(variable))
        for attribute in attributes:
            value = _attribute(value, attribute)
        if value is lock or _attribute(value, "_lock") is lock:
            return path.rpartition(".")[2]
    return ""


def _attribute(owner: object, name: str) -> object:
    value = inspect.getattr_static(owner, name, None)
    try:
        return value.__get__(owner) if type(value) is MemberDescriptorType else value  # a slot
    except (AttributeError, TypeError):
        return None


def _place(frame: FrameType) -> Place:
    return frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_qualname
