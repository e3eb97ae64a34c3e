"""The clients of a hunt in part 4B, as `cfg.random_clients`, and the check of their history.

cfg.random_clients.start()                  # they use random keys, in all shards
cfg.random_clients.focus([3, 4], 7)         # from now on, two of them use shard 7, and the others shards 3 and 4
cfg.random_clients.wait_for_answers(3)      # each has completed operations, or 3 s have passed
cfg.random_clients.pause()                  # they begin no operation until the next `start`
cfg.random_clients.finish()                 # each key answers, and the histories are correct
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence

from kvraft._harness.clerk_config import ClerkConfig
from kvraft._harness.client import Client
from kvraft._harness.workers import Workers
from shardctrler._harness.client import ControllerClient
from shardctrler._harness.scenarios.random_clients import check_all_configs
from shardkv.api import NShards, key2shard

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

CLIENTS = 5
READER = 0  # the client that only reads. It stays with a deposed leader for as long as that one answers Gets
KEYS = [str(number) for number in range(NShards)]  # one in each shard
STAYING_CLIENTS = 2  # with `focus`. They go on while the others wait for a moving shard
GET_SHARE, PUT_SHARE = 0.15, 0.03  # of the other clients' operations. A Put hides the Appends before it
ANSWERS = 2  # for which `wait_for_answers` waits: the first operation may have been executed before
POLL = 0.02  # s


class RandomClients:
    """Clients that write unique elements to random keys, and read them. `mck` is a client of the controller."""

    def __init__(self, cfg: ClerkConfig, make_client: Callable[[], Client], mck: ControllerClient) -> None:
        self._cfg = cfg
        self._make_client = make_client
        self._mck = mck
        self._may_work = threading.Event()
        self._counts = [0] * CLIENTS  # of completed operations
        self._keys: list[Sequence[str]] = [KEYS] * CLIENTS  # of each client
        self._clients = [make_client() for _ in range(CLIENTS)]
        self.numbers = [-1 - client.number for client in self._clients]  # in the trial, for `cfg.delays`
        self._workers = Workers(cfg, CLIENTS, self._operate, clients=self._clients)

    def start(self) -> None:
        """Start the clients, or let them go on after `pause`."""
        self._cfg._note("the clients work")
        self._may_work.set()

    def focus(self, moving: Sequence[int], staying: int) -> None:
        """From now on, let two clients use only the shard `staying`, and the others only the shards `moving`."""
        key_of = {key2shard(key): key for key in KEYS}
        moving_keys = [key_of[shard] for shard in moving]
        self._keys = [*[moving_keys] * (CLIENTS - STAYING_CLIENTS), *[[key_of[staying]]] * STAYING_CLIENTS]

    def pause(self) -> None:
        """Let the clients begin no further operation, without waiting for their pending ones."""
        self._cfg._note("the clients pause")
        self._may_work.clear()

    def wait_for_answers(self, seconds: float) -> bool:
        """Wait up to `seconds` until each client has completed operations, and return whether all have."""
        before = list(self._counts)
        for _ in range(round(seconds / POLL)):
            if all(now >= then + ANSWERS for now, then in zip(self._counts, before, strict=True)):
                return True
            self._cfg.sleep(POLL)
        return False

    def finish(self) -> None:
        """Stop the clients, read one key after the other, and check the histories. All servers must be reachable."""
        self._cfg._note("stop the clients")
        self.close()
        self._workers.stop()
        reader = self._make_client()  # it knows no earlier owner, to whose log its requests would add entries
        for key in KEYS:
            reader.Get(key)
        check_all_configs(self._mck)
        self._cfg.check_history()

    def close(self) -> None:
        """Let the threads end after their open operations."""
        self._workers.done.set()
        self._may_work.set()

    def _operate(self, client: Client, number: int) -> None:
        self._may_work.wait()
        if self._workers.done.is_set():
            return
        key, draw = self._cfg.rng.choice(self._keys[number]), self._cfg.rng.random()
        element = f"({client.number}.{self._counts[number]})"
        if number == READER or draw < GET_SHARE:
            client.Get(key)
        elif draw < GET_SHARE + PUT_SHARE:
            client.Put(key, element)
        else:
            client.Append(key, element)
        self._counts[number] += 1
