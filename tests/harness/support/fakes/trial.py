"""A trial without servers, whose events a test chooses. Tests of the rules, columns and pictures read its journal."""

import itertools
from collections.abc import Iterable
from typing import Any

import labgob
from labrpc import Loss, Request
from labwatch import Journal
from raft.api import ApplyMsg


class FakeTrial:
    """Reports events to a real journal. All servers have been started, and each event takes `step` seconds."""

    def __init__(self, servers: int = 3, step: float = 0.01, limit: int | None = None) -> None:
        self.servers = servers
        self.step = step
        self.now = 0.0  # add to it to let time pass
        self.calls = itertools.count(1)
        self.incarnations = dict.fromkeys(range(servers), 0)
        self.journal = Journal(self._tick, limit)
        self.journal.began_trial(servers)
        self.journal.added_group(range(servers), "group 0")
        for server in range(servers):
            self.start(server)

    def _tick(self) -> float:
        self.now += self.step
        return self.now

    @property
    def last_event(self) -> int:
        """The number of the last event."""
        return self.journal.events[-1].number

    # --- servers ---

    def start(self, server: int) -> None:
        self.incarnations[server] += 1
        peers = next(group for group in self.journal.groups if server in group)
        ends = [f"{server}.{self.incarnations[server]} to {to}" for to in peers]
        self.journal.started(server, self.incarnations[server], ends)

    def add_group(self, servers: int) -> None:
        numbers = range(self.servers, self.servers + servers)
        self.servers += servers
        self.incarnations |= dict.fromkeys(numbers, 0)
        self.journal.added_group(numbers, f"group {len(self.journal.groups)}")
        for server in numbers:
            self.start(server)

    def connect_ends(self, sender: int, receivers: Iterable[int]) -> None:
        """Let a client, which has a negative number, or a server call servers that are not its peers."""
        incarnation = self.incarnations.setdefault(sender, 1)
        for to in receivers:
            self.journal.made_end(f"{sender}.{incarnation} to {to}", sender, incarnation, to)

    def crash(self, server: int) -> None:
        self.journal.crashed(server)

    def restart(self, server: int) -> None:
        self.crash(server)
        self.start(server)

    def save(self, server: int) -> None:
        """Save a state that differs from all earlier ones."""
        self.journal.saved(server, self.incarnations[server], b"%d" % next(self.calls), b"")

    def state(self, server: int, term: int, leads: bool) -> None:
        """Call GetState, which gives this answer."""
        self.journal.asked(server, self.incarnations[server])
        self.journal.said(server, self.incarnations[server], (term, leads))

    def offer(self, server: int, command: Any, index: int, term: int) -> None:
        """Call Start, which accepts the command."""
        self.journal.took(server, self.incarnations[server], command, (index, term, True))

    def apply(self, server: int, index: int, command: Any) -> None:
        message = ApplyMsg(CommandValid=True, Command=command, CommandIndex=index)
        self.journal.applied(server, self.incarnations[server], message)

    # --- messages ---

    def send(self, server: int, to: int, args: Any, reply: type, method: str = "", incarnation: int = 0) -> Request:
        """Begin a Call. By default, the newest instance sends, and the class of `args` names the method."""
        end = f"{server}.{incarnation or self.incarnations[server]} to {to}"
        method = method or type(args).__name__.removesuffix("Args")
        full_name = method if "." in method else f"Raft.{method}"
        request = Request(end, full_name, type(args), labgob.encode(args, by_name=True), reply, next(self.calls))
        self.journal.sent(request)
        return request

    def arrive(self, request: Request) -> None:
        self.journal.reached(request)
        self.journal.began(request)

    def answer(self, request: Request, reply: Any, *, lost: Loss | None = None, takes: float = 0.0) -> None:
        """End a handler. Its reply is delivered or lost after `takes` seconds."""
        self.journal.ended(request, labgob.encode(reply))
        self.journal.replied(request)
        self.now += takes
        if lost:
            self.journal.lost(request, lost)
        else:
            self.journal.delivered(request, labgob.encode(reply))

    def call(
        self,
        server: int,
        to: int,
        args: Any,
        reply: Any,
        *,
        method: str = "",
        saves: bool = True,
        lost: Loss | None = None,
        takes: float = 0.0,
    ) -> None:
        """Make a complete Call. The called server saves its state, unless `saves` is false."""
        request = self.send(server, to, args, type(reply), method)
        if lost not in (None, "reply dropped"):
            self.journal.lost(request, lost)
            return
        self.arrive(request)
        if saves:
            self.save(to)
        self.answer(request, reply, lost=lost, takes=takes)
