"""The steps of a walk over a cluster of Rafts, as `cfg.walk`.

    with make_config(3) as cfg:
        cfg.walk.elect(0)
        cfg.walk.cut_off(0)
        cfg.walk.submit(0, 2)          # two commands that reach no follower
        cfg.walk.elect(1)
        cfg.walk.check_majority(0, 2)
        cfg.walk.finish()

Each step is legal in any state, and does nothing if it is impossible, as for a server that the cluster does not have.
So a walk stays valid when shrinking removes steps or servers. Only the checks judge the solution.
"""

import contextlib
from collections.abc import Callable, Collection, Iterator
from typing import Any, cast

import labrpc
from labrun.harness.trial import SupervisedTrial
from labrun.labs.raft.harness.delays import Delays
from labrun.labs.raft.harness.duties import LAST_MOMENT, Duties, favouring
from labrun.labs.raft.harness.random_commands import RandomCommands
from labrun.labs.raft.harness.services import Services
from raft.config import RaftGroup

__tracebackhide__ = True

POLL = 0.02  # s between two looks at the servers
MAX_ELECTION_TIME = 4.0  # s for which `elect` and `wait_for_leader` wait
MAX_LOST_ELECTIONS = 2  # after which `elect` gives up, because the server's log may be behind. Few win a later one
MAX_TIMEOUT = 1.5  # s for which `wait_for_timeout` waits. With PreVote, a lonely server's term never rises
MAX_COMMIT_TIME = 0.5  # s for which `wait_until_applied` waits
LAST_WAIT = 25.0  # s since the test began. Later steps do not wait, so that the checks have the rest of the time
LONG_BURST = 20  # commands. A longer burst has pauses, which keep the leader's requests small
BURST_GAP = 0.002  # s
FIRST_COMMAND = 101

SHORT_PATIENCE = 4.0  # s in which most Rafts recover from the faults
AGREEMENT_TIME = 2.0  # s until a check submits another command, as in `Config.one`
ENTRY_TIME = 0.3  # s. A leader may back up by one entry at each heartbeat, and then send one at each
MAX_PATIENCE = 60.0  # s


class RaftWalk:
    """Steers the Rafts of lab 2.

    `check_one_leader` and `one` are the checks of Config, which have the lab's words for a failure.
    """

    def __init__(
        self,
        group: RaftGroup,
        services: Services,
        delays: Delays,
        duties: Duties,
        flow: RandomCommands,
        check_one_leader: Callable[[], int],
        one: Callable[[int, int, bool], int],
    ) -> None:
        self.is_patient = True  # False while a hunt shrinks a hang, which a patient run must then confirm
        self.is_overdue = False  # whether the running check has taken longer than SHORT_PATIENCE
        self._group = group
        self._cluster = group._cluster
        self._services = services
        self._delays = delays
        self._duties = duties
        self._flow = flow
        self._check_one_leader = check_one_leader
        self._one = one
        self._leader = (0, 0)  # the newest one that the walk has seen: its term and its number
        self._commands = 0
        self._last_index = 0  # of the last command that a server has accepted

    # --- leaders and commands ---

    def running(self) -> list[int]:
        """Return the servers that are not down."""
        return self._group._running

    def leader(self) -> int:
        """Return the leader of the newest term, or the last leader if there is none."""
        for server in self.running():
            term, leads = self._group.GetState(server)
            if leads:
                self._leader = max(self._leader, (term, server))
        return self._leader[1]

    def elect(self, server: int) -> None:
        """Drop the other servers' requests until this server leads. Give up after a few elections."""
        if server not in self.running() or not self._group.connected[server]:
            return
        first_term, _ = self._group.GetState(server)

        def is_decided() -> bool:
            term, leads = self._group.GetState(server)
            return leads or term > first_term + MAX_LOST_ELECTIONS

        with favouring(self._group, server):
            self._wait(f"server {server} leads", is_decided, MAX_ELECTION_TIME)

    def wait_for_leader(self) -> None:
        """Wait up to 4 s until any server wins another election."""
        self.leader()
        before = self._leader

        def has_new_leader() -> bool:
            self.leader()
            return self._leader > before

        self._wait("there is a new leader", has_new_leader, MAX_ELECTION_TIME)

    def wait_for_timeout(self, *servers: int) -> None:
        """Wait up to 1.5 s until each of these servers is in a newer term."""
        terms = {server: self._group.GetState(server)[0] for server in servers if server in self.running()}

        def have_timed_out() -> bool:
            return all(self._group.GetState(server)[0] > term for server, term in terms.items())

        self._wait("the election timers expire", have_timed_out, MAX_TIMEOUT)

    def submit(self, server: int, commands: int) -> None:
        """Call a server's `Start` with some new commands, which count from 101 on."""
        if server not in self.running():
            return
        for _ in range(commands):
            self._start(server)
            if commands > LONG_BURST:
                self._cluster.sleep(BURST_GAP)

    def offer(self, server: int, *commands: Any) -> None:
        """Call a server's `Start` with exactly these commands, which may equal earlier ones."""
        if server not in self.running():
            return
        for command in commands:
            self._start(server, command)

    def _start(self, server: int, command: Any = None) -> tuple[Any, int] | None:
        """Submit a command, by default the next new one. Return it with its index, if the server accepts it."""
        rf = self._group.rafts[server]
        assert rf is not None
        if command is None:
            command = FIRST_COMMAND + self._commands
        self._commands += 1
        index, _, is_leader = rf.Start(command)
        if not is_leader:
            return None
        self._last_index = index
        return command, index

    def wait_until_applied(self, server: int) -> None:
        """Wait up to 0.5 s until a server has applied the index of the last command that was accepted."""
        if self._last_index and server in self.running():
            state = f"server {server} has applied entry {self._last_index}"
            self._wait(state, lambda: server in self._services.applied(self._last_index), MAX_COMMIT_TIME)

    def take_snapshot(self, server: int, behind: int = 0) -> None:
        """In part 2D: let a server's service call `Snapshot` now, for its last applied index minus `behind`.

        A service that polls the size of the state makes such calls. They may repeat an index, or be outdated.
        """
        rf = self._group.rafts[server] if server in self.running() else None
        if rf is not None and (index := self._services.last_applied(server) - behind) > 0:
            self._services.take_snapshot(server, rf, index)

    def _wait(self, state: str, condition: Callable[[], object], seconds: float) -> None:
        deadline = min(self._cluster.seconds() + seconds, LAST_WAIT)
        with self._cluster._checks.step(f"wait until {state}"):
            while self._cluster.seconds() < deadline and not condition():
                self._cluster.sleep(POLL)

    # --- servers ---

    def cut_off(self, *servers: int) -> None:
        """Disconnect servers until `reconnect`."""
        for server in self.running():
            if server in servers and self._group.connected[server]:
                self._group.disconnect(server)

    def reconnect(self) -> None:
        """Connect all running servers."""
        for server in self.running():
            if not self._group.connected[server]:
                self._group.connect(server)

    def crash(self, *servers: int) -> None:
        """Crash servers. They stay down until `restart` or `restart_crashed`."""
        for server in self.running():
            if server in servers:
                self._group.crash1(server)

    def restart(self, *servers: int) -> None:
        """Crash servers if they run, start them with their saved state, and connect them."""
        self.crash(*servers)
        for server in range(self._group.n):
            if server in servers:
                self._group.start1(server)
                self._group.connect(server)

    def restart_crashed(self) -> None:
        """Start the servers that are down, and connect them."""
        self.restart(*set(range(self._group.n)).difference(self.running()))

    # --- checks ---

    def check_majority(self, *servers: int) -> None:
        """End the faults, but connect only these servers. If they are a majority, they must work as in `finish`."""
        majority = [server for server in range(self._group.n) if server in servers]
        if len(majority) > self._group.n // 2:
            self._end_faults(majority)
            self._check_progress(majority)

    def check_applied(self) -> None:
        """End the faults. All servers must then apply the leader's entries, although no new command arrives."""
        self._end_faults(range(self._group.n))
        self._check_recovery()

    def check_leader(self, server: int) -> None:
        """Call `finish`, and let only this server win an election. It must win, send heartbeats, and commit."""
        self.finish()
        if server < self._group.n and self._cluster.seconds() < LAST_MOMENT / 2:
            self._duties.check_leader(server, f"led by {server}" if self._has_commands else None)

    def finish(self) -> None:
        """Call `check_applied`. If the walk has had commands, all servers must then agree on another one.

        A Raft gets 7 s for its open Calls and 0.3 s for each entry before the lab's usual limit begins.
        """
        everyone = range(self._group.n)
        self._end_faults(everyone)
        self._check_progress(everyone)

    def _end_faults(self, connected: Collection[int]) -> None:
        self._flow.stop()
        if stalls := cast(SupervisedTrial, self._cluster._trial).stalls:
            stalls.stop()
        self._cluster.net.LongDelays(False)  # or a Raft that waits for all of its Calls would need 7 s for each round
        self._cluster.net.Reliable(True)
        self._cluster.net.LongReordering(False)
        self.cut_off(*set(range(self._group.n)).difference(connected))
        self.restart(*set(connected).difference(self.running()))
        for server in connected:
            if not self._group.connected[server]:
                self._group.connect(server)
        if self._delays.delays_a_service:
            self._delays.slow_services([])
        self._delays.stop_holding()
        self._delays.release()

    @property
    def _has_commands(self) -> bool:
        return bool(self._commands or self._flow.has_started)

    @property
    def _patience(self) -> float:
        """The seconds that a slow design may need for its open Calls, and for the repair of a log."""
        return min(labrpc.LONG_DELAY_MS / 1000 + ENTRY_TIME * (self._commands + self._flow.accepted), MAX_PATIENCE)

    def _check_recovery(self) -> None:
        self._duties._check_applied_patiently(SHORT_PATIENCE, self._patience - SHORT_PATIENCE, self._overdue)

    def _check_progress(self, servers: Collection[int]) -> None:
        """Check the recovery, and then an agreement. For that, the checks of the lab's tests give the verdict."""
        self._check_recovery()
        if self._makes_progress(servers, SHORT_PATIENCE):
            return
        with self._overdue():
            # A slow design may have used up the time in an earlier check.
            has_time = self._cluster.seconds() + self._patience < LAST_MOMENT
            if has_time and not self._makes_progress(servers, self._patience):
                self._check_one_leader()
                if self._has_commands:
                    self._one(FIRST_COMMAND - 1, len(servers), True)

    @contextlib.contextmanager
    def _overdue(self) -> Iterator[None]:
        """A context for the patient part of a check. After a failure in it, `is_overdue` stays true."""
        self.is_overdue = True
        if not self.is_patient:
            self._cluster.fail("the servers make no progress", "the walk did not wait long", kind="duty", cause="duty")
        yield
        self.is_overdue = False

    def _makes_progress(self, servers: Collection[int], seconds: float) -> bool:
        """Return whether some servers get a leader in time, and agree on a command if the walk has had any."""
        deadline = self._cluster.seconds() + seconds
        with self._cluster._checks.step(f"wait until the servers {list(servers)} make progress"):
            while self._cluster.seconds() < deadline:
                (_, leads), newest = max((self._group.GetState(server), server) for server in servers)
                if leads and (not self._has_commands or self._commits(newest, servers)):
                    return True
                self._cluster.sleep(POLL)
        return False

    def _commits(self, leader: int, servers: Collection[int]) -> bool:
        if (accepted := self._start(leader)) is None:
            return False
        command, index = accepted
        deadline = self._cluster.seconds() + AGREEMENT_TIME
        while self._cluster.seconds() < deadline:
            self._cluster.sleep(POLL)
            applied = self._services.applied(index)
            if applied.keys() >= set(servers):
                return bool(applied[leader] == command)
            if not self._group.GetState(leader)[1]:
                break
        return False
