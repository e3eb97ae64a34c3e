"""Let a scenario ask what the services of lab 2 have applied, and choose when they make snapshots."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any

from labrun.labs.raft.harness.delays import Delays
from raft._harness.observed_raft import is_killed
from raft.api import Raft
from raft.config import Config, ServiceState, is_snapshot_index

__tracebackhide__ = True


class Services:
    """The services of a Config. Each method is about the newest instance of a server."""

    def __init__(self, cfg: Config, delays: Delays) -> None:
        self._cfg = cfg
        self._delays = delays
        self._postponed: dict[int, Callable[[], None] | None] = {}  # by server; see `postponing_snapshots`

    @property
    def max_index(self) -> int:
        """The highest index that any server has applied."""
        return self._cfg.maxIndex

    def applied(self, index: int) -> dict[int, Any]:
        """Return the command that each server has applied at an index, without the servers that have not done so."""
        return self._cfg._applied(index)

    def last_command(self, i: int) -> int:
        """Return the index of the last command that server i has applied, or 0."""
        with self._cfg._logs_mu:
            return self._cfg._services[i].last_command

    def last_applied(self, i: int) -> int:
        """In part 2D: return the last index in the state of server i's service."""
        with self._cfg._logs_mu:
            return self._cfg._services[i].last_applied

    def has_installed(self, i: int) -> bool:
        """Return whether server i has given its service a snapshot on applyCh."""
        with self._cfg._logs_mu:
            return self._cfg._services[i].has_installed

    def take_snapshot(self, i: int, rf: Raft, index: int) -> None:
        """Call Snapshot from the caller's thread, with an index that server i's service has applied."""
        self._cfg._note(f"the service of {i} calls Snapshot({index}) from another thread")
        self._cfg._call_snapshot(self._cfg._services[i], rf, index)

    @contextlib.contextmanager
    def postponing_snapshots(self) -> Iterator[Callable[[int], object]]:
        """Yield a function that keeps a server's service from calling Snapshot until the end of the block.

        Each such service then makes the last call that was due.
        """
        postponed = self._postponed = {}
        try:
            yield postponed.setdefault
        finally:
            self._postponed = {}
        for call in list(postponed.values()):
            if call:
                call()

    def call_or_postpone_snapshot(self, service: ServiceState, rf: Raft, index: int) -> None:
        """Call Snapshot for a service that has just applied an index, now or later, as the scenario has chosen."""
        call = functools.partial(self._cfg._call_snapshot, service, rf, index)
        postponed = self._postponed
        # A killed Raft may never return from Snapshot, so its call must stay in its own service's thread.
        if service.server in postponed and not is_killed(rf):
            postponed[service.server] = call
        else:
            call()

    def is_snapshot_due(self, i: int, index: int) -> bool:
        """Return whether server i's service makes a snapshot at an index, by the scenario's choice or as usual."""
        if i in self._delays.snapshot_indices:
            return index in self._delays.snapshot_indices[i]
        if i in self._delays.snapshot_intervals:
            return index % self._delays.snapshot_intervals[i] == 0
        return is_snapshot_index(index)
