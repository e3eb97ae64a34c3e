"""Greenlets that run simulated threads, one after another, in any world.

Creating and ending a greenlet costs more than the life of a short thread, and a Raft starts thousands of threads. An
idle greenlet refers to nothing of the world that it has served.
"""

from collections.abc import Callable
from typing import NoReturn, cast

from greenlet import getcurrent, greenlet

__tracebackhide__ = True  # for pytest: a failure points at the line that called, not in here

MAX_IDLE = 256  # greenlets that are kept between two worlds

Work = Callable[[], greenlet]
"""A function for a greenlet of the pool to call. It returns the greenlet that runs next."""


class GreenletPool:
    """The idle greenlets of the greenlet `root`. To use one, call `(idle.pop() if idle else spawner).switch(work)`."""

    def __init__(self, root: greenlet) -> None:
        self.root = root
        self.idle: list[greenlet] = []
        self.spawner = greenlet(self._spawn)
        self.spawner.switch()

    def _spawn(self) -> NoReturn:
        """The life of the greenlet that starts all others.

        A greenlet begins at the recursion depth of the greenlet that first switches to it. If threads started each
        other's greenlets, timers that start timers would reach the recursion limit.
        """
        works = [self.root.switch()]  # a list that each greenlet empties, because a variable would keep the world
        while True:
            works.append(greenlet(self._serve, self.root).switch(works))

    def _serve(self, works: list[Work | None]) -> None:
        """The life of a greenlet.

        This frame can outlive a world, so never assign the work to a variable.

        The greenlets share `works`. Each pops its work before running it, so the list is empty while a thread runs.
        None ends the greenlet. An exception would crash Python if a tracer has been set since the greenlet last ran.
        """
        me = getcurrent()
        while works[-1] is not None:
            successor = cast(Work, works.pop())()
            me.gr_context = None  # the context variables of a new thread are empty
            self.idle.append(me)
            works.append(successor.switch())
            del successor
        works.pop()


_last: GreenletPool | None = None


def pool_of_current_greenlet() -> GreenletPool:
    """Return the pool that the last world used, if that was created in the same greenlet, or else a new one."""
    global _last
    if _last is None or _last.root is not getcurrent() or _last.spawner.dead:
        _last = GreenletPool(getcurrent())
    while len(_last.idle) > MAX_IDLE:
        _last.idle.pop().switch(None)
    return _last
