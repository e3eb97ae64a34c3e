"""The servers of a test: how the harness makes them, kills them, and ends their threads.

Clean-up kills all Rafts, ends the network, and waits for the solution's threads. It stops waiting when no thread has
ended for one second, and after five seconds in any case. Threads that still run are leaks. The harness gives a
LeakWarning for each line that they execute, and ends them. Threads that cannot be ended remain in `Trial.leaked`.
A Raft without Kill gets no warning, because the harness ends its threads (labrpc.harness.without_kill).
"""

from __future__ import annotations

import functools
import random
import string
import threading
import time
import types
from typing import cast

import labrpc
from labrpc.harness.delays import Delays
from labrpc.harness.failures import LabFailure
from labrpc.harness.leaks import end_threads, end_waits, wait_for_threads, warn_of_leaks
from labrpc.harness.supervisor import Supervisor
from labrpc.harness.thread_report import describe_hang
from labrpc.harness.threads import Stacks
from labrpc.harness.trial import BaseTrial
from labrpc.harness.without_kill import RaftWithoutKill, has_kill
from raft._harness.observed_raft import ObservedRaft, check_methods
from raft._harness.services import Services
from raft.api import ApplyCh, Raft
from raft.persister import Persister

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

KILL_PATIENCE = 10.0  # s after which a Kill that has not returned fails the test
LEAK_PATIENCE = 1.0  # s without the end of any thread, after which the remaining threads count as leaks
LEAK_LIMIT = 5.0  # s after which they count as leaks in any case: a Raft that ignores Kill may start new threads


class Cluster(Supervisor):
    """The base of raft.config.Config that makes and ends the servers."""

    def __init__(self, trial: BaseTrial, n: int, snapshot_interval: int | None) -> None:
        trial.host.prepare(n)
        super().__init__(trial)
        self._interrupted = False  # by Ctrl-C
        self.n = n
        self.rng = random.Random(f"{trial.seed}:config")
        self.net = trial.network(random.Random(f"{trial.seed}:network"))
        self.connected = [False] * n

        self._mu = threading.Lock()  # guards the next four lists
        self.rafts: list[Raft | None] = [None] * n  # None while a server is down
        self._saved: list[Persister | None] = [None] * n
        self._endnames: list[list[str]] = [[] for _ in range(n)]  # new at each start, so old instances cannot send
        self._incarnations = [0] * n  # how often each server was started
        self.delays = Delays(self.net, self._endnames, self._note)
        self._services = Services(n, snapshot_interval, self._apply_failed, self._note, self._observer)
        self._services.pause = self.delays.pause_service
        self._channels: list[ApplyCh] = []
        self._without_kill: list[RaftWithoutKill] = []  # all instances that have no Kill

    # --- making servers ---

    def _start_server(self, i: int) -> None:
        """Make a new instance of server i, with new ends and a copy of its saved state."""
        # With new names, an old instance of server i can never send again: only the new ends are enabled from now on.
        self._endnames[i] = [self.randstring(20) for _ in range(self.n)]
        ends = []
        for j, endname in enumerate(self._endnames[i]):
            ends.append(self.net.MakeEnd(endname))
            self.net.Connect(endname, j)

        self._incarnations[i] += 1
        incarnation = self._incarnations[i]
        self._observer.started(i, incarnation, self._endnames[i])
        saves = functools.partial(self._observer.saved, i, incarnation)
        with self._mu:
            saved = self._saved[i]
            persister = self._saved[i] = saved.Copy(saves) if saved else Persister(saves)

        server = labrpc.MakeServer()
        for service in self._make_server(i, incarnation, ends, persister):
            server.AddService(service)
        self.net.AddServer(i, server)

    def _make_server(
        self, i: int, incarnation: int, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """Let the solution make server i, and start the service that uses it. Return its RPC handlers."""
        applied, error = self._services.restart(i, persister.ReadSnapshot())
        if error:
            self.fail(error)
        applyCh = ApplyCh()
        self._channels.append(applyCh)
        made = self._trial.make(ends, i, persister, applyCh)
        service = self._trial.host.service(made)
        check_methods(made)
        if not has_kill(made) and isinstance(service, labrpc.Service):  # and not a proxy for another process
            self._without_kill.append(RaftWithoutKill(made, ends, persister, applyCh))
            made = self._without_kill[-1]
        rf = self._keep_raft(i, incarnation, made)
        threading.Thread(
            target=self._services.run,
            args=(i, incarnation, applied, applyCh, rf),
            name=f"applier of server {i}",
            daemon=True,
        ).start()
        return [service]

    def _keep_raft(self, i: int, incarnation: int, rf: Raft) -> Raft:
        """Let the test use a Raft, and the observer follow it."""
        observed = cast(Raft, ObservedRaft(self._trial.wrap_raft(rf), i, incarnation, self._observer))
        with self._mu:
            self.rafts[i] = observed
        return observed

    def randstring(self, n: int) -> str:
        """Return n random characters."""
        return "".join(self.rng.choices(string.ascii_letters + string.digits + "-_", k=n))

    # --- the network ---

    def _cut(self, i: int) -> None:
        """Disconnect server i, without a line in the log."""
        self.connected[i] = False
        for j in range(self.n):
            self._enable(i, j, False)
            self._enable(j, i, False)

    def _enable(self, i: int, j: int, enabled: bool) -> None:
        """Set whether server i can send requests to server j."""
        if self._endnames[i]:  # server i has been started
            self.net.Enable(self._endnames[i][j], enabled)

    # --- ending servers ---

    def _stop_server(self, i: int, rf: Raft) -> None:
        """End an instance that has crashed. The caller must not hold self._mu.

        Kill may wait for a lock of the Raft, and the thread that holds this lock may wait for the applier.
        """
        if not self._trial.host.crash(rf):
            self._await_kills([self._start_kill(i, rf)])

    def _note_end(self, e: BaseException) -> None:
        """Log the exception that ends the test, and where the solution's threads are."""
        if isinstance(e, KeyboardInterrupt):
            self._interrupted = True
            self._observer.noted("interrupted by Ctrl-C")
        else:
            self._report(e, background=False)
        places = self._trial.host.places(self._threads())
        for line in self._trial.log_end(self.seconds(), type(e).__name__, places):
            self._observer.noted(line)

    def _end_all(self) -> None:
        """Kill all Rafts, end the network, and end the test's threads."""
        kills = [self._start_kill(i, rf) for i, rf in enumerate(self.rafts) if rf]
        self.net.Cleanup()
        self.delays.close()
        for channel in self._channels:
            channel.close()
        self._await_kills(kills)
        self._trial.host.close()
        end_waits(self._left_to_harness())
        leaked = wait_for_threads(self._threads, LEAK_PATIENCE, LEAK_LIMIT)
        try:
            for line in warn_of_leaks(self._should_have_ended(leaked)):  # raises LeakWarning with -W error
                self._note(line)
        finally:
            self._trial.leaked += end_threads(leaked, self._threads) if leaked else []
            threading.excepthook = self._excepthook_before

    def _is_abandoned(self) -> bool:
        return self._trial.abandoned is not None and self._trial.abandoned is threading.current_thread()

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Return those of the threads that a Kill of the solution should have ended."""
        return [] if self._without_kill else threads

    def _left_to_harness(self) -> list[threading.Thread]:
        """Return the threads of Rafts without Kill."""
        return self._threads() if self._without_kill else []

    def _start_kill(self, i: int, rf: Raft) -> threading.Thread:
        """Call Kill in a new thread, because it never returns from a Raft with a deadlock."""
        vars(rf)["_killed_by_harness"] = True
        kill = threading.Thread(target=self._kill, args=(i, rf), name=f"Kill of server {i}", daemon=True)
        kill.start()
        return kill

    def _kill(self, i: int, rf: Raft) -> None:
        if has_kill(rf):  # otherwise it has a process of its own, which the trial ends
            rf.Kill()

    def _await_kills(self, kills: list[threading.Thread]) -> None:
        """Wait until the Kills have returned, and fail the test if one does not. After a failure, wait less."""
        is_over = self._interrupted or self._trial.failure is not None
        deadline = time.monotonic() + (LEAK_PATIENCE if is_over else KILL_PATIENCE)
        for kill in kills:
            kill.join(max(0.0, deadline - time.monotonic()))
        stuck = [kill for kill in kills if kill.is_alive()]
        if stuck and not is_over and self._trial.failure is None:
            threads = Stacks(self._threads()).busy()
            places = "\n".join(describe_hang(kill.ident or 0, threads) for kill in stuck)
            self._fail_later(
                LabFailure(f"Kill has not returned for {KILL_PATIENCE:g} s", places, cause="deadlock", kind="no return")
            )


def serves_killed_raft(frame: types.FrameType) -> bool:
    """Whether a frame is the service of a Raft that the harness has killed.

    Its call of Snapshot may never return, because it may wait for a thread that has ended. No test waits for this call.
    """
    return frame.f_code is Services.run.__code__ and "_killed_by_harness" in vars(frame.f_locals["rf"])
