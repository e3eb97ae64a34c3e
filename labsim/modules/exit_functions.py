"""`atexit` and `weakref.finalize` in a world.

Their functions run when the process ends, as with real threads. Their world is over by then.

So `join` returns at once, and any other wait ends the function. Hidden runs and isolated servers never call their
`atexit` functions.
"""

import atexit
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from labsim.errors import SimulationError

_discarded = False


def register(function: Callable[..., object], /, *args: Any, **kwargs: Any) -> Callable[..., object]:
    """The `atexit.register` of all worlds."""
    if not callable(function):
        raise TypeError("the first argument must be callable")
    if not _discarded:
        atexit.register(_ExitFunction(function), *args, **kwargs)
    return function


class Finalizer(weakref.finalize):  # type: ignore[type-arg]
    """The `weakref.finalize` of all worlds."""

    __slots__ = ()

    def __init__(self, obj: object, function: Callable[..., object], /, *args: Any, **kwargs: Any) -> None:
        super().__init__(obj, function, *args, **kwargs)
        self.atexit = not _discarded

    def __call__(self, _: object = None) -> Any:
        with suppress(SimulationError):  # as in _ExitFunction
            return super().__call__()


@contextmanager
def exit_functions_discarded() -> Iterator[None]:
    """Ignore the functions that worlds register, for runs that must leave no output and no files."""
    global _discarded
    before = _discarded
    _discarded = True
    try:
        yield
    finally:
        _discarded = before


class _ExitFunction:
    """A function that ends quietly where it would wait: no thread is left that could wake it."""

    def __init__(self, function: Callable[..., object]) -> None:
        self._function = function

    def __call__(self, /, *args: Any, **kwargs: Any) -> None:
        with suppress(SimulationError):
            self._function(*args, **kwargs)

    def __eq__(self, other: object) -> bool:
        return self._function == other  # for `atexit.unregister`

    def __hash__(self) -> int:
        return hash(self._function)

    def __repr__(self) -> str:
        return repr(self._function)
