"""Servers of any protocol on a simulated network, and the methods with which a test controls them.

    with make_config(3) as cfg:                  # starts and connects three servers
        cfg.begin("Test: a backup takes over")
        client = cfg.make_client()
        client.Put("a", "1")
        cfg.crash1(0)
        ...
        cfg.end()                                # prints the lab's result line
                                                 # leaving the block cleans up, also after a failure

`make_config` is a method of Trial, which knows the solution, the seed and where output goes. After the test,
`Trial.figures` has the numbers of the result line, and `Trial.events` is a log of the methods that the test called.

A test fails in these ways:

- A check that does not hold raises LabFailure. Its message has the lab's own words, then the facts and the time.
- An exception in a thread of the solution, which would end a Go test, is stored. The next method of Config raises it,
  and a method that is waiting stops waiting.
- `end` and clean-up fail a test that has taken more than 120 s.
- Clean-up fails the test if a Kill has not returned after 10 s, and names the line where it hangs.

Other calls into the solution that never return are noticed by the code that runs the trial
(labrun.watchers.hang_watchdog, labsim).

All random choices of the harness come from `random.Random(f"{seed}:network")` and `random.Random(f"{seed}:config")`.
Tests use the second one, as `cfg.rng`. Times are in seconds, unless a name contains ms.
"""

from __future__ import annotations

import contextlib
import time
import types
from collections.abc import Callable, Iterator
from typing import Any, Self, TypeVar

from labrpc.harness.cluster import Cluster
from labrpc.harness.group import Group
from labrpc.harness.observer import Observer
from labrpc.harness.trial import BaseTrial, Figures, Host, Makers

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here

TIME_LIMIT = 120.0  # s for one test

GroupType = TypeVar("GroupType", bound=Group)


class Trial(BaseTrial):
    """One run of one lab test. Its roles are "server" and, if the solution makes clients, "client"."""

    @classmethod
    def of(
        cls,
        makers: Makers,
        seed: str,
        out: Callable[[str], None],
        observer: Observer | None = None,
        *,
        virtual: bool = False,
        host: Host | None = None,
    ) -> Self:
        """Return a trial. The Trial of each lab has this method, although their constructors differ.

        `virtual` says whether the trial runs in virtual time. BaseTrial describes the other arguments.
        """
        return cls(makers, seed, out, observer, host)

    def make_config(self, n: int, *, unreliable: bool = False) -> Config:
        """Return a cluster of n connected servers."""
        return Config(self, n, unreliable)


class BaseConfig(Cluster):
    """A test's groups of servers, its beginning and its end. Each method can raise LabFailure.

    `n` is the size of the first group. A subclass adds and starts its groups inside `_starting`.
    """

    _long_delays = False  # whether a Call to an unreachable server can take seconds
    _figures_class = Figures

    def __init__(self, trial: BaseTrial, n: int) -> None:
        trial.host.prepare(n)
        Cluster.__init__(self, trial)
        self._groups: list[Group] = []
        self._passed = False  # whether the test reached `end` in time
        self._at_begin: tuple[float, int, int, int] | None = None  # time, RPCs, bytes and commands at `begin`

    @contextlib.contextmanager
    def _starting(self) -> Iterator[None]:
        """Clean up if the servers cannot be started, because the test's `with` block has not begun yet."""
        self._trial.clean_up = lambda e: self.cleanup()
        try:
            yield
        except BaseException:
            self.cleanup()
            raise

    def _add(self, group: GroupType) -> GroupType:
        """Make a new group known to clean-up and to the observer. Its servers have not been started."""
        group._prepare()
        self._groups.append(group)
        if len(self._groups) == 1:
            self._observer.began_trial(group.n)
        else:
            self._note(f"add {group.name}: servers {list(group.numbers)}")
        self._observer.added_group(group.numbers, group.name)
        return group

    def _where_is(self, server: int | None) -> str:
        group = next((group for group in self._groups if server in group.numbers), None)
        return f"at server {server} of {group.name}, " if group and len(self._groups) > 1 else ""

    def __enter__(self) -> Self:
        self._trial.clean_up = lambda e: self.__exit__(type(e), e, e.__traceback__)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, e: BaseException | None, tb: types.TracebackType | None
    ) -> None:
        if self._is_abandoned():
            return
        if e is not None:
            self._note_end(e)
        self.cleanup()
        if e is None:
            self.check()
            if not self._passed:
                self.checkTimeout()

    # --- beginning and end ---

    def begin(self, description: str) -> None:
        """Print the first line of a test, which ends with three dots, and start its figures."""
        self.print(description if description.endswith("...") else f"{description} ...")
        self._note(f"begin {description}")
        self._at_begin = (time.monotonic(), self.rpcTotal(), self.bytesTotal(), self._count_commands())

    def end(self) -> None:
        """Print the lab's result line, unless a failure in the background or the time limit ends the test here."""
        self.check()
        self.checkTimeout()
        self._passed = True
        figures = self._take_figures()
        self._note(f"end {figures}")
        self.print(self._result_line(figures))

    def _result_line(self, figures: Figures) -> str:
        return f"  ... Passed --  {figures}"

    def checkTimeout(self) -> None:
        """Fail the test if it has taken more than 120 s."""
        if self.seconds() > TIME_LIMIT:
            self.fail("test took longer than 120 seconds", kind="no progress")

    def checkFinished(self) -> bool:
        """Return whether clean-up has begun. Then helper threads of a test should end."""
        return self._finished

    def cleanup(self) -> None:
        """Kill all servers, end the network, and end the test's threads. Failures are kept, not raised."""
        if self._finished or self._is_abandoned():
            return
        self._finished = True
        self._observer.ended_trial()
        self._take_figures()
        self._end_all([kill for group in self._groups for kill in group._start_kills()])

    # --- the network ---

    def setunreliable(self, unrel: bool) -> None:
        """Set whether the network delays and drops messages."""
        self.net.Reliable(not unrel)

    def setlongreordering(self, longrel: bool) -> None:
        """Set whether the network holds back replies, so that others overtake them."""
        self.net.LongReordering(longrel)

    # --- counting ---

    def rpcTotal(self) -> int:
        """Return how many RPCs were sent, including those to unreachable servers."""
        return self.net.GetTotalCount()

    def bytesTotal(self) -> int:
        """Return the total size of all args and delivered replies, in bytes."""
        return self.net.GetTotalBytes()

    def _count_commands(self) -> int:
        """Return the last figure of the result line, counted from the start of the servers."""
        return self._client_operations

    def _take_figures(self) -> Figures:
        t, rpcs, nbytes, commands = self._at_begin or (self._t0, 0, 0, 0)
        figures = self._figures_class(
            seconds=time.monotonic() - t,
            servers=sum(group.n for group in self._groups),
            rpcs=self.rpcTotal() - rpcs,
            bytes=self.bytesTotal() - nbytes,
            commands=self._count_commands() - commands,
        )
        self._trial.figures = self._trial.figures or figures
        return figures


class Config(BaseConfig, Group):
    """The servers and the network of a test. Each method can raise LabFailure, as the module's docstring says.

    A Config is also its own first group, so it has `servers`, `start1`, `crash1`, `connect`, `disconnect`, `partition`
    and `make_client`. It inherits `sleep`, `seconds`, `fail`, `check`, `print`, `rng` and `randstring` as well.
    """

    def __init__(self, trial: BaseTrial, n: int, unreliable: bool) -> None:
        BaseConfig.__init__(self, trial, n)
        Group.__init__(self, self, n)
        self.groups = self._groups
        self._add(self)
        with self._starting():
            self.setunreliable(unreliable)
            self.net.LongDelays(self._long_delays)
            self._start_all()

    def __repr__(self) -> str:
        return f"<Config of {self.n} servers, connected {self.connected}, at {self.seconds():.2f} s>"

    def add_group(self, n: int, *arguments: Any) -> Group:
        """Start and connect n further servers, which are only each other's peers. Make gets the `arguments`, too."""
        group = self._add(Group(self, n, arguments))
        group._start_all()
        return group
