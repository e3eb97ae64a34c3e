"""The network, the numbering and the clean-up that all servers and clients of a test share.

Clean-up kills all servers, ends the network, and waits for the solution's threads. It stops waiting when no thread has
ended for one second, and after five seconds in any case. Threads that still run are leaks. The harness gives a
LeakWarning for each line that they execute, and ends them. Threads that cannot be ended remain in `Trial.leaked`.
Clients, and servers without Kill, get no warning, because the harness ends their threads (labrpc.harness.without_kill).
"""

from __future__ import annotations

import itertools
import random
import string
import threading
import time
from collections.abc import Callable, Collection, Hashable
from dataclasses import dataclass

import labrpc
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance
from labrpc.harness.observer import Observer
from labrpc.harness.stacks.leaks import end_threads, end_waits, wait_for_threads, warn_of_leaks
from labrpc.harness.stacks.thread_report import describe_hang
from labrpc.harness.stacks.threads import Stacks
from labrpc.harness.supervisor import Supervisor
from labrpc.harness.trial import BaseTrial
from labrpc.harness.without_kill import Crasher, threads_of

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

KILL_PATIENCE = 10.0  # s after which a Kill that has not returned fails the test
LEAK_PATIENCE = 1.0  # s without the end of any thread, after which the remaining threads count as leaks
LEAK_LIMIT = 5.0  # s after which they count as leaks in any case: a server that ignores Kill may start new threads

Routes = dict[Hashable, tuple[int, int]]
"""By the name of an end: the numbers in the trial of its owner, and of the server to which it leads."""


class Cluster(Supervisor):
    """The base of Config with the parts that do not belong to one group."""

    def __init__(self, trial: BaseTrial) -> None:
        super().__init__(trial)
        self.rng = random.Random(f"{trial.seed}:config")
        self.net = trial.network(random.Random(f"{trial.seed}:network"))
        self._routes: Routes = {}
        self._links = Links(self.net, self._observer, self._routes)
        self._numbers_of_groups: list[range] = []
        self._client_numbers = itertools.count(-1, -1)
        self._client_crashers: list[Crasher] = []
        self._without_kill: list[Crasher] = []  # of all instances of servers that have no Kill
        self._client_operations = 0  # calls of the test into clients that have returned
        self._interrupted = False  # by Ctrl-C

    def randstring(self, n: int) -> str:
        """Return n random characters."""
        return "".join(self.rng.choices(string.ascii_letters + string.digits + "-_", k=n))

    def _number_group(self, n: int) -> range:
        """Return the numbers of the n servers of a new group."""
        first = self._numbers_of_groups[-1].stop if self._numbers_of_groups else 0
        self._numbers_of_groups.append(range(first, first + n))
        return self._numbers_of_groups[-1]

    # --- ending servers ---

    def _start_kill(self, instance: Instance, kill: Callable[[Instance], None]) -> threading.Thread:
        """Call `kill` in a new thread, because it never returns from a server with a deadlock."""
        instance.is_killed = True
        thread = threading.Thread(target=kill, args=(instance,), name=f"Kill of {instance}", daemon=True)
        thread.start()
        return thread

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

    # --- ending the test ---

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

    def _end_all(self, kills: list[threading.Thread]) -> None:
        """End the network, wait for the Kills of all servers, and end the test's threads."""
        self.net.Cleanup()
        self._release_threads()
        self._await_kills(kills)
        is_kill_stuck = any(kill.is_alive() for kill in kills)  # then the threads that go on are only its consequence
        self._trial.host.close()
        end_waits(self._left_to_harness())
        leaked = wait_for_threads(self._threads, LEAK_PATIENCE, LEAK_LIMIT)
        try:
            culprits = [] if is_kill_stuck else self._should_have_ended(leaked)
            for line in warn_of_leaks(culprits):  # raises LeakWarning with -W error
                self._note(line)
        finally:
            self._trial.leaked += end_threads(leaked, self._threads) if leaked else []
            threading.excepthook = self._excepthook_before

    def _release_threads(self) -> None:
        """Let the threads go on that wait for the harness, and those of clients end. The network has ended."""
        for crasher in self._client_crashers:
            crasher.crash()

    def _is_abandoned(self) -> bool:
        return self._trial.abandoned is not None and self._trial.abandoned is threading.current_thread()

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Return those of the threads that a Kill of the solution should have ended."""
        if self._without_kill:
            return []
        of_clients = threads_of(self._client_crashers) if self._client_crashers else []
        return [thread for thread in threads if thread not in of_clients]

    def _left_to_harness(self) -> list[threading.Thread]:
        """Return the threads of servers without Kill."""
        return self._threads() if self._without_kill else []


@dataclass
class _Link:
    """An end that does not lie within a group."""

    endname: str
    sender: Instance
    receiver: int
    is_allowed: bool = True


class Links:
    """The ends of clients, and those between groups. Servers and clients appear with their numbers in the trial.

    An end works while both sides are connected, its sender has not crashed, and the test has not forbidden it.
    """

    def __init__(self, net: labrpc.Network, observer: Observer, routes: Routes) -> None:
        self._net = net
        self._routes = routes
        self._observer = observer
        self._links: list[_Link] = []
        self._connected: set[int] = set()

    def add(self, endname: str, sender: Instance, receiver: int) -> labrpc.ClientEnd:
        """Return a new end, of which the observer has learned."""
        end = self._net.MakeEnd(endname)
        self._net.Connect(endname, receiver)
        self._routes[endname] = sender.number, receiver
        self._observer.made_end(endname, sender.number, sender.incarnation, receiver)
        self._links.append(link := _Link(endname, sender, receiver))
        self._update(link)
        return end

    def set_connected(self, number: int, yes: bool) -> None:
        if yes:
            self._connected.add(number)
        else:
            self._connected.discard(number)
        for link in self._links:
            if number in (link.sender.number, link.receiver):
                self._update(link)
        if yes:  # the ends of a crashed instance are disabled for good
            self._links = [link for link in self._links if link.sender.number != number or not link.sender.is_killed]

    def allow(self, sender: Instance, receivers: Collection[int], allowed: Collection[int]) -> None:
        """Of the sender's ends to the receivers, allow those to the `allowed` ones, and forbid the others."""
        for link in self._links:
            if link.sender is sender and link.receiver in receivers:
                link.is_allowed = link.receiver in allowed
                self._update(link)

    def _update(self, link: _Link) -> None:
        are_connected = {link.sender.number, link.receiver} <= self._connected
        self._net.Enable(link.endname, link.is_allowed and are_connected and not link.sender.is_killed)
