"""The exception with which the harness fails a test."""

import errno
import os
import sys
from collections.abc import Sequence
from typing import Literal

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

FailureKind = Literal[
    "",  # any other failure
    "wrong result",  # a result that no delay explains, such as two leaders in one term
    "served by a minority",  # also a wrong result: an operation completed without a majority
    "no return",  # a call into the solution has not returned
    "no progress",  # the test waited in vain, or took too long
    "no election",  # none has succeeded in five seconds
    "no agreement",  # none in ten seconds, although the test has offered the command again
    "duty",  # a server has not done its part in a working cluster, such as starting an election
    "too slow",  # the operations of lab 3 take too long on average
    "RPCs for election",  # too many or too few
    "RPCs for entries",  # too many
    "RPCs while idle",  # too many
    "RPC bytes",  # too many
    "flood",  # in a scenario: two servers repeat the same exchange without a pause
    "log too large",
    "snapshot too large",
]
"""The kind of mistake that a check has found. Diagnoses read it, so that they need not search the message."""

STALLS = ("", "no election", "no agreement", "no return", "no progress", "duty", "too slow", "flood")
"""The kinds of failures that a wait can cause."""


class LabFailure(AssertionError):
    """A lab test failed.

    `message` is the lab's own sentence, without the facts of this run. `cause` is a word for programs: "lab" for a
    check of the lab, or "died", "exit", "memory", "deadlock" and others (see labrun.record). `kind` is a FailureKind.
    `servers` are those that the failure is about, the main one first.
    """

    __module__ = "labrpc.harness"  # where tests find it
    cause = "lab"

    def __init__(
        self, message: str, facts: str = "", *, cause: str = "", kind: FailureKind = "", servers: Sequence[int] = ()
    ) -> None:
        # Some of Go's messages end in a line break, and others in a value that may be empty.
        sentence = f"{message}''" if message.endswith(":\n") else message.removesuffix("\n")
        super().__init__(f"{sentence}: {facts}" if facts else message)
        self.message = message
        self.cause = cause or self.cause
        self.kind = kind
        self.servers = tuple(servers)


def describe_exception(e: BaseException) -> str:
    """Return an exception's class and text, or only the class if it belongs to the solution and has no valid text."""
    try:
        if isinstance(e, OSError) and e.errno == errno.EMFILE and sys.platform != "win32":
            return f"OSError: {e}; the limit is {os.sysconf('SC_OPEN_MAX'):,}"
        return f"{type(e).__name__}: {e}" if str(e) else type(e).__name__
    except Exception:
        return type(e).__name__


def kind_of(error: BaseException | None) -> FailureKind:
    """Return the kind of a LabFailure, also of a simulated world's copy of the class. Other errors have the kind ""."""
    kind: FailureKind = vars(error).get("kind", "") if isinstance(error, AssertionError) else ""
    return kind


def servers_of(error: BaseException) -> tuple[int, ...]:
    """Return the servers of a LabFailure, in the same way."""
    return tuple(vars(error).get("servers", ())) if isinstance(error, AssertionError) else ()
