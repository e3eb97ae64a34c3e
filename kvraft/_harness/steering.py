"""`cfg.scenario` in the labs with clerks (see raft._harness.steering): operations that stay open during faults."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, cast

from kvraft._harness.clerk_config import ClerkConfig, ClerkUser
from raft._harness.delays import Delays
from raft._harness.steering import Steering

__tracebackhide__ = True


class ServiceSteering(Steering):
    """Steers the servers of a service, and their clerks."""

    def __init__(self, cfg: ClerkConfig, delays: Delays) -> None:
        super().__init__(cfg, delays)
        self._cfg = cfg
        self._open: dict[ClerkUser[Any], threading.Thread] = {}

    def numbers_of(self, *clients: ClerkUser[Any]) -> list[int]:
        """Return the numbers by which `cfg.delays` knows some clients."""
        return [self._cfg._routes[next(iter(client.ends.values()))][0] for client in clients]

    def begin(self, operation: Callable[..., Any], *args: Any) -> None:
        """Call a client's method, such as `client.Append`, in a thread of its own."""
        client = cast(Any, operation).__self__
        self._open[client] = self._cfg.spawn(f"client {client.number}", operation, *args)

    def has_returned(self, *clients: ClerkUser[Any]) -> bool:
        """Whether the operations that these clients have begun are over."""
        return not any(self._open[client].is_alive() for client in clients)

    def finish(self) -> None:
        """End all faults, and wait for the open operations. Fail the test if one of them does not return."""
        self.heal()
        for client, thread in self._open.items():
            self._cfg.wait_for_client(thread, client)
