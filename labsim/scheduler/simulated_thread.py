"""The state of one simulated thread."""

from collections.abc import Callable
from dataclasses import dataclass, field
from types import FrameType
from typing import Any, Protocol

from greenlet import greenlet


class Waitable(Protocol):
    """A lock, or anything else that threads can wait for."""

    def forget(self, thread: SimThread) -> None:
        """The thread's timer has fired: it no longer waits."""


@dataclass(eq=False, slots=True, weakref_slot=True, repr=False)
class SimThread:
    """One simulated thread. `number` counts from 1, the main thread; it is also the thread's ident in the world."""

    number: int
    work: tuple[Callable[..., object], tuple[Any, ...], dict[str, Any]] | None = None  # what it will call
    python: Any = None  # the threading.Thread that it runs, if any
    greenlet: greenlet | None = None  # once it has begun
    priority: float = 0.0  # with schedule="pct"
    on_end: list[Any] = field(default_factory=list)
    """Locks to release when the thread has ended. Threads that join it wait for one of them."""
    refusals: int = 0  # how often the scheduler has raised in it because the world is over
    timer: int = 0  # the number of its timer, or 0. An entry in the heap of timers with another number is stale
    waits_for: Waitable | None = None
    woken: bool = False  # whether the last wait ended because another thread woke it, not because time ran out
    woke_at: int = 0  # the number of events when its last timer fired: after a sleep, a signal or its start
    starts: int = 0  # the threads that it has started since then
    clock_offset: Callable[[], int] | None = None  # returns the ns by which its clocks are ahead; inherited
    actor: Any = None  # the data of the world's observer about the thread

    @property
    def frame(self) -> FrameType | None:
        """The innermost frame, if the thread has begun and is not the one that runs now."""
        return self.greenlet.gr_frame if self.greenlet is not None else None

    @property
    def name(self) -> str:
        if self.number == 1:
            return "MainThread"
        return getattr(self.python, "name", None) or f"thread {self.number}"
