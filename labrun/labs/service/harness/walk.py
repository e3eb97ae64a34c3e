"""The steps of a walk, as `cfg.walk`: operations and faults, during which the scenario decides what Raft does.

    with make_config(3, maxraftstate=300, controls_raft=True) as cfg:
        cfg.walk.start(2)                            # two clients
        cfg.walk.pause_commits(0)                    # in the group cfg.groups[0]
        cfg.walk.begin(1, "Append", "a", "x")
        cfg.sleep(0.01)
        cfg.walk.cut_off(cfg.walk.leader(0))
        cfg.walk.finish()

Servers are numbers in the trial. Each step is legal in any state, and does nothing if it is impossible, so a walk stays
valid when shrinking removes steps. No step waits long for the service, apart from the checks.
"""

import itertools
from collections.abc import Sequence
from typing import Any

from kvraft._harness.clerk_config import ClerkUser
from labrpc.harness.wording import counted
from labrun.labs.raft.harness.crashes import Crashes
from labrun.labs.raft.harness.delays import Message
from labrun.labs.service.harness.cluster import ServiceCluster
from labrun.labs.service.harness.echo import Echo
from labrun.labs.service.harness.group import ObservedGroup
from labrun.labs.service.harness.raft_control import OwnRaftControl, Pause, RaftControl, StandInControl
from labrun.labs.service.harness.recovery import Recovery
from labrun.labs.service.harness.steering import ServiceSteering

__tracebackhide__ = True

KEYS = ("a", "ab", "b")  # in part 4B, the first two are in one shard
MAX_SEARCH = 300_000  # steps for the order of one key's operations, which take about as long as a walk
FIRST_HEARTBEAT = 0.25  # s after an election. A leader may send it only at its next tick
SHORT_PATIENCE = 3.0  # s in which most services answer after the faults
MAX_OPERATION_TIME = 0.5  # s for which `wait_until_idle` waits
MAX_SAVE_TIME = 0.1  # s for which `restart_in_save` waits
MIN_CHECKED_LIMIT = 1000  # of maxraftstate, as in the lab's tests. A single entry may exceed 8 times a smaller limit
MAX_ECHO_TIME = 1.0  # s for the replies
LATEST_SILENCE = 30.0  # s since the test began. A later minute of silence might exceed the test's time limit

# For `keep_changing`:
BUSY_CLIENTS = 8  # a stalled handler blocks only its own client
CHANGES = 8
BUSY_TIME = 0.3  # s between two changes
SLOW_COMMITS = 0.02  # s, during the second half
OPERATION_GAP = 0.02  # s
KINDS = ("read", "write", "overwrite")
KINDS_THAT_HIDE_NOTHING = ("read", "write", "write")  # a Put would hide that an earlier write is lost


class Walk:
    """Steers some groups of a service, and their clients. `clients` has the clients by their numbers."""

    def __init__(self, cfg: ServiceCluster, steering: ServiceSteering, groups: Sequence[ObservedGroup]) -> None:
        self.clients: dict[int, Any] = {}
        self.is_patient = True  # False while a hunt shrinks a hang, which a patient run must then confirm
        self.is_overdue = False  # whether the running check has taken longer than SHORT_PATIENCE
        self._cfg = cfg
        self._steering = steering
        self._delays = steering._delays
        self._groups = groups
        self._controls: list[RaftControl] = []
        for group in groups:
            stand_in = group._stand_in
            self._controls.append(StandInControl(stand_in) if stand_in else OwnRaftControl(group, steering))
        # Asking whether a thread is alive would be a scheduling point, which a printed test does not have.
        self._busy: set[ClerkUser[Any]] = set()
        self._cut_off: list[int | None] = [None] * len(groups)  # an index in each group
        self._leaders = [[0, 0] for _ in groups]  # the last two that the walk has seen, as indices
        self._values = (f"({number})" for number in itertools.count(1001))  # the steps have lower numbers

    def start(self, clients: int) -> None:
        """Make some clients, and wait for leaders."""
        self._cfg._paces_only_retries = True
        self._steering._take_over_network()
        if not self._cfg._trial.uses_stand_in:
            self._delays.filter_by(self._lets_pass)
        for _ in range(clients):
            client = self._steering.new_client()
            self.clients[client.number] = client
        for g, control in enumerate(self._controls):
            control.adapt(self._majority(g))
        if not self._cfg._trial.uses_stand_in:
            self._cfg.sleep(FIRST_HEARTBEAT)
        for control in self._controls:
            control.begin()

    def _lets_pass(self, message: Message) -> bool:
        for group, control in zip(self._groups, self._controls, strict=True):
            if message.sender in group.numbers and message.receiver in group.numbers:
                # The stand-in sends no messages, but a service may call its own group.
                return not isinstance(control, OwnRaftControl) or control.lets_pass(message)
        return True

    # --- clients ---

    @property
    def clerks(self) -> list[int]:
        """The numbers by which `cfg.delays` knows the clients."""
        return self._steering.numbers_of(*self.clients.values())

    def is_idle(self, client: int) -> bool:
        """Whether a client can begin an operation. Asking does not change the run."""
        return self.clients[client] not in self._busy

    def is_valid(self, method: str, *args: Any) -> bool:
        """Whether the assignment allows an operation now. Asking does not change the run."""
        return True

    def begin(self, client: int, method: str, *args: Any) -> None:
        """Let a client begin an operation in the background, as in `begin(1, "Put", "a", "x")`, unless it is busy."""
        if self.is_idle(client) and self.is_valid(method, *args):
            self._begin(self.clients[client], method, *args)

    def wait_until_idle(self, client: int) -> None:
        """Wait up to 0.5 s until a client's operation has returned."""
        if client in self.clients and (thread := self._cfg._activity[self.clients[client]].thread):
            self._cfg.wait_for(thread, MAX_OPERATION_TIME)

    def _begin(self, client: ClerkUser[Any], method: str, *args: Any) -> None:
        previous = self._cfg._activity[client].thread

        def operate() -> None:
            if previous is not None:
                previous.join()  # tells the race detector that the clerk's operations are ordered
            getattr(client, method)(*args)
            self._busy.remove(client)

        self._busy.add(client)
        self._cfg._activity[client].thread = self._cfg.spawn(f"client {client.number}", operate)

    # --- leaders and commits ---

    def leader(self, g: int) -> int:
        """Return the leader of group `g`, or its last leader if it has none."""
        leader, seen = self._groups[g].Leader(), self._leaders[g]
        if leader is not None and leader != seen[-1]:
            seen[:] = seen[-1], leader
        return self._groups[g].numbers[seen[-1]]

    def former_leader(self, g: int) -> int:
        """Return the server that led group `g` before `leader`."""
        self.leader(g)
        return self._groups[g].numbers[self._leaders[g][0]]

    def elect(self, server: int) -> None:
        """Let a server lead a new term, if a majority can vote for it."""
        g, i = self._place_of(server)
        self.leader(g)  # for `former_leader`
        if i in self._groups[g]._running:
            self._cfg._note(f"elect {server}")
            self._controls[g].elect(i, self._majority(g))

    def set_commit_time(self, seconds: float) -> None:
        """Let each commit take about this long."""
        self._cfg._note(f"commits take about {1000 * seconds:g} ms")
        for control in self._controls:
            control.set_commit_time(seconds)

    def pause_replication(self, g: int) -> None:
        """Keep the leader's new entries from its followers, until `resume`."""
        self._pause(g, "replication")

    def pause_commits(self, g: int) -> None:
        """Let the leader's entries reach the followers, but keep their acknowledgements from it until `resume`.

        A later leader is not affected.
        """
        self._pause(g, "commits")

    def _pause(self, g: int, what: Pause) -> None:
        self._cfg._note(f"pause {what} among {list(self._groups[g].numbers)}", "hold")
        self._controls[g].pause(what)

    def resume(self, g: int) -> None:
        """End `pause_replication` and `pause_commits`."""
        self._cfg._note(f"resume replication and commits among {list(self._groups[g].numbers)}")
        self._controls[g].pause(None)

    def hide_commits(self, g: int, entries: int) -> None:
        """Keep the followers from learning that the last few entries are committed; 0 entries ends that.

        This works only on the stand-in.
        """
        self._cfg._note(f"followers among {list(self._groups[g].numbers)} miss the last {counted(entries, 'commit')}")
        self._controls[g].hide_commits(entries)

    def delay_applying(self, server: int, seconds: float) -> None:
        """Deliver nothing on a server's `applyCh` for some seconds. Its Raft keeps running."""
        g, i = self._place_of(server)
        self._cfg._note(f"applyCh of {server} delivers nothing for {seconds:g} s", "hold")
        self._groups[g]._makers[i].delay_messages(seconds)

    # --- servers ---

    def cut_off(self, server: int) -> None:
        """Cut a server off from its peers, but not from clerks and other groups.

        A group has at most one such server, so an earlier one is reconnected.
        """
        g, i = self._place_of(server)
        self._cut_off[g] = i
        self._reconnect_peers(g)

    def reconnect(self, g: int) -> None:
        """Reconnect the server of group `g` that is cut off."""
        if self._cut_off[g] is not None:
            self._cut_off[g] = None
            self._reconnect_peers(g)

    def crash(self, *servers: int) -> None:
        """Crash servers of one group. They stay down until `restart_crashed`."""
        g = self._crash(servers)
        self._controls[g].adapt(self._majority(g))

    def restart(self, *servers: int) -> None:
        """Crash servers of one group, and start all its crashed servers with their saved state."""
        self.restart_crashed(self._crash(servers))

    def restart_in_save(self, *servers: int, shrinking: bool = False) -> None:
        """Wait up to 0.1 s until one of these servers of a group saves a change, and restart it inside that `Save`.

        With `shrinking`, only a `Save` that makes the state smaller counts.
        """
        g, _ = self._place_of(servers[0])
        self.leader(g)  # for `former_leader`
        if Crashes(self._cfg, self._delays).in_save(servers, MAX_SAVE_TIME, shrinking=shrinking):
            self._reconnect_peers(g)

    def restart_crashed(self, g: int) -> None:
        """Start the crashed servers of group `g`."""
        group = self._groups[g]
        crashed = [i for i in group.All() if i not in group._running]
        for i in crashed:
            group.start1(i)
        if crashed:
            self._reconnect_peers(g)

    def _crash(self, servers: Sequence[int]) -> int:
        """Crash servers, and return their group."""
        g, _ = self._place_of(servers[0])
        self.leader(g)  # for `former_leader`
        for server in servers:
            self._groups[g].crash1(self._groups[g].numbers.index(server))
        return g

    def _place_of(self, server: int) -> tuple[int, int]:
        """Return a server's group, and its index there."""
        for g, group in enumerate(self._groups):
            if server in group.numbers:
                return g, group.numbers.index(server)
        raise ValueError(f"a walk does not steer server {server}")

    def _reconnect_peers(self, g: int) -> None:
        """Connect a group's running servers with each other, apart from one that is cut off."""
        group, cut_off = self._groups[g], self._cut_off[g]
        if cut_off in group._running:
            group.partition([cut_off], [i for i in group._running if i != cut_off])
        else:
            for i in group._running:
                group.connect(i)
        self._controls[g].adapt(self._majority(g))

    def _majority(self, g: int) -> list[int]:
        """Return the running servers of a group that are not cut off, or none if they are too few."""
        group = self._groups[g]
        servers = [i for i in group._running if i != self._cut_off[g]]
        return servers if len(servers) > group.n // 2 else []

    # --- checks ---

    def check_sizes(self) -> None:
        """End the pauses, stalls and hidden commits. Then check the sizes of each group whose leader can commit.

        Do nothing if `maxraftstate` is from 0 to 999.
        """
        # A leader without an entry of its term cannot commit, so its group need not trim its log yet.
        limit = self._cfg._trial.maxraftstate
        if 0 <= limit < MIN_CHECKED_LIMIT:
            return
        if self._cfg._trial.stalls:
            self._cfg.stalls.stop()
        for g, group in enumerate(self._groups):
            self._controls[g].pause(None)
            self._controls[g].hide_commits(0)
            leader = group.Leader()
            if leader in self._majority(g) and group._makers[leader].has_started_in(group.GetState(leader)[0]):
                self._cfg._check_sizes([group], limit)

    def check_majority(self) -> None:
        """End the faults as `settle` does, except that one server of each group may stay down or cut off.

        Each client must then read each key.
        """
        self._end_faults(keeps_minorities=True)
        self._check_recovery()
        self._let_all_clients_read()

    def _let_all_clients_read(self, keys: Sequence[str] | None = None) -> None:
        for key in self._keys() if keys is None else keys:
            for client in self.clients.values():
                self._begin(client, "read", key)
            self._await_answers()

    def settle(self) -> None:
        """End the faults, including each `delay_applying`. The operations must return, and the servers catch up."""
        self._end_faults(keeps_minorities=False)
        self._check_recovery()

    def read_at_each_leader(self) -> None:
        """Call `settle`, and let a new client read each key, with each server as the leader in turn."""
        self.settle()
        reader = self._steering.new_client()
        self._read_each_key(reader)  # before an election can repair a group that is stuck
        first_leaders = [self.leader(g) for g in range(len(self._groups))]
        for offset in range(1, self._groups[0].n):
            for group, leader in zip(self._groups, first_leaders, strict=True):
                self.elect(group.numbers[(group.numbers.index(leader) + offset) % group.n])
            self._read_each_key(reader)

    def keep_silent(self, seconds: float) -> None:
        """Pause without any operation, unless the test has already taken 30 s."""
        if self._cfg.seconds() < LATEST_SILENCE:
            self._cfg.sleep(seconds)

    def write_each_key(self) -> None:
        """Call `settle`, and let a new client append to each key."""
        # A Put that is executed again would undo that.
        self.settle()
        client = self._steering.new_client()
        for key in self._keys():
            self._begin(client, "write", key, next(self._values))
            self._await_answers()

    def echo(self) -> None:
        """Call `settle`, and send each client's last request again, to all servers of the groups that may get it.

        Earlier writes may be repeated, too. A reply to a Get joins the history, as a Get that lasted from the original
        call until now.
        """
        self.settle()
        for thread in Echo(self._cfg, [group.numbers for group in self._groups]).send(self.clients.values()):
            self._cfg.wait_for(thread, MAX_ECHO_TIME)

    def finish(self) -> None:
        """Call `settle`, read each key with a new client, and check the history.

        A history that is too hard to decide passes.
        """
        self.settle()
        self._read_each_key(self._steering.new_client())
        self._check_history()

    def _read_each_key(self, client: Any) -> None:
        for key in self._keys():
            self._begin(client, "read", key)
            self._await_answers()

    def _keys(self) -> Sequence[str]:
        """Return the keys that the checks read."""
        return list(dict.fromkeys([*KEYS, *(operation.key for operation in self._cfg.history)]))

    def _check_history(self) -> None:
        """Many clients that write equal values can make a correct history too hard to decide. That is no failure."""
        self._cfg._check_history(MAX_SEARCH, must_decide=False)

    def _end_faults(self, *, keeps_minorities: bool) -> None:
        if self._cfg._trial.stalls:
            self._cfg.stalls.stop()
        self._cfg.setunreliable(False)
        if self._delays.has_faults:
            self._delays.stop_holding()
            self._delays.release()
        for g, control in enumerate(self._controls):
            control.pause(None)
            control.hide_commits(0)
            control.set_commit_time(0)
            if not (keeps_minorities and self._majority(g)):
                self.restart_crashed(g)
            if not keeps_minorities:
                self.reconnect(g)

    def _check_recovery(self) -> None:
        """Check the servers before a further operation or an election can heal one that is stuck."""
        recovery = Recovery(self._cfg, {group: self._majority(g) for g, group in enumerate(self._groups)})
        self._await_answers()
        if not self._steering.happens(lambda: recovery.lag() is None, SHORT_PATIENCE):
            self._note_overdue("a server does not catch up")
            recovery.check(self._time_to_catch_up())
            self.is_overdue = False

    def _await_answers(self) -> None:
        def has_returned() -> bool:
            return not self._busy

        if not self._steering.happens(has_returned, SHORT_PATIENCE):
            self._note_overdue("an operation has not returned")
            self._steering.happens(has_returned, self._time_to_catch_up())
            self._cfg.check_answers()
            self._steering.happens(has_returned)  # a thread ends a moment after its operation
            self.is_overdue = False

    def _note_overdue(self, message: str) -> None:
        self.is_overdue = True
        if not self.is_patient:
            self._cfg.fail(message, "the walk did not wait long", kind="duty", cause="duty")

    def _time_to_catch_up(self) -> float:
        """Return the seconds that a correct service may need before the time limit for an answer begins."""
        return 0.0

    # --- a whole walk, for the sweep of stalls ---

    def keep_changing(self) -> None:
        """Run a whole walk, in which clients work while leaders change, servers restart and shards move."""
        self.start(BUSY_CLIENTS)
        self._work(KINDS)
        for number in range(CHANGES):
            is_second_half = number >= CHANGES // 2
            self.set_commit_time(SLOW_COMMITS if is_second_half else 0)
            self._change(number)
            self._work(KINDS_THAT_HIDE_NOTHING if is_second_half else KINDS)
            if is_second_half and number % 2:  # only a restart shows what a snapshot lacks
                self.restart(*self._groups[number // 2 % len(self._groups)].numbers)
        self.finish()

    def _change(self, number: int) -> None:
        self._change_leader(0, number)

    def _change_leader(self, g: int, number: int) -> None:
        """Take the next of four steps, in which a leader is deposed, leads again, and restarts."""
        match number % 4:
            case 0:
                self.cut_off(self.leader(g))
            case 1:
                self.reconnect(g)
            case 2:
                self.elect(self.former_leader(g))
            case 3:
                self.restart(self.leader(g))

    def _work(self, kinds: Sequence[str]) -> None:
        rng = self._cfg.rng
        for _ in range(round(BUSY_TIME / OPERATION_GAP)):
            if idle := [client for client in self.clients if self.is_idle(client)]:
                client, key, kind = rng.choice(idle), rng.choice(KEYS), rng.choice(kinds)
                self.begin(client, kind, *([key] if kind == "read" else [key, next(self._values)]))
            self._cfg.sleep(OPERATION_GAP)
