"""The clients of a hunt in part 4A, and the check of their history."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from kvraft._harness.clerk_config import ClerkConfig
from kvraft._harness.service_group import ServiceGroup
from kvraft._harness.workers import Workers
from shardctrler._harness.client import ControllerClient
from shardctrler._harness.invariants import violations
from shardctrler.api import NShards

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

GIDS = 6  # of each client, so that three clients sometimes have more groups than shards
PAUSE = 0.05  # s after each operation
MAX_LEADERS = 6  # that the last check asks


class RandomChanges:
    """Clients that call Join, Leave, Move and Query at random.

    Each client has gids of its own. So it knows which of them have joined, and each of its changes is valid.
    """

    def __init__(self, cfg: ClerkConfig, count: int, make_client: Callable[[], ControllerClient]) -> None:
        self._cfg = cfg
        self._clients = [make_client() for _ in range(count)]
        self._joined: list[list[int]] = [[] for _ in range(count)]  # by client
        self._newest = 0  # the number of a recent configuration
        self._workers = Workers(cfg, count, self._operate, clients=self._clients)

    def _operate(self, client: ControllerClient, number: int) -> None:
        rng, joined = self._cfg.rng, self._joined[number]
        free = [gid for gid in range(number * GIDS + 1, (number + 1) * GIDS + 1) if gid not in joined]
        kind = rng.choice(["Join", "Leave", "Move", "newest", "numbered"])
        if kind == "Join" and free:
            gids = rng.sample(free, min(len(free), rng.choice([1, 1, 2])))
            client.Join({gid: [f"{gid}a", f"{gid}b"] for gid in gids})
            joined += gids
        elif kind == "Leave" and joined:
            gids = rng.sample(joined, min(len(joined), rng.choice([1, 1, 2])))
            client.Leave(gids)
            joined[:] = [gid for gid in joined if gid not in gids]
        elif kind == "Move" and joined:
            client.Move(rng.randrange(NShards), rng.choice(joined))
        elif kind == "numbered":
            client.Query(rng.randrange(self._newest + 4))
        else:
            self._newest = client.Query(-1).Num
        time.sleep(PAUSE)

    def finish(self, controller: ServiceGroup) -> None:
        """Stop the clients, and check all configurations. Then restart the leader until each server has answered."""
        self._cfg._note("stop the clients")
        self._workers.stop()
        client = self._clients[0]
        numbers = check_all_configs(client)
        leaders = {controller.Leader()}
        for _ in range(MAX_LEADERS):
            if leaders.issuperset(controller.All()):
                break
            controller.restart_leader()
            check_configs(client, [-1, self._cfg.rng.choice(numbers)])
            leaders.add(controller.Leader())


def check_all_configs(client: ControllerClient) -> range:
    """Ask for all configurations, check the controller's history, and return their numbers."""
    numbers = range(client.Query(-1).Num + 1)
    check_configs(client, [])  # a wrong number may be huge
    check_configs(client, numbers)
    return numbers


def check_configs(client: ControllerClient, numbers: Sequence[int]) -> None:
    """Ask for some configurations, and fail the test if the controller's history violates an invariant."""
    for num in numbers:
        client.Query(num)
    if violation := next(violations(client.history), None):
        client.cfg._trial.violation = violation
        client.cfg.fail(violation.message, f"{violation.facts}; checked", kind="wrong result")
