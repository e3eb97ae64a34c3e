"""Make a key/value server with its Raft, or a clerk, in a process of its own.

The server and its Raft share the process, so the judge does not see their calls of each other. The process reports the
calls that the paper's rules need.
"""

import threading
from collections.abc import Callable, Mapping
from typing import Annotated, Any, ClassVar

import msgspec

from labrun.run.isolated.protocol import frames as wire
from labrun.run.isolated.server.maker import LabChannel, Maker
from labwatch.command_summary import summarize
from labwatch.wording import shown

__tracebackhide__ = True


class Summary(msgspec.Struct, frozen=True, array_like=True):
    """A command (labwatch.command_summary): the box of a plain value, or of a text, with fields."""

    value: wire.Value
    fields: Annotated[dict[wire.Name, int | wire.Name], msgspec.Meta(max_length=wire.MAX_FIELDS)] | None = None


class Took(wire.LabMessage, frozen=True):
    """The server's Raft has accepted a command. `place`: its index and term, if Start's answer was valid."""

    command: Summary
    place: tuple[int, int] | None


class Applied(wire.LabMessage, frozen=True):
    """The Raft has put a message on its server's applyCh: a command, a snapshot, or neither."""

    index: int
    command: Summary | None = None
    snapshot_size: wire.Size | None = None


class MadeSnapshot(wire.LabMessage, frozen=True):
    """The server has given its Raft a snapshot."""

    index: int
    size: wire.Size


ServiceEvent = Took | Applied | MadeSnapshot


class ServiceMaker(Maker):
    """Gives a server the solution's Raft."""

    modules: ClassVar[tuple[str, ...]] = (
        "raft.api",
        "raft.persister",
        "kvraft.api",
        "labrun.labs.service.harness.observed_raft",
    )

    def __init__(self, import_module: Callable[[str], Any], channel: LabChannel) -> None:
        super().__init__(import_module, channel)
        self._observer = _Observer(channel.tell)
        self._observed_raft = import_module("labrun.labs.service.harness.observed_raft")

    def make(self, functions: Mapping[str, Callable[..., Any]], role: str, *args: Any) -> list[Any]:
        """Return a server and its Raft, or a clerk."""
        if role.endswith("clerk"):
            return super().make(functions, role, *args)
        self._raft_maker = self._observed_raft.ObservedRaftMaker(
            functions["raft"], (self._channel.number, 0), self._observer
        )
        self._import("kvraft.api").use_raft(self._raft_maker)
        server = functions[role](*args)
        return [server, self._raft_maker.unwrap(server.rf)] if hasattr(server, "rf") else [server]

    def before_kill(self) -> None:
        """Close the server's applyCh soon, as a ServiceGroup does, because Kill may wait for its reader."""
        self._import("threading").Timer(0.2, self._raft_maker.close).start()

    def threads_without_kill(self) -> list[threading.Thread]:
        """Return the threads of a Raft that has no Kill. They are no leaks."""
        crasher = self._raft_maker.crasher
        return self._import("labrun.harness.without_kill").threads_of([crasher]) if crasher else []


class _Observer:
    """Sends the events of a RaftObserver to the judge, which adds server and incarnation."""

    def __init__(self, send: Callable[[Any], None]) -> None:
        self._send = send

    def took(self, server: int, incarnation: int, command: Any, answer: Any) -> None:
        is_valid = isinstance(answer, tuple) and tuple(map(type, answer)) == (int, int, bool)
        place = (_number(answer[0]), _number(answer[1])) if is_valid else None
        self._send(Took(self._summary(command), place))

    def applied(self, server: int, incarnation: int, message: Any) -> None:
        if message.CommandValid and not (message.SnapshotValid and message.Snapshot):  # as in the journal
            self._send(Applied(_number(message.CommandIndex), command=self._summary(message.Command)))
        elif message.SnapshotValid:
            self._send(Applied(_number(message.SnapshotIndex), snapshot_size=_size(message.Snapshot)))
        else:
            self._send(Applied(_number(getattr(message, "CommandIndex", 0) or getattr(message, "SnapshotIndex", 0))))

    def made_snapshot(self, server: int, incarnation: int, index: int, snapshot: bytes) -> None:
        self._send(MadeSnapshot(_number(index), _size(snapshot)))

    def _summary(self, command: Any) -> Summary:
        summary = summarize(command)
        if not hasattr(summary, "fields"):
            return Summary(wire.box(summary))
        fields = {name: value for name, value in summary.fields.items() if len(name) <= wire.MAX_NAME}
        return Summary(wire.box(shown(str(summary))), fields)


def _number(value: Any) -> int:
    """Return an index or a term as it can be sent: 0 for anything but a number of usual size."""
    return int(value) if isinstance(value, int) and abs(value) < 1 << 63 else 0


def _size(snapshot: bytes | None) -> int:
    return min(len(snapshot or b""), wire.MAX_FRAME)
