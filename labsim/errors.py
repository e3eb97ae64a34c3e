"""The errors with which a world fails. Each message says what happened, in which thread, where, and what to do."""

from types import FrameType

Place = tuple[str, int, str]  # file, line and function


class SimulationError(Exception):
    """Base class of the errors below. Raised itself when a world is used wrongly, for instance after it was left."""


class Deadlock(SimulationError):
    """Every thread is blocked, and no timer will wake one."""


class Endless(SimulationError):
    """Virtual time has passed the world's limit."""


class Stuck(SimulationError):
    """A call has taken longer than the world's `patience` allows."""

    function = ""  # the name of the callee
    call: FrameType  # of the callee
    ident = 0  # of the calling thread


class Spin(SimulationError):
    """A thread has computed for seconds without reaching the scheduler through a lock, a sleep or a clock."""

    stack: tuple[Place, ...] = ()  # in the program, innermost first


class Unsupported(SimulationError):
    """The program has used something that cannot be virtual: a socket, a process, a signal or an event loop."""
