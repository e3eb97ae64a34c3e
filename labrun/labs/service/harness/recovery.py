"""The check that each server of a service catches up after the faults, before an operation or an election can heal it.

On the stand-in, a server lags only if its service has stopped reading applyCh.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from labrun.labs.raft.harness.duties import MAX_DELAY, POLL
from labrun.labs.service.harness.cluster import ServiceCluster
from labrun.labs.service.harness.group import ObservedGroup

__tracebackhide__ = True


class Lag(NamedTuple):
    """A server whose service lacks an entry that its leader's service has received. Both are numbers in the trial."""

    server: int
    leader: int
    entry: int


class Recovery:
    """Watches some servers from now on. `servers` has the indices of each group's servers that reach each other."""

    def __init__(self, cfg: ServiceCluster, servers: Mapping[ObservedGroup, Collection[int]]) -> None:
        self._cfg = cfg
        self._servers = servers
        # Later entries do not count. Clerks may keep retrying, and followers always learn of a commit after the leader.
        self._last_indices = {
            group: max((_delivered(group, i) for i in members), default=0) for group, members in servers.items()
        }

    def lag(self) -> Lag | None:
        """Return the first server that is behind. Without a leader, a server owes nothing yet."""
        for group, members in self._servers.items():
            behind = [i for i in members if not _has_reached(group, i, self._last_indices[group])]
            leader = group.Leader() if behind else None
            if leader is None or leader not in members:
                continue
            # A new leader commits the entries of older terms only together with one of its own. It may not even know
            # that the entries in its snapshot are committed.
            index = min(self._last_indices[group], group._deliveries.last_command(group._instance_of(leader)))
            for i in behind:
                if not _has_reached(group, i, index):
                    return Lag(group.numbers[i], group.numbers[leader], index)
        return None

    def check(self, extra_time: float = 0.0) -> None:
        """Fail the test if a server is still behind after 20 s and some further seconds."""
        if self.lag() is None:
            return
        cfg, seconds = self._cfg, MAX_DELAY + extra_time
        deadline = cfg.seconds() + seconds
        with cfg._checks.begin("the servers catch up without a further operation"):
            while lag := self.lag():
                if cfg.seconds() > deadline:
                    facts = (
                        f"its service has not taken entry {lag.entry} from applyCh, although its leader, server "
                        f"{lag.leader}, has; the faults have been over for {seconds:.0f} s"
                    )
                    message = f"server {lag.server} does not apply a committed entry"
                    cfg.fail(message, facts, kind="duty", cause="duty", servers=[lag.server])
                cfg.sleep(POLL)


def _delivered(group: ObservedGroup, i: int) -> int:
    return group._deliveries.delivered(group._instance_of(i))


def _has_reached(group: ObservedGroup, i: int, index: int) -> bool:
    """A restarted service reads its snapshot from the persister, so that snapshot never appears on applyCh."""
    if _delivered(group, i) >= index:
        return True
    saved = group._saved[i]
    return saved is not None and group._deliveries.covers(saved.ReadSnapshot(), index)
