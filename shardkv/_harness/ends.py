"""The ends with which a server or a clerk reaches other groups."""

from collections.abc import Callable, Mapping
from typing import NoReturn

import labrpc

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class NamedEnds:
    """The `make_end` of one server or clerk. It returns the same end for a name each time.

    The end `nowhere` stands for names that no server has. All its Calls fail.
    """

    def __init__(self, ends: Mapping[str, labrpc.ClientEnd], nowhere: labrpc.ClientEnd) -> None:
        self.ends = ends
        self.nowhere = nowhere

    def __call__(self, name: str) -> labrpc.ClientEnd:
        if not isinstance(name, str):
            raise TypeError(f"make_end takes the name of one server from Config.Groups, not {name!r}")
        return self.ends.get(name, self.nowhere)


class MortalEnd(labrpc.ClientEnd):
    """An end that ends the calling thread, with `end_thread`, when its owner has gone.

    A clerk retries until it has an answer, and Kill does not reach a thread that waits in a clerk.
    """

    def __init__(
        self, end: labrpc.ClientEnd, has_owner_gone: Callable[[], bool], end_thread: Callable[[], NoReturn]
    ) -> None:
        self.endname = end.endname
        self.end = end
        self._has_owner_gone = has_owner_gone
        self._end_thread = end_thread

    def __repr__(self) -> str:
        return repr(self.end)

    def carry(self, request: labrpc.Request) -> bytes | None:
        answer = None if self._has_owner_gone() else self.end.carry(request)
        if self._has_owner_gone():
            self._end_thread()
        return answer
