"""Crashes that come at an event, as `cfg.crashes`. Hunts use them; the lab's tests do not.

    cfg.crashes.in_save([1, 2], 1.5)                 # the first of these servers that saves a change, inside that call
    cfg.crashes.after_commit([0, 1, 2], 1.5)         # the leader, when a majority has saved something for it
    cfg.crashes.after_reply([0], [-1, -2], 1.5)      # server 0, when it has answered one of these receivers

Each call waits up to so many seconds for the event, or with `nth=2` for the second one. It then crashes the server,
starts it again, connects it, and returns True. A crash at a random time seldom hits these moments.

Servers are numbers in the trial. No event needs a field of a message, so all work with any names.
"""

import contextlib
import itertools
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator

from labrpc.harness.config import Cluster, Group
from labrpc.harness.instance import Instance
from labrun.labs.raft.harness.delays import POLL, Delays, Message

__tracebackhide__ = True

HANDLING_TIME = 0.005  # s in which a reply arrives, and its receiver reacts


class _Event:
    """Counts occurrences until the nth one, and remembers its server.

    With --isolate, the judge's scheduler reports each Save, and must not wait. So counting takes no lock.
    """

    def __init__(self, nth: int) -> None:
        self._occurrences = itertools.count(1)
        self._nth = nth
        self._outcome: dict[str, int | None] = {}  # `setdefault` decides atomically between `count` and `close`
        self._has_happened = threading.Event()

    @property
    def server(self) -> int | None:
        return self._outcome.get("server")

    def count(self, server: int) -> bool:
        """Note an occurrence, and return whether it is the awaited one."""
        return next(self._occurrences) == self._nth and self._outcome.setdefault("server", server) is not None

    def wake_waiter(self) -> None:
        self._has_happened.set()

    def wait(self, seconds: float) -> int | None:
        """Return the server of the awaited occurrence, or None after some seconds. No later occurrence counts."""
        deadline = time.monotonic() + seconds
        while self.server is None and (rest := deadline - time.monotonic()) > 0:
            self._has_happened.wait(min(rest, POLL))
        return self._outcome.setdefault("server", None)


def stop_in_save(cluster: Cluster, instance: Instance, on_wait: Callable[[], None] = lambda: None) -> None:
    """Keep a server from returning from the Save that calls this function. The caller then crashes the server.

    With --isolate, the judge's scheduler calls this function and must not wait. It ends the server's process instead.
    """
    if cluster._trial.host.crash(instance.made):
        return
    on_wait()
    while not (instance.is_killed or cluster.checkFinished()):
        time.sleep(POLL)


class Crashes:
    def __init__(self, cluster: Cluster, delays: Delays) -> None:
        self._cluster = cluster
        self._delays = delays

    def in_save(self, servers: Collection[int], seconds: float, *, nth: int = 1, shrinking: bool = False) -> bool:
        """Crash the first of these servers that saves a change, after the bytes are stored and before `Save` returns.

        With `shrinking`, only a `Save` that makes the state smaller counts.
        """
        event = _Event(nth)

        def on_save(server: int, growth: int) -> None:
            group, i = self._place_of(server)
            instance = group._instances[i]
            is_wanted_save = growth < 0 or not shrinking
            if instance and is_wanted_save and event.count(server):
                stop_in_save(self._cluster, instance, event.wake_waiter)

        with self._watching_saves(servers, on_save):
            server = event.wait(seconds)
        return self._restart(server, "inside a Save")

    def after_commit(self, servers: Collection[int], seconds: float, *, nth: int = 1, later: float = 0.0) -> bool:
        """Crash a leader when a majority has saved its entry, or a candidate when a majority has saved its vote.

        The server runs for another `later` seconds, in which its peers hear nothing from it. So it may still apply the
        entry, and tell clients and other groups.
        """
        event = _Event(nth)
        has_saved: set[int] = set()  # since the server's last reply
        confirmations: dict[int, set[int]] = defaultdict(set)  # by receiver

        def on_reply(reply: Message) -> None:
            if reply.sender in has_saved and reply.receiver in servers:
                has_saved.discard(reply.sender)
                peers = self._place_of(reply.receiver)[0].n - 1
                confirmed = confirmations[reply.receiver]
                if reply.sender in confirmed:  # this reply is about the next entry
                    confirmed.clear()
                confirmed.add(reply.sender)
                if len(confirmed) == (peers + 1) // 2 and event.count(reply.receiver):
                    event.wake_waiter()

        with self._watching_saves(servers, lambda server, growth: has_saved.add(server)):
            return self._crash_at_reply(event, on_reply, seconds, later, "after a majority has answered it")

    def after_reply(
        self, senders: Collection[int], receivers: Collection[int], seconds: float, *, nth: int = 1, later: float = 0.0
    ) -> bool:
        """Crash a server `later` seconds after a reply to one of the receivers. Its peers hear nothing in between."""
        event = _Event(nth)

        def on_reply(reply: Message) -> None:
            if reply.sender in senders and reply.receiver in receivers and event.count(reply.sender):
                event.wake_waiter()

        return self._crash_at_reply(event, on_reply, seconds, later, "after its reply")

    def _crash_at_reply(
        self, event: _Event, on_reply: Callable[[Message], None], seconds: float, later: float, moment: str
    ) -> bool:
        def may_pass(message: Message) -> bool:
            if message.is_reply:
                on_reply(message)
                return True
            is_from_victim = message.sender == event.server
            return not (is_from_victim and message.receiver in self._place_of(message.sender)[0].numbers)

        with self._delays.filtering(may_pass):
            server = event.wait(seconds)
            if server is not None:
                self._cluster.sleep(HANDLING_TIME + later)
            return self._restart(server, moment)

    @contextlib.contextmanager
    def _watching_saves(self, servers: Collection[int], on_save: Callable[[int, int], None]) -> Iterator[None]:
        """Call `on_save` in each Save that changes something, with the server and the state's growth in bytes."""
        with contextlib.ExitStack() as undo:
            for server in servers:
                group, i = self._place_of(server)
                if group._instances[i]:
                    self._watch_saves_of(server, on_save, undo)
            yield

    def _watch_saves_of(self, server: int, on_save: Callable[[int, int], None], undo: contextlib.ExitStack) -> None:
        group, i = self._place_of(server)
        persister = group._saved[i]
        assert persister is not None
        observer = persister._observer
        saved = persister.ReadRaftState(), persister.ReadSnapshot()

        def observe(state: bytes, snapshot: bytes) -> None:
            nonlocal saved
            if observer:
                observer(state, snapshot)
            before, saved = saved, (state, snapshot)
            if saved != before:
                on_save(server, len(state) - len(before[0]))

        persister._observer = observe
        undo.callback(setattr, persister, "_observer", observer)

    def _restart(self, server: int | None, moment: str) -> bool:
        if server is not None:
            self._cluster._note(f"server {server} crashes {moment}")
            group, i = self._place_of(server)
            group.start1(i)
            group.connect(i)
        self._cluster.check()
        return server is not None

    def _place_of(self, server: int) -> tuple[Group, int]:
        group = next(group for group in self._cluster._groups if server in group.numbers)
        return group, group.numbers.index(server)
