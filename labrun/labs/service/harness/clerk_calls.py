"""The RPCs of clerks, which the diagnoses of a failed trial read."""

import math
from dataclasses import dataclass

from kvraft._harness.operation import Operation
from labrpc import Request

MAX_CLERK_CALLS = 200_000  # that a trial keeps


@dataclass(eq=False, slots=True)
class ClerkCall:
    """One Call of a clerk to a server. Times are in seconds since the test began."""

    operation: Operation  # for which the clerk made the Call
    clerk: int  # counts the clerks of a trial, from 0. A client gets a new clerk in each phase of a test
    server: int
    request: Request
    sent: float
    ended: float = math.inf  # infinite if the Call had not returned when the test ended
    reply: bytes | None = None  # encoded; None if the Call returned False
    echo_of: Operation | None = None  # if the harness has repeated the request: the operation that first sent it

    @property
    def method(self) -> str:
        """Such as "KVServer.Get"."""
        return self.request.method

    @property
    def args(self) -> bytes:
        return self.request.args
