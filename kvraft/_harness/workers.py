"""Clients that work in threads of their own while a test goes on."""

import threading
from collections.abc import Callable, Iterable
from typing import Any

from kvraft._harness.clerk_config import ClerkConfig, ClerkUser

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Workers[ClientType: ClerkUser[Any]]:
    """Threads that repeat `step(client, number)` until `stop`. Each takes one of `clients`, or calls `make_client`."""

    def __init__(
        self,
        cfg: ClerkConfig,
        count: int,
        step: Callable[[ClientType, int], None],
        make_client: Callable[[], ClientType] | None = None,
        clients: Iterable[ClientType] = (),
    ) -> None:
        self.done = threading.Event()  # tells the threads to stop
        self._cfg = cfg
        self._step = step
        self._make_client = make_client
        self._clients = dict(enumerate(clients))
        cfg.clients = count
        self._threads = [cfg.spawn(f"worker {number}", self._work, number) for number in range(count)]

    def _work(self, number: int) -> None:
        if self._make_client and number not in self._clients:
            self._clients[number] = self._make_client()
        client = self._clients[number]
        while not self.done.is_set():
            self._step(client, number)

    def stop(self) -> None:
        """Tell the threads to stop, and wait for all. Fail the test if an operation hangs."""
        self.done.set()
        for thread in self._threads:
            self._cfg.wait_for_client(thread, self)
        self._cfg.clients = 0

    def check_progress(self) -> None:
        for client in self._clients.copy().values():
            client.check_progress()
