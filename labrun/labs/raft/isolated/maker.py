"""Make a Raft in a server process. Its applyCh hands each message to the judge, and waits until the service has it."""

from collections.abc import Callable, Mapping
from typing import Annotated, Any

import msgspec

from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.server.maker import Maker
from labwatch.wording import shown
from raft._harness.received_values import read_message
from raft.api import ApplyMsg

__tracebackhide__ = True

MAX_TIMEOUT = 1e6  # s


class PutMessage(wire.LabMessage, frozen=True):
    """Put an ApplyMsg on applyCh. `command` is a box. If the solution puts another object, `odd` describes it.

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


class IsolatedRaftMaker(Maker):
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
        message = read_message(msg)
        if isinstance(message, str):
            odd = shown(message)
            message = ApplyMsg()
        wire.check_size("the snapshot", message.Snapshot, limit=wire.MAX_SNAPSHOT)
        put = PutMessage(
            None if timeout is None else min(max(0.0, timeout), MAX_TIMEOUT),
            odd,
            message.CommandValid,
            wire.box(message.Command),
            message.CommandIndex,
            message.SnapshotValid,
            message.Snapshot,
            message.SnapshotTerm,
            message.SnapshotIndex,
        )
        if self._channel.request(put) is None:
            raise self._import("queue").Full
