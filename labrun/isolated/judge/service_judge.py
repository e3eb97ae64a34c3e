"""The judge of a trial of lab 3. Each server runs in a process of its own, and so does each clerk.

A process contains the student's server together with its Raft, and reports their calls of each other
(labrun.isolated.server.service_process). The judge records the history: it notes when it lets a clerk begin an
operation, and when the answer arrives.
"""

from __future__ import annotations

import functools
import itertools
from collections import Counter
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from labrpc.harness.command_summary import Unread
from labrpc.harness.wording import shown
from labrun.isolated.judge.judge import Judge
from labrun.isolated.judge.server_proxy import Part, Server
from labrun.isolated.protocol import frames as wire
from raft.api import ApplyMsg
from raft.config import LabFailure

__tracebackhide__ = True


class ServiceJudge(Judge):
    """Runs the harness of lab 3."""

    def _make_trial(self, *trial: Any) -> Any:
        self._clerks = itertools.count(1)
        self._incarnations: Counter[int] = Counter()  # by server, as the harness counts them
        kind = self.world.import_module("kvraft.config").Trial
        return kind(self._make, self._start_server, self._make_clerk, *trial, self.clock.is_virtual, host=self)

    def _start_server(self, ends: Sequence[Any], me: int, persister: Any, maxraftstate: int) -> Part:
        """Start a process for a server. The harness calls this as the solution's StartKVServer."""
        process = self._process_for(me)
        self._incarnations[me] += 1
        process.observe = functools.partial(self._observe, (me, self._incarnations[me]))
        server, *rafts = process.make(ends, persister, None, maxraftstate)
        for raft in rafts:
            server.rf = raft
        return server

    def _observe(self, instance: tuple[int, int], event: wire.ServiceEvent) -> None:
        """Tell the observer about a call between a server and its Raft. Of a snapshot, it needs only the size."""
        observer = self.reports.observer
        match event:
            case wire.Took():
                observer.took(*instance, _command(event.command), event.place and (*event.place, True))
            case wire.MadeSnapshot():
                observer.made_snapshot(*instance, event.index, bytes(event.size))
            case wire.Applied(index, wire.Summary() as command):
                observer.applied(*instance, ApplyMsg(True, _command(command), index))
            case wire.Applied(index, None, int(size)):
                observer.applied(*instance, ApplyMsg(SnapshotValid=True, Snapshot=bytes(size), SnapshotIndex=index))
            case wire.Applied(index):
                observer.applied(*instance, ApplyMsg(CommandIndex=index))

    def _make_clerk(self, ends: Sequence[Any]) -> SimpleNamespace:
        """Start a process for a clerk. The harness calls this as the solution's MakeClerk."""
        persister = self.world.import_module("raft.persister").Persister()
        server = self._process_for(-next(self._clerks))
        server.make(ends, persister, None)
        methods = {name: functools.partial(self._operate, server, name) for name in wire.CLERK_METHODS}
        return SimpleNamespace(**methods)

    def _operate(self, server: Server, method: str, *args: str) -> Any:
        """Let a clerk do an operation."""
        try:
            result = server.call(method, *args, patient=True)
        except LabFailure as e:
            self.reports.fail(e)
            raise SystemExit from None
        if self._shared.closed:
            raise SystemExit  # the test is over
        return result


def _command(summary: wire.Summary) -> Any:
    """Return a command as labrpc.harness.command_summary has summarised it in a server process. Raises FrameError."""
    value = wire.unbox_command(summary.value)
    return value if summary.fields is None else Unread(shown(str(value)), summary.fields)
