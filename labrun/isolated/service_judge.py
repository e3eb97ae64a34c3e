"""The judge of a trial of lab 3. Each server runs in a process of its own, and so does each clerk.

A process contains the student's server together with its Raft, so the judge does not see the messages between them. It
records the history: it notes when it lets a clerk begin an operation, and when the answer arrives.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from labrun.isolated.judge import Judge
from labrun.isolated.server_proxy import Part, Server
from labrun.isolated.wire_protocol import CLERK_METHODS
from raft.config import LabFailure

__tracebackhide__ = True


class ServiceJudge(Judge):
    """Runs the harness of lab 3."""

    def _make_trial(self, *trial: Any) -> Any:
        self._clerks = itertools.count(1)
        kind = self.world.import_module("kvraft.config").Trial
        return kind(self._make, self._start_server, self._make_clerk, *trial, self.clock.is_virtual)

    def _start_server(self, ends: Sequence[Any], me: int, persister: Any, maxraftstate: int) -> Part:
        """Start a process for a server. The harness calls this as the solution's StartKVServer."""
        server, *rafts = self._make_parts(ends, me, persister, None, maxraftstate)
        for raft in rafts:
            server.rf = raft
        return server

    def _make_clerk(self, ends: Sequence[Any]) -> SimpleNamespace:
        """Start a process for a clerk. The harness calls this as the solution's MakeClerk."""
        persister = self.world.import_module("raft.persister").Persister()
        server = self._make_parts(ends, -next(self._clerks), persister, None)[0].server
        methods = {name: functools.partial(self._operate, server, name) for name in CLERK_METHODS}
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
