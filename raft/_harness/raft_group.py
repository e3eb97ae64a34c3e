"""A group of servers that are Rafts, or contain one: how a test calls the Rafts."""

from typing import cast

from labrpc.harness.group import Group
from labrpc.harness.instance import Instance
from raft._harness.observed_raft import ObservedRaft, checked_state
from raft.api import Raft

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

CALLERS = (__name__, "raft._harness.observed_raft")
"""The modules through which a test calls a Raft."""


class RaftGroup(Group):
    """A group whose `rafts` has the Raft of each server, or None while the server is down."""

    def _prepare(self) -> None:
        self.rafts: list[Raft | None] = self._proxies

    def raft(self, i: int) -> Raft | None:
        """Return server i's Raft, or None while it is down. For helper threads; the test itself can use `rafts[i]`."""
        with self._mu:
            return self.rafts[i]

    @property
    def _running(self) -> list[int]:
        return [i for i, instance in enumerate(self._instances) if instance is not None]

    def GetState(self, i: int) -> tuple[int, bool]:
        """Return (currentTerm, isLeader) of server i."""
        rf = self.rafts[i]
        assert rf is not None, f"server {i} is down"
        return checked_state(rf.GetState(), self._numbers[i])

    def LogSize(self) -> int:
        """Return the size of the largest saved Raft state, in bytes. Crashed servers count, too."""
        return max(saved.RaftStateSize() for saved in self._saved if saved)

    def _keep_raft(self, i: int, instance: Instance, rf: Raft) -> Raft:
        """Let the test use a Raft, and the observer follow it."""
        instance.made = rf
        observed = ObservedRaft(instance, self._trial.open_calls, self._observer)
        self._keep(i, instance, observed)
        return cast(Raft, observed)
