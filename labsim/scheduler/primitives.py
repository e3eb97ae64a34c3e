"""Simulated locks and thread handles, on which the standard library's `threading` is built.

They behave like those of the C module `_thread`, errors included, with two differences. A released lock goes directly
to the thread that has waited longest, so no thread starves or wakes in vain. And each acquire and release is a
scheduling point, before the acquire and after the release, because there another thread can make a difference.

Threads are ordered in few places: a `release` precedes the next `acquire` of the same lock; `Scheduler.start` precedes
the first step in `Scheduler._run`; and a thread that ends releases its `ThreadHandle`, which joining threads acquire.
Conditions, events, semaphores, barriers, queues, timers and pools are the standard library's own, built on these.

Each world has subclasses of its own, with its scheduler as a class attribute, so `threading.Lock()` needs no argument.
"""

import _thread
from collections import deque
from threading import TIMEOUT_MAX
from typing import Any, ClassVar, NamedTuple, NoReturn

from labsim.scheduler.core import SECOND, Scheduler
from labsim.scheduler.simulated_thread import SimThread

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

UNORDERED = ()
"""The `order` of a lock that does not order threads for the race detector.

The library guards some lists of its own with such locks. Every thread that uses a pool, for instance, takes the same
one. If it ordered these threads, it would hide races that have nothing to do with pools. The lock still
guards the program's code that runs under it, such as a formatter of `logging`.
"""


class Lock:
    """A lock that knows its holder, and the threads that wait for it."""

    __slots__ = ("__weakref__", "_holder", "_number", "_waiters", "made", "order")

    _scheduler: ClassVar[Scheduler]
    _kind: ClassVar[str] = "Lock"

    made: Any  # both belong to the observer, if the world has one
    order: Any

    def __init__(self) -> None:
        scheduler = self._scheduler
        scheduler.locks += 1
        self._number = scheduler.locks
        self._holder: SimThread | None = None
        self._waiters: deque[SimThread] | None = None  # created when first needed: most locks never have a waiter
        self.order = None
        if scheduler.observer is not None:
            scheduler.observer.made(self)

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        s = self._scheduler
        if s.before_acquire is not None:
            s.before_acquire(self)
        s.left -= 1
        if s.left <= 0:
            s.end_stretch("acquire", self)
        if timeout != -1:
            _check_timeout(blocking, timeout)
        if self._holder is None:
            self._holder = s.current
        elif not self._wait(blocking, timeout):
            return False
        if s.observer is not None:
            s.observer.acquired(self)
        return True

    __enter__ = acquire

    def _wait(self, blocking: bool, timeout: float) -> bool:
        """Wait for a lock that another thread holds. Return whether this thread has received it in time."""
        if not blocking or timeout == 0:
            return False
        if self._waiters is None:
            self._waiters = deque()
        s = self._scheduler
        if self._holder and self._holder.timer and s.on_sleeping_holder:
            s.on_sleeping_holder(s.current, self, self._holder)
        self._waiters.append(s.current)
        return s.block(self, None if timeout == -1 else int(timeout * SECOND))

    def forget(self, thread: SimThread) -> None:
        assert self._waiters is not None
        self._waiters.remove(thread)

    def release(self) -> None:
        s = self._scheduler
        if self._holder is None:
            return self._refuse_release("release unlocked lock")
        if s.observer is not None:
            s.observer.released(self)
        if self._waiters:
            # A thread that releases a lock which another one holds uses it as a signal, so the woken one has a latency.
            signalled = self._holder is not s.current
            self._holder = self._waiters.popleft()
            s.wake(self._holder, signalled)
        else:
            self._holder = None
        s.left -= 1
        if s.left <= 0:
            s.end_stretch("release", self)

    def _refuse_release(self, mistake: str) -> None:
        """A lock is released that is not held. That is an error, unless the world is over: then acquiring fails."""
        if not self._scheduler.over:
            raise RuntimeError(mistake)
        self._scheduler.point("release", self)

    def __exit__(self, *_: object) -> None:
        self.release()

    def locked(self) -> bool:
        self._scheduler.point("look at", self)
        return self._holder is not None

    acquire_lock, release_lock, locked_lock = acquire, release, locked  # deprecated names, which still exist

    def _at_fork_reinit(self) -> None:
        self._holder = self._waiters = None

    def __reduce__(self) -> str:
        raise TypeError(f"cannot pickle '_thread.{type(self).__name__}' object")  # nor copy it, as outside

    def __hash__(self) -> int:
        return self._number  # so that a set of locks has the same order in every process

    def __str__(self) -> str:
        return f"{self._kind}#{self._number}"

    def __repr__(self) -> str:
        """Begin as the repr of a real lock does. Unlike `locked`, this is no scheduling point."""
        if self._holder is None:
            return f"<unlocked {self}>"
        suffix = ", who waits for it" if self._holder.waits_for is self else ""
        return f"<locked {self} owner={self._holder.number}{suffix}>"


class RLock(Lock):
    """A lock that its holder can acquire again."""

    __slots__ = ("_count",)

    _kind = "RLock"

    def __init__(self, *_: object, **__: object) -> None:
        super().__init__()  # the C class ignores arguments, too
        self._count = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._holder is self._scheduler.current:
            self._scheduler.point("acquire", self)
            if timeout != -1:
                _check_timeout(blocking, timeout)
        elif not super().acquire(blocking, timeout):
            return False
        self._count += 1
        return True

    __enter__ = acquire

    def release(self) -> None:
        if self._holder is not self._scheduler.current:
            return self._refuse_release("cannot release un-acquired lock")
        self._count -= 1
        if self._count:
            self._scheduler.point("release", self)
        else:
            super().release()

    # For a Condition, which releases all levels while it waits.

    def _is_owned(self) -> bool:
        return self._holder is self._scheduler.current

    def _recursion_count(self) -> int:
        return self._count if self._is_owned() else 0

    def _release_save(self) -> int:
        count = self._count
        if self._is_owned():
            self._count = 1
        self.release()
        return count

    def _acquire_restore(self, count: int) -> None:
        self.acquire()
        self._count = count


def is_held_by(lock: Lock, thread: SimThread) -> bool:
    """Tell without a scheduling point whether a thread has acquired a lock, and no thread has released it."""
    return lock._holder is thread


def _check_timeout(blocking: bool, timeout: float) -> None:
    if not blocking:
        raise ValueError("can't specify a timeout for a non-blocking call")
    if timeout > TIMEOUT_MAX:
        raise OverflowError("timeout value is too large")
    if not timeout >= 0:  # also NaN
        raise ValueError("timeout value must be a non-negative number")


class ThreadHandle(Lock):
    """Tells whether a thread has ended, and waits for it: a lock that the thread holds while it runs.

    `threading.Thread` uses it through `is_done` and `join`. Only checking a thread that has not ended is a scheduling
    point.
    """

    __slots__ = ("ended", "ident")

    _kind = "the end of a thread"

    def __init__(self) -> None:
        self._number = 0
        self._holder: SimThread | None = None
        self._waiters: deque[SimThread] | None = None
        self.ident = 0
        self.ended = False
        self.made = self.order = None

    def begin(self, thread: SimThread) -> None:
        """Belong to this thread, which has not ended."""
        self.ident = thread.number
        self._holder = thread
        thread.on_end.append(self)

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        s = self._scheduler
        if self._holder is None and not self.ended:
            self._holder = s.current
            return True
        if self.locked() and not self._wait(blocking, timeout):
            return False
        if s.observer is not None:
            s.observer.follows(self)
        return True

    __enter__ = acquire

    def release(self) -> None:
        """Note that the thread has ended."""
        if self.ended:
            return
        self.ended = True
        self._holder = None
        s = self._scheduler
        if s.observer is not None:
            s.observer.released(self)
        for thread in self._waiters or ():
            s.wake(thread, signalled=True)

    def locked(self) -> bool:
        if not self._scheduler.threads:  # the world has been left, and a finalizer or an exit function asks
            self.ended = True
        if not self.ended:
            self._scheduler.point("look at", self)
        return not self.ended

    def is_done(self) -> bool:
        return self.ident != 0 and self.acquire(False)

    def join(self, timeout: float | None = None) -> None:
        if not self.ident:
            raise RuntimeError("thread not started")
        if self._holder is self._scheduler.current:
            raise RuntimeError("Cannot join current thread")
        self.acquire(True, -1 if timeout is None or timeout < 0 else timeout)

    def _set_done(self) -> None:
        if not self.ident:
            raise RuntimeError("thread not started")
        self.release()


class Primitives(NamedTuple):
    """The classes, bound to a world."""

    lock: type[Lock]
    rlock: type[RLock]
    handle: type[ThreadHandle]


def missing_attribute(name: str) -> property:
    """Return a property that hides an inherited method, which the class in C does not have."""

    def refuse(instance: object) -> NoReturn:
        cls = type(instance)
        raise AttributeError(f"'{cls.__module__}.{cls.__name__}' object has no attribute {name!r}")

    return property(refuse)


def _missing_in(real: type) -> dict[str, property]:
    """Hide the methods that only other kinds of lock have."""
    names = "_recursion_count", "acquire_lock", "locked", "locked_lock", "release_lock"
    return {name: missing_attribute(name) for name in names if not hasattr(real, name)}


def primitives_of(scheduler: Scheduler) -> Primitives:

    def no_base(cls: type) -> NoReturn:
        raise TypeError("type '_thread.lock' is not an acceptable base type")

    bound: dict[str, Any] = {"_scheduler": scheduler, "__module__": "_thread", "__slots__": ()}
    return Primitives(
        type("lock", (Lock,), {**bound, **_missing_in(_thread.LockType), "__init_subclass__": no_base}),
        type("RLock", (RLock,), {**bound, **_missing_in(_thread.RLock)}),
        type("_ThreadHandle", (ThreadHandle,), bound),
    )
