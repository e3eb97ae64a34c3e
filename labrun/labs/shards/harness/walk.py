"""`cfg.walk` in part 4B (see labrun.labs.service.harness.walk). The controller's own servers get no faults."""

import itertools
import threading
from collections.abc import Iterator, Mapping, Sequence

import labrpc
from labrun.labs.raft.harness.delays import Message
from labrun.labs.service.harness.cluster import ServiceCluster
from labrun.labs.service.harness.stand_in_raft import EVERY_COMMIT
from labrun.labs.service.harness.steering import ServiceSteering
from labrun.labs.service.harness.walk import KEYS, SHORT_PATIENCE, Walk
from labrun.labs.shards.harness.groups import ObservedController, ObservedShardGroup
from labwatch.stacks.threads import AwaitedLock, Stacks, ThreadFacts
from shardctrler._harness.client import ControllerClient
from shardkv.api import key2shard

__tracebackhide__ = True

TRANSFER_TIME = 1.0  # s that the assignment allows for the moves of one configuration
POLLING_TIME = 0.3  # s in which each group asks the controller for a new configuration
SILENCE = 3.0  # s without a Call between the groups, after which no transfer is open. It outlasts a handler's timeout


class ShardWalk(Walk):
    """Steers the groups of a sharded service. `mck` is a client of the controller."""

    _groups: Sequence[ObservedShardGroup]

    def __init__(
        self,
        cfg: ServiceCluster,
        steering: ServiceSteering,
        controller: ObservedController,
        groups: Sequence[ObservedShardGroup],
        mck: ControllerClient,
    ) -> None:
        super().__init__(cfg, steering, groups)
        if controller._stand_in:  # its followers would execute each Query, which takes a fifth of a walk's CPU time
            controller._stand_in.hidden_commits = EVERY_COMMIT
        self._controller = controller
        self._mck = mck
        self._joined: set[int] = set()
        self._retired: set[int] = set()  # shut down for good
        self._last_transfer = 0.0  # s since the test began; see `_await_transfers`

    def start(self, clients: int, groups: Sequence[int] | None = None) -> None:
        """Make some clients, let these groups or else all of them join, and wait for leaders."""
        super().start(clients)
        self.join(*(range(len(self._groups)) if groups is None else groups))

    def join(self, *groups: int) -> None:
        """Let these groups join, unless they have joined or are shut down."""
        if new := [g for g in groups if g not in self._joined | self._retired]:
            self._joined.update(new)
            self._mck.Join({self._groups[g].gid: self._groups[g].names for g in new})

    def leave(self, *groups: int) -> None:
        """Let groups leave, unless no group would remain."""
        leaving = [g for g in groups if g in self._joined]
        if 0 < len(leaving) < len(self._joined):
            self._joined.difference_update(leaving)
            self._mck.Leave([self._groups[g].gid for g in leaving])

    def move(self, key: str, g: int) -> None:
        """Give a key's shard to a group. If the group has not joined, it joins first."""
        self.join(g)
        if g in self._joined:
            self._mck.Move(key2shard(key), self._groups[g].gid)

    def shut_down(self, g: int) -> None:
        """Let a group leave, and end the faults as `check_majority` does. Then shut the group down for good.

        The shutdown waits until the groups have not called each other for 3 s, but at most 3 s plus 1 s for each
        configuration. Only one group can be shut down.
        """
        if self._retired:
            return
        if self._joined == {g}:
            self.join((g + 1) % len(self._groups))
        self.leave(g)
        self._await_transfers()
        self.crash(*self._groups[g].numbers)
        self._retired.add(g)
        self._delays.stop_holding()

    def restart_crashed(self, g: int) -> None:
        if g not in self._retired:
            super().restart_crashed(g)

    def check_without(self, g: int) -> None:
        """Wait as `shut_down` does, crash a group, let each client read the other groups' keys, and restart it."""
        # That a group goes on during a blocked transfer is only a challenge, so no walk demands it.
        self._await_transfers()
        self._await_answers()
        owners = self._mck.Query(-1).Shards
        self.crash(*self._groups[g].numbers)
        self._let_all_clients_read([key for key in KEYS if owners[key2shard(key)] != self._groups[g].gid])
        self.restart_crashed(g)
        self._delays.stop_holding()

    def check_without_controller(self) -> None:
        """Call `settle`, cut the groups off from the controller for up to 3 s, and let each client read a key.

        The assignment promises no answer meanwhile, but it forbids holding the server's lock during a Call. So the
        check fails only if a handler that does not need the controller has waited for the lock of a thread that does.
        """
        self.settle()
        callers: dict[int, int] = {}  # the server of each thread that calls the controller, by the thread's ident
        is_cut = True

        def may_pass(message: Message) -> bool:
            is_of_group = message.sender >= self._groups[0].numbers.start
            if is_of_group and message.receiver in self._controller.numbers:
                callers[threading.get_ident()] = message.sender
                return not is_cut
            return self._lets_pass(message)

        self._cfg._note("lose the requests from the groups to the controller", "hold")
        self._delays.filter_by(may_pass)
        self._cfg.sleep(POLLING_TIME)
        for client, key in zip(self.clients.values(), itertools.cycle(KEYS)):
            self._begin(client, "read", key)
        have_returned = self._steering.happens(lambda: not self._busy, SHORT_PATIENCE)
        blocked = [] if have_returned else list(_handlers_blocked_by(callers))

        self._cfg._note("lose no further requests")
        is_cut = False
        self._await_answers()
        self._delays.filter_by(self._lets_pass)
        for handler, lock, server in blocked:
            if handler.ident not in callers:  # or else the lock may guard only the controller's clerk
                message = f"server {server} answers no clerk while it calls the controller"
                facts = f"a handler waited {handler.place} for {lock.name}, which {lock.holder_name} held; checked"
                self._cfg.fail(message, facts, kind="duty", cause="duty", servers=[server])

    def _await_transfers(self) -> None:
        """End the faults, and wait until the groups have stopped calling each other, or have had their time.

        One server of each group may stay down or cut off. Until `stop_holding`, it cannot reach other groups either.
        """
        self._end_faults(keeps_minorities=True)
        for group, i in zip(self._groups, self._cut_off, strict=True):
            if i is not None:
                others = [number for other in self._groups if other is not group for number in other.numbers]
                self._delays.drop_requests([group.numbers[i]], others)
                self._delays.drop_requests(others, [group.numbers[i]])
        self._delays.filter_by(self._lets_pass)
        self._last_transfer = self._cfg.seconds()
        deadline = self._last_transfer + SILENCE + self._time_to_catch_up()
        while (rest := min(deadline, self._last_transfer + SILENCE) - self._cfg.seconds()) > 0.001:
            self._cfg.sleep(rest)

    def _lets_pass(self, message: Message) -> bool:
        """Also note the messages between the groups. A server that is cut off may call for ever."""
        if min(message.sender, message.receiver) >= self._groups[0].numbers.start:  # no clerk, and no controller
            (g, i), (receiving, _) = self._place_of(message.sender), self._place_of(message.receiver)
            if g != receiving and i != self._cut_off[g]:
                self._last_transfer = self._cfg.seconds()
        return super()._lets_pass(message)

    def _time_to_catch_up(self) -> float:
        return TRANSFER_TIME * sum(operation.kind != "Query" for operation in self._mck.history)

    def _change(self, number: int) -> None:
        """Move a shard to the next group and change the old owner's leader, or move it away and back at once."""
        owner, next_group = number // 2 % len(self._groups), (number // 2 + 1) % len(self._groups)
        self.move(KEYS[0], next_group)
        if number % 2:
            self.elect(self._cfg.rng.choice(self._groups[owner].numbers))
        else:
            self.move(KEYS[0], owner)


def _handlers_blocked_by(servers: Mapping[int, int]) -> Iterator[tuple[ThreadFacts, AwaitedLock, int]]:
    """Yield each handler that waits for a lock of some threads, the lock, and the server. The keys are their idents."""
    threads = threading.enumerate()
    handlers = {thread.ident for thread in threads if thread.name == labrpc.IDLE_NAME}
    for thread in Stacks(threads).busy():
        lock = thread.awaits
        if thread.ident not in handlers or lock is None or lock.holder is None:
            continue
        if lock.holder in servers and lock.holder not in handlers:
            yield thread, lock, servers[lock.holder]
