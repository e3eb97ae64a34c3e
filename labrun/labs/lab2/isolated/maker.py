"""Make a Raft in a server process. Its applyCh hands each message to the judge, and waits until the service has it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Annotated, Any

import msgspec

from labrun.isolated.protocol import frames as wire
from labrun.isolated.server.maker import Maker

__tracebackhide__ = True

MAX_TIMEOUT = 1e6  # s


class Put(wire.LabMessage, frozen=True):
    """Put an ApplyMsg on applyCh. `command` is a box. If the solution puts another object, `odd` is its repr.

    The value of the answer is None if nobody took the message in time.
    """

    timeout: Annotated[float, msgspec.Meta(ge=0, le=MAX_TIMEOUT)] | None
    odd: wire.Text | None
    command_valid: bool
    command: wire.Value
    command_index: int
    snapshot_valid: bool
    snapshot: wire.Snapshot | None
    snapshot_term: int
    snapshot_index: int


class RaftMaker(Maker):
    """Gives Make its fourth argument."""

    modules = ("raft.api", "raft.persister")

    def make(self, functions: Mapping[str, Callable[..., Any]], role: str, *args: Any) -> list[Any]:
        api, put = self._import("raft.api"), self._put

        class ApplyCh(api.ApplyCh):  # type: ignore[misc,name-defined]
            def put(self, msg: Any, block: bool = True, timeout: float | None = None) -> None:
                put(msg, timeout if block else 0)

        return [functions[role](*args, ApplyCh())]

    def _put(self, msg: Any, timeout: float | None) -> None:
        """Raises queue.Full after the timeout."""
        odd = None
        if not (hasattr(msg, "CommandValid") and hasattr(msg, "SnapshotValid")):
            odd, msg = wire.look(msg), self._import("raft.api").ApplyMsg()
        snapshot = getattr(msg, "Snapshot", b"")
        put = Put(
            None if timeout is None else min(max(0.0, timeout), MAX_TIMEOUT),
            odd,
            bool(msg.CommandValid),
            wire.box(getattr(msg, "Command", None)),
            getattr(msg, "CommandIndex", 0),
            bool(msg.SnapshotValid),
            None if snapshot is None else bytes(snapshot),
            getattr(msg, "SnapshotTerm", 0),
            getattr(msg, "SnapshotIndex", 0),
        )
        if self._channel.request(put) is None:
            raise self._import("queue").Full
