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
- `end`, each wait and clean-up fail a test that has taken more than 120 s.
- Clean-up fails the test if a Kill has not returned after 10 s, and names the line where it hangs.

Other calls into the solution that never return are noticed by the code that runs the trial
(labrun.run.watchers.hang_watchdog, labsim).

All random choices of the harness come from `random.Random(f"{seed}:network")` and `random.Random(f"{seed}:config")`.
Tests use the second one, as `cfg.rng`. Times are in seconds, unless a name contains ms.
"""

import functools
from collections.abc import Callable
from typing import Any, Self, cast

from labrpc.harness.cluster import Cluster
from labrpc.harness.group import Group
from labrpc.harness.observer import TrialObserver
from labrpc.harness.trial import BaseTrial, Host, Makers

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Trial(BaseTrial):
    """One run of one lab test. Its roles are "server" and, if the solution makes clients, "client"."""

    @classmethod
    def of(
        cls,
        makers: Makers,
        seed: str,
        out: Callable[[str], None],
        observer: TrialObserver | None = None,
        *,
        virtual: bool = False,
        host: Host | None = None,
    ) -> Self:
        """Return a trial. The Trial of each lab has this method, although their constructors differ.

        `virtual` says whether the trial runs in virtual time. BaseTrial describes the other arguments.
        """
        trial = cls(makers, seed, out, observer, host)
        trial._in_virtual_time = virtual
        return trial

    def make_config(self, n: int, *, unreliable: bool = False) -> Config:
        """Return a cluster of n connected servers."""
        return Config(self, n, unreliable)


class Config(Cluster, Group):
    """The servers and the network of a test. Each method can raise LabFailure, as the module's docstring says.

    A Config is also its own first group, so it has `servers`, `start1`, `crash1`, `connect`, `disconnect`, `partition`
    and `make_client`. It inherits `sleep`, `seconds`, `fail`, `check`, `print`, `rng` and `randstring` as well.
    """

    _long_delays = False  # whether a Call to an unreachable server can take seconds

    def __init__(self, trial: BaseTrial, n: int, unreliable: bool) -> None:
        Cluster.__init__(self, trial, n)
        Group.__init__(self, self, n)
        self._add(self)
        with self._starting():
            self.setunreliable(unreliable)
            self.net.LongDelays(self._long_delays)
            self._start_all()

    @functools.cached_property
    def groups(self) -> list[Group]:
        """This Config, and the results of `add_group`."""
        return cast("list[Group]", self._groups)

    def __repr__(self) -> str:
        return f"<Config of {self.n} servers, connected {self.connected}, at {self.seconds():.2f} s>"

    def add_group(self, n: int, *arguments: Any) -> Group:
        """Start and connect n further servers, which are only each other's peers. Make gets the `arguments`, too."""
        group = self._add(Group(self, n, arguments))
        group._start_all()
        return group
