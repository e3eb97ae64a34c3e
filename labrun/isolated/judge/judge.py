"""The judge of a trial: the harness runs in a simulated world here, and each server in its own process.

Nothing of the submission is imported, executed or unpickled here. `Judge.trial` is the world's own Trial, with the
judge as the host of its servers: `make` starts a process and returns a stand-in for the Raft, and the
network hands requests to processes (labrun.isolated.judge.server_proxy).

The world's clock is either virtual (labrun.isolated.judge.shared_clock) or follows real time
(labrun.isolated.judge.real_clock). It also connects the judge with the server processes.

- GetState, Start, Snapshot, CondInstallSnapshot, Kill and Make must return within 10 s. Otherwise the test fails, and
  the failure shows what the server's threads are doing. An RPC handler may take as long as it likes, as in labrpc.
- `crash1` ends the process at once. Later calls of the harness get the answers of a server that does not lead.
- A process that ends by itself, or sends anything but valid messages, fails the test (Died).

The judge trusts no server process. It validates and shortens each message, and limits the data that it keeps for a
process (labrun.isolated.judge.quota). A new leader must have been in contact with a majority
(labrun.isolated.judge.election_check).

Differences from servers in one process: a message class that a function defines anew in each call must not depend on
the function's variables; a command on applyCh may have 64 KB, and a snapshot 1 MB. Any other message may have 8 MB in
real time; in virtual time, all messages of a turn may have 32 MB (labrun.isolated.protocol.frames). A test that reads
an attribute of a Raft gets a copy (labrun.isolated.protocol.attributes).
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Sequence
from typing import Any

import msgspec

from labrun.isolated.judge.clock import Clock
from labrun.isolated.judge.election_check import ElectionCheck
from labrun.isolated.judge.reports import Reports
from labrun.isolated.judge.server_proxy import Part, Server, Shared
from labrun.isolated.judge.workers import Workers
from labrun.isolated.protocol import frames as wire
from labsim import World
from labsim.scheduler.core import Scheduler

__tracebackhide__ = True


class Judge:
    """Runs the harness of one trial in `world`, which must be open.

    clock  makes the world's clock, given its scheduler
    load   what server processes are told to load
    trial  the arguments seed, out and observer of a raft.config.Trial
    """

    def __init__(self, world: World, clock: Callable[[Scheduler], Clock], load: wire.Load, *trial: Any) -> None:
        self.world = world
        self.clock = clock(world.scheduler)
        self.election = ElectionCheck(world.now)
        self._load = load
        self._ready: dict[int, Server] = {}  # processes whose server has not been made yet
        self._starts = itertools.count()

        self.trial = self._make_trial(*trial)
        self.reports = Reports(self.trial, world.now)
        self._shared = Shared(
            self.clock,
            Workers(world.scheduler),
            self.reports,
            self.election,
            labrpc=world.import_module("labrpc"),
            api=world.import_module("raft.api"),
        )
        world.scheduler.outside = self.clock

    def _make_trial(self, *trial: Any) -> Any:
        return self.world.import_module("raft.config").Trial(self._make, *trial, host=self)

    # --- what the harness asks of its Host (labrpc.harness.trial) ---

    def prepare(self, n: int) -> None:
        self._ready = {i: self._start(i) for i in range(n)}
        for server in self._ready.values():
            server.wait_until_loaded()
        self.clock.begin_test()
        self.reports.begin_test()

    def create(self, role: str, number: int, *args: Any) -> Any:
        return self.trial.makers[role](*args)

    def service(self, rf: Part) -> Part:
        return rf  # it hands requests to its process

    def _start(self, i: int) -> Server:
        load = msgspec.structs.replace(self._load, me=i, seed=f"{self.trial.seed}:student:{i}:{next(self._starts)}")
        self.election.started(i)
        return Server(self._shared, load)

    def _make(self, peers: Sequence[Any], me: int, persister: Any, apply_channel: Any, /) -> Part:
        return self._process_for(me).make(peers, persister, apply_channel)[0]

    def _process_for(self, me: int) -> Server:
        """Return a process whose server has not been made yet."""
        return self._ready.pop(me, None) or self._start(me)

    def crash(self, rf: Any) -> bool:
        rf.server.end()
        if not self.clock.is_virtual and rf.server.me not in self._ready:
            # In real time, starting a process takes time: begin now, as most servers are started again.
            self._ready[rf.server.me] = self._start(rf.server.me)
        return True

    def places(self, threads: Collection[object]) -> list[str]:
        """Where the threads of the servers are. `threads`, which are the harness's own, are left out."""
        lines = []
        for server in [connection.server for connection in self.clock.connections]:
            if server.made and (found := server.describe_threads()) is not None:
                name = server.name
                lines += [place if place.startswith(name) else f"{name}: {place}" for place in found.places]
        return lines

    def close(self) -> None:
        """End all processes."""
        if not self._shared.closed:
            self._shared.closed = True
            for connection in self.clock.connections[:]:
                connection.server.end()
            self._shared.workers.finish()
            self.world.scheduler.outside = None  # which refers to this object
