"""The race detector: finds accesses to one variable, one of them a write, of which neither happens before the other.

`labsim.race.vector_clocks` defines "happens before". The detector never reports accesses that are ordered. It reports
every variable with a race in this run, though not every pair of lines that race for it.

An access goes through these modules: `instrument` adds a call of a hook to the program's code; the hook, in
`access_hooks`, finds the variable in `shared_variables`; the variable compares the access with earlier ones
(`access_history`); and the detector reports the races that it finds (`report`). `deep_reads` finds the variables
that encoding or copying an object reads.

The detector does not see what `exec`, extension modules and modules outside of the program do with the program's
objects, nor comparisons of whole containers.
"""

import linecache
import re
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import cache
from itertools import islice
from random import Random
from types import CodeType, FrameType, ModuleType
from typing import Any

from labsim.code_origin import is_library
from labsim.race.access_history import Access, Stack, ThreadAccesses, Variable
from labsim.race.access_hooks import AccessHooks
from labsim.race.added_names import PREFIX, add_builtins
from labsim.race.attributes import attribute, lock_of
from labsim.race.deep_reads import DeepReads, Reach
from labsim.race.report import LOCAL_VARIABLE, ProgramLine, Race, RacingAccess, short_path
from labsim.race.shared_variables import CONTAINERS, Activation, SharedVariables
from labsim.race.vector_clocks import ThreadClock, VectorClocks
from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.primitives import UNORDERED
from labsim.scheduler.simulated_thread import SimThread

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

MAX_FRAMES = 6  # of a stack that are shown
BLOCKING_CALLS = ("Call", "sleep", "wait", "put", "result")
MAX_RACES = 100  # in one world: a program without locks needs no more of them
MAX_ELEMENTS = 100  # of a container that are searched for a lock or another container, to name it

_CONSTRUCTORS = {"__init__", "RLock", "get_item"}  # between a program and the lock in a new Condition or defaultdict


class RaceDetector:
    """The races of one world.

    watch     tells whether a file, given by its path, belongs to the program
    share     the probability that another thread runs before an access
    describe  names an object ("server 2"), or returns ""
    """

    def __init__(
        self,
        scheduler: Scheduler,
        seed: str,
        *,
        watch: Callable[[str], bool],
        share: float,
        describe: Callable[[Any], str],
    ) -> None:
        if not 0 <= share <= 1:
            raise ValueError(f"share is a probability, not {share!r}")
        self.races: list[Race] = []
        self.variables = SharedVariables()
        self.modules: dict[int, ModuleType] = {}  # the instrumented ones, by the id of their globals
        self.watches = watch
        self._scheduler = scheduler
        self._describe = describe
        self._deep_reads = {reach: DeepReads(self.variables, reach) for reach in Reach}
        self._clocks = VectorClocks()
        self._random = Random(f"{seed}:accesses")
        self._hooks = AccessHooks(self, scheduler, self._random, share)
        self._reported: set[object] = set()  # pairs of places
        self._is_program = cache(lambda path: not is_library(path) and self.watches(path))
        scheduler.main.actor = ThreadAccesses(scheduler.main, None, [])
        scheduler.observer = self

    def begin_again(self, seed: str, watch: Callable[[str], bool]) -> None:
        """Watch other files, and let other accesses be preempted."""
        self.watches = watch
        self._is_program.cache_clear()
        self._random.seed(f"{seed}:accesses")

    def prepare(self, module: ModuleType) -> None:
        """Give a module what its instrumented code refers to: the hooks, and itself as the owner of its variables."""
        hooks = {PREFIX + name: getattr(self._hooks, name) for name in dir(self._hooks) if not name.startswith("_")}
        add_builtins(module, hooks)
        self.modules[id(vars(module))] = module
        self.variables.of(module)  # so that `_holder_of` finds what the module holds

    # The scheduler and its locks call the next six methods, in the thread that acts.

    def started(self, thread: SimThread) -> None:
        """The current thread has created another one, which has not run yet."""
        release = self._clocks.release(self._scheduler.current.actor)
        thread.actor = ThreadAccesses(thread, release, self._caller())

    def ended(self, thread: SimThread) -> None:
        """The current thread's function has returned. The locks in its `on_end` are released next."""
        state = thread.actor
        state.name, state.thread, state.locks = thread.name, None, ()  # no reference cycles

    def made(self, lock: Any) -> None:
        """Remember where the program has made a lock, to name the lock in reports.

        The library's own locks have no name. Condition.wait, for example, acquires one to wait for its release.
        """
        frame: FrameType | None = sys._getframe(1)
        while frame and frame.f_code.co_name in _CONSTRUCTORS and is_library(frame.f_code.co_filename):
            frame = frame.f_back
        lock.made = self._place(frame)

    def acquired(self, lock: Any) -> None:
        if lock.made:
            thread = self._scheduler.current.actor
            thread.locks = (*thread.locks, lock)
        elif lock.order is UNORDERED:
            self._scheduler.current.actor.library_locks += (lock,)
        self.follows(lock)

    def released(self, lock: Any) -> None:
        """The current thread is about to release a lock."""
        thread = self._scheduler.current.actor
        if lock.order is UNORDERED:
            thread.release_library_lock(lock)
            return
        if thread.thread is None:
            # The lock stands for the end of a thread. Ending the thread's last epoch can take a new chain, and few
            # threads are joined, so `follows` does it for the first thread that joins.
            lock.order = thread
            return
        if lock.made:
            held = thread.locks
            thread.locks = () if held == (lock,) else tuple(other for other in held if other is not lock)
        lock.order = self._clocks.release(thread, lock.order)

    def follows(self, lock: Any) -> None:
        """The current thread has seen what happened before the lock's last release, perhaps without acquiring it."""
        if isinstance(lock.order, ThreadClock):
            lock.order = self._clocks.release(lock.order)
        if lock.order:
            self._scheduler.current.actor.acquire(lock.order)

    def record(self, variables: Iterable[Variable], is_write: bool, frame: FrameType | None = None) -> None:
        """Record an access of the current thread to these variables, and report the accesses that race with it.

        The innermost frame of the program is `frame` or one of its callers.
        """
        thread: ThreadAccesses = self._scheduler.current.actor
        epoch = thread.epoch
        access: Access | None = None
        for variable in variables:
            if variable.last_epoch is epoch and (not is_write or (variable.write and variable.write.epoch is epoch)):
                continue
            if access is None:
                access = Access(thread, self._stack(frame or sys._getframe(1), thread), is_write)
            for other in variable.record_write(access) if is_write else variable.record_read(access):
                self._report(variable, other, access)

    def record_read(self, variable: Variable, thread: ThreadAccesses, frame: FrameType) -> None:
        """Record that `thread`, which must be the current thread, reads an attribute."""
        self.record((variable,), False, frame)

    def read_everything(self, obj: object, reach: Reach = Reach.ATTRIBUTES) -> None:
        """Record that the current thread reads an object and everything that it holds, to encode it."""
        self.record(self._deep_reads[reach].variables(obj, self._scheduler.current.actor), False)

    def write_attributes(self, obj: object) -> None:
        """Record that the current thread writes every attribute of an object, to fill it with decoded values."""
        variables = self.variables.of(obj)
        if variables is not None:
            self.record(variables.all(), True)

    def _stack(self, frame: FrameType | None, thread: ThreadAccesses) -> Stack:
        """The program's innermost frame. If the thread holds no lock, also the callers: one may have to acquire it."""
        is_program = self._is_program
        while frame is not None and not is_program(frame.f_code.co_filename):
            frame = frame.f_back
        if thread.locks and frame is not None:
            return [(frame.f_code, frame.f_lasti)]
        stack: Stack = []
        while frame is not None and len(stack) < MAX_FRAMES:
            if is_program(frame.f_code.co_filename):
                stack.append((frame.f_code, frame.f_lasti))
            elif frame.f_code is not AccessHooks.call.__code__:
                break
            frame = frame.f_back
        return stack

    def _caller(self) -> Stack:
        """The frame that has called labsim or the standard library, if it is the program's."""
        frame: FrameType | None = sys._getframe(2)
        while frame is not None and is_library(frame.f_code.co_filename):
            frame = frame.f_back
        return self._place(frame)

    def _place(self, frame: FrameType | None) -> Stack:
        is_program = frame is not None and self._is_program(frame.f_code.co_filename)
        return [(frame.f_code, frame.f_lasti)] if frame is not None and is_program else []

    def _report(self, variable: Variable, first: Access, second: Access) -> None:
        if self._scheduler.over or len(self.races) >= MAX_RACES:
            return
        if second.thread.is_guarded_from(first):
            return
        places = variable.name, frozenset(tuple(access.stack[:1]) for access in (first, second))
        if places not in self._reported:
            self._reported.add(places)
            accesses = self._describe_access(first, second), self._describe_access(second, first)
            name, owner, kind = self._name(variable, accesses[1])
            self.races.append(Race(name, owner, kind, self._scheduler.now() / SECOND, *accesses))

    def _name(self, variable: Variable, access: RacingAccess) -> tuple[str, str, str]:
        """The name of a variable, its owner ("server 2") and its kind, for `Race`."""
        owner, name = variable.find_object(), variable.name
        if isinstance(owner, Activation):
            return f"{LOCAL_VARIABLE}{name} of {owner.function}", "", "variable"
        kind = _kind(attribute(owner, name))
        if not name and isinstance(owner, CONTAINERS):
            kind, container = "container", owner
            owner, name = self._holder_of(container)
            if not name:
                return f"the {type(container).__name__} used in {access.place.function}", "", kind
        cls = owner if isinstance(owner, (type, ModuleType)) else type(owner)
        described = "" if cls is owner else self._describe(owner)
        return f"{cls.__name__}.{name}" if name else cls.__name__, described, kind

    def _holder_of(self, obj: object) -> tuple[object, str]:
        """Return an object or module that refers to `obj`, and how: by "mu" or "locks[3]". The name may be ""."""
        in_container: tuple[object, str] = None, ""
        for holder in self.variables.objects():
            for name, value in self.variables.attributes_of(holder).items():
                if value is obj or lock_of(value) is obj:
                    return holder, name
                if type(value) in (dict, defaultdict, list):  # a subclass may run code of the program
                    elements = enumerate(value) if type(value) is list else value.items()
                    for key, element in islice(elements, MAX_ELEMENTS):
                        if element is obj or lock_of(element) is obj:
                            in_container = holder, f"{name}[{key!r}]" if type(key) in (int, str) else name
        return in_container

    def _describe_access(self, access: Access, other: Access) -> RacingAccess:
        thread = access.thread
        stack = _places(access.stack) or [ProgramLine("?", 0, "?")]  # the harness reads messages in threads of its own
        depth = _depth_for_lock(access.stack, [self._name_of_lock(lock) for lock in other.locks])
        return RacingAccess(
            access.is_write,
            thread.name if thread.thread is None else thread.thread.name,
            stack,
            linecache.getline(stack[0].file, stack[0].line).strip(),
            [self._name_of_lock(lock) for lock in access.locks],
            next(iter(_places(thread.started_at)), None),
            caller=stack[depth] if depth else None,
            may_block=any(_may_block(code) for code, _ in access.stack[depth : depth + 1]),
        )

    def _name_of_lock(self, lock: Any) -> str:
        """Return the variable to which a lock was assigned where it was made, or else an attribute that holds it."""
        [made] = _places(lock.made)
        source = linecache.getline(made.file, made.line)
        assigned = re.match(r"\s*(?:self\.)?([\w.]+)\s*(?::[^=]*)?=\s*[\w.]*(Lock|Condition)\(", source)
        name = assigned[1] if assigned else self._holder_of(lock)[1]
        return name or f"the lock made at {short_path(made.file)}:{made.line}"


def _kind(value: object) -> str:
    if isinstance(value, bool):
        return "flag"
    return "container" if isinstance(value, CONTAINERS) else "variable"


def _depth_for_lock(stack: Stack, locks: list[str]) -> int:
    """Return the position of the function that lacks one of the locks; 0 for the function of the access itself.

    A helper leaves the lock to its callers. So the choice is the innermost function that names the lock, or else the
    outermost one. But no caller may hold the lock around a function that blocks.
    """
    if not locks or not stack:
        return 0
    for depth, (code, _) in enumerate(stack):
        if _may_block(code) or any(lock in (*code.co_names, *code.co_consts) for lock in locks):
            return depth
    return len(stack) - 1


def _may_block(code: CodeType) -> bool:
    """Whether a function names a blocking call. Instrumenting turns the names of some methods into constants."""
    return any(name in BLOCKING_CALLS for name in (*code.co_names, *code.co_consts) if isinstance(name, str))


def _places(stack: Stack) -> list[ProgramLine]:
    return [ProgramLine(code.co_filename, _line(code, instruction), code.co_qualname) for code, instruction in stack]


def _line(code: CodeType, instruction: int) -> int:
    line, *_ = next(islice(code.co_positions(), instruction // 2, None))  # an instruction has two bytes
    return line or code.co_firstlineno
