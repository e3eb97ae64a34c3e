"""The judge of a trial of lab 3. Each server runs in a process of its own, and so does each clerk.

A process contains the student's server together with its Raft, and reports their calls of each other
(labrun.labs.service.isolated.maker). The judge records the history: it notes when it lets a clerk begin an operation,
and when the answer arrives.
"""

import functools
from collections import Counter
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any, ClassVar

from labrun.labs.raft.isolated.judge import ElectedServer, RaftJudge
from labrun.labs.service.isolated.maker import Applied, MadeSnapshot, ServiceEvent, Summary, Took
from labrun.run.isolated.judge.server_proxy import RemoteObject, ServerProxy, Shared
from labrun.run.isolated.protocol import frames as wire
from labwatch.command_summary import Unread
from labwatch.wording import shown
from raft.api import ApplyMsg

__tracebackhide__ = True

CLERK_METHODS = ("Get", "Put", "Append")


class ServiceJudge(RaftJudge):
    """Runs the harness of lab 3."""

    maker = "labrun.labs.service.isolated.maker:ServiceMaker"
    methods = (*RaftJudge.methods, *CLERK_METHODS)
    clerk_methods: ClassVar[tuple[str, ...]] = CLERK_METHODS

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        self.incarnations: Counter[int] = Counter()  # by server, as the harness counts them

    @staticmethod
    def name_of(number: int) -> str:
        return f"server {number}" if number >= 0 else "a clerk"

    def _new_server(self, load: wire.Load) -> ServerProxy:
        return ServiceServer(self._shared, load, self) if load.me >= 0 else Clerk(self._shared, load)

    def _stand_in(self, role: str, process: ServerProxy, parts: list[RemoteObject]) -> Any:
        if isinstance(process, Clerk):
            methods = {name: functools.partial(_operate, process, name) for name in self.clerk_methods}
            return SimpleNamespace(_lab_process=process, **methods)  # for `process_of`
        if len(parts) > 1:
            vars(parts[0])["rf"] = parts[1]
            vars(parts[1])["_lab_role"] = "raft"
        return super()._stand_in(role, process, parts)


def _operate(clerk: ServerProxy, method: str, *args: Any) -> Any:
    return clerk.call(method, args, {})


class Clerk(ServerProxy):
    """The process of a clerk. The harness calls it in helper threads, and limits the time of an operation itself."""

    def _may_block(self, method: str) -> bool:
        return True


class ServiceServer(ElectedServer):
    """A process with a key/value server and its Raft."""

    def __init__(self, shared: Shared, load: wire.Load, judge: ServiceJudge) -> None:
        self._incarnations = judge.incarnations
        self._instance: tuple[int, int] | None = None  # the server and its incarnation, once the harness makes it
        super().__init__(shared, load, judge.election)

    def make(self, role: str, peers: Sequence[Any], me: int | None, persister: Any, *args: Any) -> list[RemoteObject]:
        self._incarnations[self.me] += 1
        self._instance = self.me, self._incarnations[self.me]
        return super().make(role, peers, me, persister, *args)

    def _take_lab_event(self, frame: wire.LabEvent) -> None:
        """Tell the observer about a call between the server and its Raft. Of a snapshot, it needs only the size."""
        observer, instance = self._shared.reports.observer, self._instance
        if instance is None:
            raise wire.FrameError("a call of its Raft before the server was made")
        match wire.decode(wire.decoder(ServiceEvent), frame.message):
            case Took(command, place):
                observer.took(*instance, _command(command), place and (*place, True))
            case MadeSnapshot(index, size):
                observer.made_snapshot(*instance, index, bytes(size))
            case Applied(index, Summary() as command):
                observer.applied(*instance, ApplyMsg(True, _command(command), index))
            case Applied(index, None, int(size)):
                observer.applied(*instance, ApplyMsg(SnapshotValid=True, Snapshot=bytes(size), SnapshotIndex=index))
            case Applied(index):
                observer.applied(*instance, ApplyMsg(CommandIndex=index))


def _command(summary: Summary) -> Any:
    """Return a command as labwatch.command_summary has summarised it in a server process. Raises FrameError."""
    value = wire.unbox_command(summary.value)
    return value if summary.fields is None else Unread(shown(str(value)), summary.fields)
