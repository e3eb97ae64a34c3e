"""`cfg.walk` in part 4A (see labrun.labs.service.harness.walk)."""

import math
from collections.abc import Sequence
from typing import Any

from labrun.labs.service.harness.walk import KEYS, Walk
from labrun.labs.shards.controller_harness.all_configs import check_all_configs

__tracebackhide__ = True


class ControllerWalk(Walk):
    """Steers a controller, and its clients."""

    def start(self, clients: int) -> None:
        """Also let a first group join, so that each client can move shards."""
        super().start(clients)
        self._steering.one_group()

    def is_valid(self, method: str, *args: Any) -> bool:
        """A group may join only if it is absent, and leave or get a shard only if it is present.

        That must be certain, so no open operation may concern the group.
        """
        gids = _gids_in(method, args)
        if any(client.call is None for client in self._busy):
            return not gids  # the history lacks that operation yet
        present: set[int] = set()
        for operation in next(iter(self.clients.values())).history:
            concerned = _gids_in(operation.kind, operation.args)
            if operation.returned == math.inf and concerned & gids:
                return False
            if operation.kind == "Join":
                present |= concerned
            elif operation.kind == "Leave":
                present -= concerned
        return not gids & present if method == "Join" else gids <= present

    def check_sizes(self) -> None:
        """Do nothing: a controller has no limit for its state."""

    def _keys(self) -> Sequence[str]:
        return KEYS[:1]  # the clients of a controller ignore the key

    def _check_history(self) -> None:
        """Ask each server for all configurations, as the leader."""
        client = self._steering.new_client()
        for server in self._groups[0].numbers:
            self.elect(server)
            check_all_configs(client)


def _gids_in(method: str, args: Sequence[Any]) -> set[int]:
    if method in ("Join", "Leave"):
        return set(args[0])
    return {args[1]} if method == "Move" else set()
