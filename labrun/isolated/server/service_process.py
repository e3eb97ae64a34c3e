"""The part of a server process that only lab 3 needs: it makes a key/value server with its Raft, or a clerk.

The server and its Raft share the process, so the judge does not see their calls of each other. The process reports the
calls that the paper's rules need.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from types import ModuleType
from typing import Any

from labrpc.harness.wording import shown
from labrun.isolated.protocol import frames as wire

__tracebackhide__ = True


class ServiceMaker:
    """Makes the objects of one process. `import_module` and `send` are those of its SolutionServer.

    Create it before the solution is loaded: from then on, `raft.x` may name a file of the solution.
    """

    def __init__(self, import_module: Callable[[str], Any], send: Callable[[Any], None]) -> None:
        self._import = import_module
        self._observer = _Observer(send, import_module("labrpc.harness.command_summary").summarize)
        self._observed_raft = import_module("kvraft._harness.observed_raft")

    def use(self, raft: ModuleType, service: ModuleType) -> None:
        """Take the modules of the solution."""
        self._service = service
        self._raft_maker = self._observed_raft.RaftMaker(raft.Make, (0, 0), self._observer)

    def make(self, ends: Any, me: int, persister: Any, maxraftstate: int) -> list[Any]:
        """Return a server and its Raft, or a clerk if `me` is negative."""
        if me < 0:
            return [self._service.MakeClerk(ends)]
        self._import("kvraft.api").use_raft(self._raft_maker)
        server = self._service.StartKVServer(ends, me, persister, maxraftstate)
        return [server, self._raft_maker.unwrap(server.rf)] if hasattr(server, "rf") else [server]

    def before_kill(self) -> None:
        """Close the server's applyCh soon, as kvraft.config does, because Kill may wait for its reader."""
        self._import("threading").Timer(0.2, self._raft_maker.close).start()

    def threads_without_kill(self) -> list[threading.Thread]:
        """Return the threads of a Raft that has no Kill. They are no leaks."""
        crasher = self._raft_maker.crasher
        return self._import("labrpc.harness.without_kill").threads_of([crasher]) if crasher else []


class _Observer:
    """Sends the events of a kvraft._harness.observed_raft.Observer to the judge, which adds server and incarnation."""

    def __init__(self, send: Callable[[Any], None], summarize: Callable[[Any], Any]) -> None:
        self._send = send
        self._summarize = summarize

    def took(self, server: int, incarnation: int, command: Any, answer: Any) -> None:
        is_valid = isinstance(answer, tuple) and tuple(map(type, answer)) == (int, int, bool)
        place = (_number(answer[0]), _number(answer[1])) if is_valid else None
        self._send(wire.Took(self._summary(command), place))

    def applied(self, server: int, incarnation: int, message: Any) -> None:
        if message.CommandValid:
            self._send(wire.Applied(_number(message.CommandIndex), command=self._summary(message.Command)))
        elif message.SnapshotValid:
            self._send(wire.Applied(_number(message.SnapshotIndex), snapshot_size=_size(message.Snapshot)))
        else:
            self._send(
                wire.Applied(_number(getattr(message, "CommandIndex", 0) or getattr(message, "SnapshotIndex", 0)))
            )

    def made_snapshot(self, server: int, incarnation: int, index: int, snapshot: bytes) -> None:
        self._send(wire.MadeSnapshot(_number(index), _size(snapshot)))

    def _summary(self, command: Any) -> wire.Summary:
        summary = self._summarize(command)
        if not hasattr(summary, "fields"):
            return wire.Summary(wire.box(summary))
        fields = {name: value for name, value in summary.fields.items() if len(name) <= wire.MAX_NAME}
        return wire.Summary(wire.box(shown(str(summary))), fields)


def _number(value: Any) -> int:
    """Return an index or a term as it can be sent: 0 for anything but a number of usual size."""
    return int(value) if isinstance(value, int) and abs(value) < 1 << 63 else 0


def _size(snapshot: bytes | None) -> int:
    return min(len(snapshot or b""), wire.MAX_FRAME)
