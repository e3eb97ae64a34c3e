"""Facts about threads: where they are in the solution, and which locks they hold and wait for.

    stacks = Stacks(threads)
    stacks.facts(thread)     # a ThreadFacts, which labwatch.stacks.thread_report puts into words

`Stacks` reads the threads' stacks and source, in the same way on real threads and in virtual time. It runs no code of
the solution, so it also works on one that is stuck.

A lock of Python does not know its holder. A thread does hold `self.mu` if its line lies inside `with self.mu:`, or
follows `self.mu.acquire()` without a `release()` in between, unless it waits on a Condition made of that lock. Locks
that are taken in other ways are not found, but an RLock and a simulated lock know their thread.

A thread without a name of its own is called by its server and its function, if its stack has an object with a number
`me`. So is any thread of a server whose `me` is not its number in the trial: its own name may contain `me`.
"""

import functools
import inspect
import linecache
import re
import sys
import threading
import traceback
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain
from types import FrameType, FunctionType, MemberDescriptorType, TracebackType
from typing import Any, Protocol

from labwatch.stacks.frames import copy_frames
from labwatch.stacks.locks_in_source import is_signal, locks_at

_GENERATED = "<"  # begins the file names of generated code, such as "<string>" for a dataclass's methods
_INFRASTRUCTURE = sys.stdlib_module_names | {"labrpc", "labgob"}  # top-level packages
_SUPERVISION = ("labwatch.stacks.", "labrun.harness.")  # packages whose code runs in the solution's threads, too
_MAX_FRAMES = 100  # frames of a thread that are read, the innermost
_DEFAULT_NAME = re.compile(r"Thread-\d+( \(.*\))?|thread \d+|ThreadPoolExecutor-\d+_\d+|labrpc handler")


@dataclass(unsafe_hash=True)
class Place:
    """A line of a thread's code."""

    function: str
    file: str
    line: int

    def __str__(self) -> str:
        return f"in {self.function}, {self.file}:{self.line}"


SelfDeadlock = tuple[str, str, Place, Place]
"""A thread that waits for a lock which it holds itself: the thread, the lock, where it waits, and where it took it.

The last two are equal if no function on its stack shows where it took the lock. If the waiting function has taken it,
the last one is the line that did.
"""


@dataclass(frozen=True)
class AwaitedLock:
    """A lock that a thread waits for."""

    name: str  # such as "Raft.mu of server 2"
    holder: int | None  # the ident of the thread that has acquired it, if that is known
    holder_name: str  # "" if the holder is unknown or has ended
    holder_place: Place | None  # the holder's current line, if its stack shows that it holds the lock
    is_acquired_by_hand: bool  # whether the source calls the lock's `acquire`, so that a `release` may be missing
    is_signal: bool = False  # whether the source leaves its release to another thread


@dataclass(frozen=True)
class ThreadFacts:
    """The place and the locks of a thread at one moment."""

    name: str  # such as "server 2 ticker"
    ident: int
    server: int | None
    place: Place | None  # see Stacks.place
    stack: tuple[Place, ...]  # the lines of the program, innermost first; empty if the thread is idle
    call: str  # the function of a library or of the harness that the innermost line has called, or ""
    holds: tuple[str, ...]  # the names of locks
    awaits: AwaitedLock | None
    is_of_pool: bool = False  # whether it is a worker of a ThreadPoolExecutor

    def outside(self, files: Container[str]) -> ThreadFacts:
        """Treat some files as a library: if the thread has entered them from other code, place it at that call."""
        depth = next((n for n, place in enumerate(self.stack) if place.file not in files), 0)
        if not depth:
            return self
        return replace(self, place=self.stack[depth], stack=self.stack[depth:], call=self.stack[depth - 1].function)


@dataclass(frozen=True)
class ThreadExit:
    """A thread that `sys.exit` has ended."""

    server: int | None
    time: float  # s
    code: str  # the argument of `sys.exit` as text; "" if it means success
    stack: tuple[Place, ...]  # the lines of the program, innermost first

    @classmethod
    def of(cls, error: SystemExit, time: float) -> ThreadExit:
        lines = [(frame, line) for frame, line in traceback.walk_tb(error.__traceback__) if is_of_program(frame)]
        stack = tuple(Place(frame.f_code.co_name, frame.f_code.co_filename, line) for frame, line in reversed(lines))
        code = repr(error.code) if type(error.code) in (int, str) and error.code else ""
        return cls(server_at(lines[-1][0]) if lines else None, time, code, stack)


class Thread(Protocol):
    """A threading.Thread, or the state of a simulated thread."""

    @property
    def name(self) -> str: ...

    @property
    def ident(self) -> int | None: ...


class Stacks:
    """The stacks of some threads. Holders of locks are searched among these threads.

    `frames` has the innermost frame of each thread, by its ident. By default, the threads' frames are copied.
    """

    def __init__(self, threads: Iterable[Thread], frames: Mapping[int, FrameType | None] | None = None) -> None:
        threads = list(threads)
        frames = copy_frames(t.ident for t in threads) if frames is None else frames
        self._frames = {t: _frames_from(frames.get(t.ident or 0)) for t in threads}

    def place(self, thread: Thread) -> Place | None:
        """The innermost line of the program, or of the library function that the thread runs; None if it has ended."""
        frames = self._frames[thread]
        library = (f for f in reversed(frames) if _is_visible(f) and f.f_code.co_filename != threading.__file__)
        own = map(_outside_decorator, filter(is_of_program, frames))
        return _place(next(chain(own, library, frames))) if frames else None

    def name(self, thread: Thread) -> str:
        """The thread's name; or its server and function, if Python has named the thread or the name may mislead."""
        for frame in filter(is_of_program, reversed(self._frames.get(thread, []))):
            owner = frame.f_locals.get("self")
            if (number := number_of(owner)) is not None:
                if number == _attribute(owner, "me") and not _DEFAULT_NAME.fullmatch(thread.name):
                    break
                return f"server {number} {function_of(frame).rpartition('.')[2]}"
        return thread.name

    def is_idle(self, thread: Thread) -> bool:
        """Whether the thread runs no code of the program. A thread of the network that waits for work is idle."""
        return not any(map(is_of_program, self._frames[thread]))

    def busy(self) -> list[ThreadFacts]:
        """The facts about all threads that are not idle."""
        return list(self._busy)

    @functools.cached_property
    def _busy(self) -> list[ThreadFacts]:
        return [self.facts(thread) for thread in self._frames if not self.is_idle(thread)]

    def facts(self, thread: Thread) -> ThreadFacts:
        frames = self._frames[thread]
        own = list(filter(is_of_program, frames))
        inner = frames[: frames.index(own[0])] if own else []
        outer = frames[frames.index(own[-1]) :] if own else []
        inner = [f for f in inner if _is_visible(f) or "<locals>" not in f.f_code.co_qualname]  # without our wrappers
        return ThreadFacts(
            self.name(thread),
            thread.ident or 0,
            server_at(own[0]) if own else None,
            self.place(thread),
            tuple(map(_place, own)),
            inner[-1].f_code.co_qualname if inner else "",
            tuple(name for holder, name in self._holders.values() if holder is thread),
            self._awaited(thread),
            any(f.f_globals.get("__name__") == "concurrent.futures.thread" for f in outer),
        )

    def _awaited(self, thread: Thread) -> AwaitedLock | None:
        found = self._lock_at_line(thread)
        if found is None:
            return None
        frame, path, lock = found
        state = _state_of(lock)
        if state.startswith("<unlocked"):
            return None
        name = _name_of_lock(frame, path)
        acquire = f"{path.rpartition('.')[2]}.acquire("
        by_hand = any(acquire in line for line in linecache.getlines(frame.f_code.co_filename))
        signal = is_signal(frame.f_code.co_filename, path)
        if id(lock) in self._holders:
            shown, _ = self._holders[id(lock)]
            return AwaitedLock(name, shown.ident, self.name(shown), self.place(shown), by_hand, signal)
        owner = re.search(r"owner=([1-9]\d*)", state)
        ident = int(owner[1]) if owner else None
        holder = next((t for t in chain(self._frames, threading.enumerate()) if owner and t.ident == ident), None)
        return AwaitedLock(name, ident, self.name(holder) if holder else "", None, by_hand, signal)

    def self_deadlocks(self) -> Iterator[SelfDeadlock]:
        """The threads that wait for a lock which they hold themselves."""
        for thread, frames in self._frames.items():
            found = self._lock_at_line(thread)
            if found is None:
                continue
            at, path, lock = found
            is_reentrant = "RLock" in type(lock).__name__
            awaited = self._awaited(thread)
            if awaited is None or awaited.holder != thread.ident:  # it waits for no lock of its own
                continue
            if is_reentrant or awaited.is_signal:  # it may take the lock again, or another thread releases it
                continue
            if awaited.holder_place is None:  # only virtual time knows this holder, as when a loop skips a release
                # The thread may also have just got the lock.
                waits = filter(None, map(self._lock_at_line, self._frames))
                if "waits for it" in _state_of(lock) and sum(other is lock for _, _, other in waits) > 1:
                    yield self.name(thread), awaited.name, _place(at), _place(at)
                continue
            callers = [frame for frame in frames if is_of_program(frame) and frame is not at]
            holding = next((frame for frame in callers if any(lock is held for _, held in _held_in(frame))), None)
            if holding is not None and path not in locks_at(at.f_code, at.f_lasti).released:
                yield self.name(thread), _name_of_lock(at, path), _place(_outside_decorator(at)), _place(holding)
            elif own_path := next((each for each, held in _held_in(at) if held is lock), None):  # or of its Condition
                line = locks_at(at.f_code, at.f_lasti).held[own_path]
                yield self.name(thread), _name_of_lock(at, path), _place(at), replace(_place(at), line=line)

    def _lock_at_line(self, thread: Thread) -> tuple[FrameType, str, Any] | None:
        """The lock that the thread's current line takes: the frame, the lock as the source writes it, and the lock."""
        frames = (f for f in self._frames[thread] if not _is_infrastructure(f))
        frame = next(frames, None)
        if frame is None:
            return None
        for path in locks_at(frame.f_code, frame.f_lasti).taken:
            if (lock := _lock(frame, path)) is not None:
                return frame, path, lock
        return None

    @functools.cached_property
    def _holders(self) -> dict[int, tuple[Thread, str]]:
        """For each lock that is held, by its id: the thread that holds it, and the lock's name."""
        holders = {}
        for thread, frames in self._frames.items():
            conditions = [f.f_locals.get("self") for f in frames if f.f_code.co_qualname == "Condition.wait"]
            released = [id(_without_condition(condition)) for condition in conditions]
            for frame in filter(is_of_program, frames):
                for path, lock in _held_in(frame):
                    if id(lock) not in released:
                        holders[id(lock)] = thread, _name_of_lock(frame, path)
        return holders


def server_at(frame: FrameType | None) -> int | None:
    """The number of the server in whose method the thread is: by the innermost object with `me`, or Make's argument.

    None if there is none.
    """
    while frame is not None:
        code = frame.f_code
        if "me" in code.co_varnames[: code.co_argcount] and type(me := frame.f_locals.get("me")) is int:
            return _number_among(list(frame.f_locals.values()), me)
        for name in (*code.co_varnames[: code.co_argcount][:1], *code.co_freevars):
            if (number := number_of(frame.f_locals.get(name))) is not None:
                return number
        frame = frame.f_back
    return None


def number_of(server: object) -> int | None:
    """The number in the trial of an object with a number `me`; None for other objects. Runs no code of the program.

    `me` counts within a group. The ends, the persister and the Raft that the harness gives to a server know its number.
    """
    me = _attribute(server, "me")
    if type(me) is not int:
        return None
    try:
        values = list(object.__getattribute__(server, "__dict__").values())
    except AttributeError:
        values = [_attribute(server, name) for name in _attribute(server, "__slots__") or ()]
    return _number_among(values, me)


def _number_among(values: Iterable[Any], me: int) -> int:
    for value in values:
        given = value[0] if type(value) in (list, tuple) and value else value
        if "_server_number" in vars(type(given)) and given._server_number is not None:
            return int(given._server_number)
    return me


def held_at(frame: FrameType | None, only: object = None) -> list[str]:
    """The names of the locks that a thread holds, given its innermost frame. `only` is the one lock of interest."""
    found: dict[str, None] = {}
    released: set[int] = set()  # ids of the locks that a callee has released
    for each in filter(is_of_program, _frames_from(frame)):
        for path, lock in _held_in(each):
            if only is not None and lock is not only:
                continue
            if id(lock) not in released and not _state_of(lock).startswith("<unlocked"):
                found[_name_of_lock(each, path)] = None
        released.update(id(_lock(each, path)) for path in locks_at(each.f_code, each.f_lasti).released)
    return list(found)


def _state_of(lock: Any) -> str:
    """The repr of one of Python's locks, or "". Calling `locked` would be a step of the thread in virtual time."""
    return repr(lock) if type(lock).__module__ == "_thread" else ""


def is_of_program(frame: FrameType) -> bool:
    """Whether a frame is the program's: not Python's or the network's, nor of a module with `__tracebackhide__`."""
    return _is_visible(frame) and not _is_infrastructure(frame)


def _is_infrastructure(frame: FrameType) -> bool:
    """Whether a frame is Python's own or the network's. The module's name tells, wherever the module is installed."""
    module = str(frame.f_globals.get("__name__"))
    if module.partition(".")[0] in _INFRASTRUCTURE or module.startswith(_SUPERVISION):
        return True
    return frame.f_code.co_filename.startswith(_GENERATED)


def _is_visible(frame: FrameType) -> bool:
    return not frame.f_globals.get("__tracebackhide__")


def innermost_line(tb: TracebackType | None) -> str:
    """Describe the innermost line of the solution in a traceback, or of a library if the solution has none."""
    lines = list(traceback.walk_tb(tb))
    for frame, line in reversed([line for line in lines if is_of_program(line[0])] or lines):
        return str(Place(frame.f_code.co_name, frame.f_code.co_filename, line))
    return "nowhere"


def _frames_from(frame: FrameType | None) -> list[FrameType]:
    """A thread's frames, innermost first."""
    frames: list[FrameType] = []
    while frame and len(frames) < _MAX_FRAMES:
        frames.append(frame)
        frame = frame.f_back
    return frames


def _place(frame: FrameType) -> Place:
    return Place(function_of(frame), frame.f_code.co_filename, frame.f_lineno)


def function_of(frame: FrameType) -> str:
    """The qualified name of a frame's function. The wrapper of a decorator has the name of the decorated method."""
    return _decorated_in(frame) or frame.f_code.co_qualname


def _decorated_in(frame: FrameType) -> str:
    """The name of the method that a nested function has from the function around it, or ""."""
    values = (frame.f_locals.get(name) for name in frame.f_code.co_freevars)
    names = (value.__qualname__ for value in values if type(value) is FunctionType)
    return next((name for name in names if "." in name and "<locals>" not in name), "")


def _outside_decorator(frame: FrameType) -> FrameType:
    """The program's call of a decorated method for a frame of its wrapper, whose lines all such methods share."""
    while _decorated_in(frame) and frame.f_back is not None and is_of_program(frame.f_back):
        frame = frame.f_back
    return frame


def _held_in(frame: FrameType) -> Iterator[tuple[str, Any]]:
    """The locks that a frame holds at its line: as the source writes them, and the locks."""
    for path in locks_at(frame.f_code, frame.f_lasti).held:
        if (lock := _lock(frame, path)) is not None:
            yield path, lock


def _lock(frame: FrameType, path: str) -> Any:
    """The lock that a path such as self.mu means in a frame, or None. Runs no property of the program."""
    value = _without_condition(_value(frame, path))
    return value if hasattr(type(value), "acquire") and hasattr(type(value), "release") else None


def _value(frame: FrameType, path: str) -> Any:
    name, *attributes = path.split(".")
    value = frame.f_locals.get(name, frame.f_globals.get(name))
    for attribute in attributes:
        value = _attribute(value, attribute)
    return value


def _attribute(owner: Any, name: str) -> Any:
    """The value of an attribute, also of one in `__slots__`, or None. Runs no code of the program."""
    value = inspect.getattr_static(owner, name, None)
    try:
        return value.__get__(owner) if type(value) is MemberDescriptorType else value
    except AttributeError, TypeError:
        return None


def _without_condition(lock: Any) -> Any:
    """The lock inside a Condition; any other lock as it is. (Each simulated world has a class Condition of its own.)"""
    return vars(lock)["_lock"] if type(lock).__name__ == "Condition" and "_lock" in vars(lock) else lock


def _name_of_lock(frame: FrameType, path: str) -> str:
    """`self.mu` is called Raft.mu of server 2. The class tells it from the `mu` of a service on the same server."""
    owner_path, _, attribute = path.rpartition(".")
    owner = _value(frame, owner_path) if owner_path else None
    number = number_of(owner)
    return path if number is None else f"{type(owner).__name__}.{attribute} of server {number}"
