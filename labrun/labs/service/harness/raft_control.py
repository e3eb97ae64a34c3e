"""The orders that a walk gives to the Rafts of a group, and two ways to carry them out.

The stand-in (labrun.labs.service.harness.stand_in_raft) obeys at once. The solution's own Raft is steered by losing and
delaying its messages, and by setting a server's clock forward until its election timeout ends. Where that is
impossible, as on real threads, the walk waits for each election.
"""

import threading
import time
from collections.abc import Collection
from typing import Literal, Protocol

from labrun.labs.raft.harness.delays import Message
from labrun.labs.raft.harness.duties import favouring
from labrun.labs.raft.harness.steering import Steering
from labrun.labs.service.harness.group import ObservedGroup
from labrun.labs.service.harness.stand_in_raft import StandInGroup

__tracebackhide__ = True

MAX_ELECTION_TIME = 3.0  # s. Afterwards the walk goes on without a leader
MAX_HOLD = 0.9  # s for a reply. Clean-up waits only a second for a thread
MAX_LOST_ELECTIONS = 2  # of a server whose log is behind
JUMP = 0.1  # s by which a clock moves at a time
MAX_JUMPS = 100  # a Raft that counts ticks sees only one tick for each jump
REACTION_TIME = 0.0005  # s after each jump
ELECTION_TIME = 0.02  # s from the election timeout to the victory, on a good network

Pause = Literal["replication", "commits"] | None


class RaftControl(Protocol):
    """Servers are indices in the group."""

    def begin(self) -> None:
        """Prepare a group whose followers have heard from their first leader."""

    def set_commit_time(self, seconds: float) -> None: ...

    def pause(self, what: Pause) -> None:
        """Keep new entries from the followers, or their acknowledgements from the leader. None ends the pause."""

    def hide_commits(self, entries: int) -> None:
        """Keep the followers from learning of the leader's last commits."""

    def elect(self, server: int, majority: Collection[int]) -> None:
        """Let a server lead, if it can. `majority` has the servers that reach each other, or none."""

    def adapt(self, majority: Collection[int]) -> None:
        """Let the group react to a crash, a start, or a change of its connections."""


class StandInControl:
    """Controls the stand-ins of a group."""

    def __init__(self, group: StandInGroup) -> None:
        self._group = group

    def begin(self) -> None:
        pass

    def set_commit_time(self, seconds: float) -> None:
        self._group.round_time = seconds

    def pause(self, what: Pause) -> None:
        self._group.replicates = what != "replication"
        if what == "commits":
            self._group.pause_commits()
        else:
            self._group.resume_commits()

    def hide_commits(self, entries: int) -> None:
        self._group.hidden_commits = entries
        self._group.wake()

    def elect(self, server: int, majority: Collection[int]) -> None:
        self._group.elect(server)

    def adapt(self, majority: Collection[int]) -> None:
        self._group.wake()


class OwnRaftControl:
    """Controls the solution's own Rafts. The walk shows each message within the group to `lets_pass`."""

    def __init__(self, group: ObservedGroup, steering: Steering) -> None:
        self._group = group
        self._steering = steering
        self._sets_clocks = bool(group._clocks)
        self._abstaining: int | None = None  # a server that gets no requests
        self._commit_time = 0.0
        self._pause: Pause = None
        self._pause_is_over = threading.Event()  # a new one for each pause
        self._paused_leader: int | None = None  # its number in the trial

    def set_commit_time(self, seconds: float) -> None:
        self._commit_time = seconds

    def pause(self, what: Pause) -> None:
        self._pause = what
        self._pause_is_over.set()
        self._pause_is_over = threading.Event()
        self._paused_leader = next(iter(self._group.leader_numbers()), None) if what else None

    def hide_commits(self, entries: int) -> None:
        """Do nothing: the walk does not change the messages of a Raft."""

    def lets_pass(self, message: Message) -> bool:
        if not message.is_reply:
            if message.receiver == self._abstaining:
                return False
            return not (self._pause == "replication" and message.sender == self._paused_leader)
        if self._commit_time:
            time.sleep(self._commit_time * self._group._cluster.rng.uniform(0, 2))
        if self._pause == "commits" and message.receiver == self._paused_leader:
            return self._pause_is_over.wait(MAX_HOLD)
        return True

    def begin(self) -> None:
        """Try whether one follower can depose the first leader at once with the other's vote.

        If not, the followers may protect their leader's lease, which a clock that jumps would break.
        """
        leader = self._group.Leader()
        if leader is None:
            self._sets_clocks = False
        elif self._sets_clocks:
            self._abstaining = self._group.numbers[leader]  # it could give up its own lease, and vote
            self._sets_clocks = self._wins_at_once((leader + 1) % self._group.n)
            self._abstaining = None
        self.adapt(self._group.All())

    def elect(self, server: int, majority: Collection[int]) -> None:
        if server not in majority or server == self._group.Leader():
            return
        if self._group.numbers[server] == self._paused_leader:
            self.pause(None)  # it needs the votes
        if self._sets_clocks:
            self._wins_at_once(server)
            self.adapt(majority)
            return
        first_term, _ = self._group.GetState(server)

        def is_decided() -> bool:
            term, leads = self._group.GetState(server)
            return leads or term > first_term + MAX_LOST_ELECTIONS

        with favouring(self._group, server):
            self._steering.happens(is_decided, MAX_ELECTION_TIME)

    def adapt(self, majority: Collection[int]) -> None:
        if not majority:
            return
        for server in self._group._cluster.rng.sample(list(majority), len(majority)):
            if self._sets_clocks and not self._has_leader(majority):
                self._wins_at_once(server)
        self._steering.happens(lambda: self._has_leader(majority), MAX_ELECTION_TIME)

    def _has_leader(self, majority: Collection[int]) -> bool:
        """Whether the server with the newest term among a majority leads."""
        _, leads = max(map(self._group.GetState, majority))
        return leads

    def _wins_at_once(self, server: int) -> bool:
        """Set a server's clock forward until it begins an election, and return whether it wins."""
        cluster = self._group._cluster
        first_term, _ = self._group.GetState(server)
        for _ in range(MAX_JUMPS):
            self._group._clocks[server].set_forward(JUMP)
            cluster.sleep(REACTION_TIME)
            if self._group.GetState(server)[0] > first_term:
                break
        return self._steering.happens(lambda: self._group.GetState(server)[1], ELECTION_TIME + 2 * self._commit_time)
