"""Decide whether an access to a variable races with earlier ones, as in FastTrack (Flanagan and Freund, PLDI 2009).

Two accesses race if at least one of them is a write, and neither happens before the other.
"""

from collections.abc import Callable, Sequence
from types import CodeType
from typing import Any

from labsim.race.vector_clocks import Epoch, ThreadClock
from labsim.scheduler.simulated_thread import SimThread

MAX_READS = 8
"""The number of reads that a variable remembers. A race can be missed only if more reads than this are concurrent."""

Stack = list[tuple[CodeType, int]]
"""The code and the current instruction of each frame, innermost first."""


class ThreadAccesses(ThreadClock):
    """What the race detector knows of a thread."""

    __slots__ = ("_last_releases", "library_locks", "library_releases", "locks", "name", "started_at", "thread")

    def __init__(self, thread: SimThread, start: Epoch | None, started_at: Stack) -> None:
        super().__init__(start)
        self.thread: SimThread | None = thread  # None after the thread has ended
        self.name = ""  # set when the thread ends
        self.locks: tuple[Any, ...] = ()  # held by the thread; without the library's own locks
        self.started_at = started_at  # the call that started it, as one frame; empty if the program did not
        self.library_locks: tuple[Any, ...] = ()  # the held ones that are UNORDERED (labsim.scheduler.primitives)
        self.library_releases = 0  # how often the thread has released one of them
        self._last_releases: dict[object, int] = {}  # by lock: this count after its last release

    def release_library_lock(self, lock: object) -> None:
        self.library_locks = tuple(other for other in self.library_locks if other is not lock)
        self.library_releases += 1
        self._last_releases[lock] = self.library_releases

    def is_guarded_from(self, earlier: Access) -> bool:
        """Whether this thread holds a library's lock that the other thread has released since its access."""
        releases = earlier.thread._last_releases
        return any(releases.get(lock, 0) > earlier.library_releases for lock in self.library_locks)


class Access:
    """A read or a write, of one variable or of several at once."""

    __slots__ = ("clock", "epoch", "is_write", "library_releases", "locks", "stack", "thread")

    def __init__(self, thread: ThreadAccesses, stack: Stack, is_write: bool) -> None:
        self.epoch = thread.epoch
        self.epoch.is_used = True
        self.clock = thread.clock
        self.thread = thread
        self.stack = stack
        self.locks = thread.locks
        self.library_releases = thread.library_releases
        self.is_write = is_write

    def is_after(self, epoch: Epoch) -> bool:
        """Whether the epoch happens before this access, or contains it."""
        return self.clock.get(epoch.chain, 0) >= epoch.number or epoch is self.epoch

    def concurrent_among(self, earlier: list[Access]) -> list[Access]:
        """The earlier accesses that do not happen before this one. `is_after` is written out, for speed."""
        known, own = self.clock.get, self.epoch
        return [a for a in earlier if known(a.epoch.chain, 0) < a.epoch.number and a.epoch is not own]


class Variable:
    """The last write of a variable, and the reads since.

    It forgets a read that happens before a newer one: a later write that races with the old read also races with the
    newer one. Of each epoch, the first read and the first write are enough, because an epoch is ordered as a whole.
    """

    __slots__ = ("find_object", "last_epoch", "name", "reads", "write")

    def __init__(self, find_object: Callable[[], object], name: str = "") -> None:
        self.find_object = find_object  # returns the object that holds the variable
        self.name = name  # of the attribute; "" for other variables
        self.reads: list[Access] = []  # never changed in place, as others share the list
        self.write: Access | None = None
        self.last_epoch: Epoch | None = None  # of the last access

    def copy(self, name: str = "") -> Variable:
        """Return a new variable of the same object, with the same recorded accesses."""
        new = Variable(self.find_object, name)
        new.reads, new.write, new.last_epoch = self.reads, self.write, self.last_epoch
        return new

    def record_read(self, read: Access) -> Sequence[Access]:
        """Record a read, and return the earlier accesses that race with it."""
        self.last_epoch = read.epoch
        reads = self.reads
        if len(reads) == 1 and read.is_after(reads[0].epoch):
            # The last write happens before both reads, or its race with the first read has been returned already.
            self.reads = [read]
            return ()
        self.reads = [*read.concurrent_among(reads)[1 - MAX_READS :], read] if reads else [read]
        return () if self.write is None or read.is_after(self.write.epoch) else (self.write,)

    def record_write(self, write: Access) -> Sequence[Access]:
        """Record a write, and return the earlier accesses that race with it."""
        accesses = self.reads if self.write is None else [self.write, *self.reads]
        self.reads = []
        self.write = write
        self.last_epoch = write.epoch
        return write.concurrent_among(accesses)
