"""The harness of an instructor's own lab (docs/own-lab.md): servers and clients of any protocol.

    with make_config(3) as cfg:                  # starts and connects three servers
        cfg.begin("Test: a backup takes over")
        client = cfg.make_client()
        client.Put("a", "1")
        cfg.crash1(0)
        ...
        cfg.end()                                # prints the lab's result line

labrpc/harness/config.py has the methods that all labs share, and says how a test fails.
"""

import functools
import threading
from collections.abc import Collection
from typing import Any, cast

import labrpc
from labrpc.harness import config as shared
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance, has_kill
from labrpc.harness.persister import Persister
from labrpc.harness.wording import short_repr
from labrun.harness.cluster import SupervisedCluster
from labrun.harness.proxy import Proxy, instance_of
from labrun.harness.trial import SupervisedTrial
from labrun.harness.without_kill import Crasher, threads_of

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Trial(SupervisedTrial):
    """One run of one test. Its roles are "server" and, if the solution makes clients, "client"."""

    def make_config(self, n: int, *, unreliable: bool = False) -> Config:
        """Return a cluster of n connected servers."""
        return Config(self, n, unreliable)


class OwnGroup(shared.Group):
    """Servers that the solution makes with `Make(peers, me, persister, *arguments)`, and their clients.

    `servers` has the objects whose methods the test calls, or None while a server is down.
    """

    _arguments: tuple[Any, ...] = ()
    _cluster: Config

    def _prepare(self) -> None:
        self.servers = self._proxies
        self._crashers: dict[Instance, Crasher] = {}  # of the instances that have no Kill

    # --- servers ---

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        instance.made = self._make("server", instance, ends, i, persister, *self._arguments)
        service = self._trial.host.service(instance.made)
        if not has_kill(instance.made) and not self._cluster._trial.is_isolated:
            self._crashers[instance] = Crasher(instance.made, ends, persister)
            self._cluster._without_kill.append(self._crashers[instance])
        self._keep(i, instance, Proxy(instance, self._call))
        return [service]

    def _make(self, role: str, instance: Instance, *args: Any) -> Any:
        """Call the solution's function for a role, and return the object that it has made."""
        trial = self._trial
        if role not in trial.makers:
            raise LookupError(f"the lab names no function of the solution that makes a {role}")
        name = getattr(trial.makers[role], "__name__", role)
        made = trial.make_instance(name, role, instance, *args)
        if made is None:
            raise LabFailure(f"the solution's function must return the {role} that it makes", "it returned None")
        return made

    def _kill(self, instance: Instance) -> None:
        if instance in self._crashers:
            self._crashers[instance].crash()
        else:
            super()._kill(instance)

    def _call(self, instance: Instance, name: str, method: functools.partial[Any]) -> Any:
        """Call a method for the test. A call in the test's own thread is shown to the observer, and must return soon.

        The test's other threads may wait for as long as the test lasts, for instance for the end of a partition.
        """
        cluster = self._cluster
        if threading.get_ident() == cluster._test_thread:
            cluster.check()
            arguments = [*map(short_repr, method.args), *(f"{k}={short_repr(v)}" for k, v in method.keywords.items())]
            with cluster._checks.step(f"{instance}: {name}({', '.join(arguments)})") as step:
                result = self._trial.call_solution(name, method)
                step.result = short_repr(result)
            cluster.check()  # the call may have returned only because a handler has died
        else:
            result = method()
        if instance.number < 0:
            cluster._client_operations += 1
        return result

    # --- clients, and servers of other groups ---

    def make_client(self, *arguments: Any) -> Any:
        """Let the solution make a client, given an end to each server of this group and the `arguments`.

        The test calls the methods of the result. A client needs no Kill: clean-up ends its threads.
        """
        cluster = self._cluster
        instance = Instance(next(cluster._client_numbers), 1)
        self._links.set_connected(instance.number, True)
        ends = self._ends_from(instance)
        instance.made = self._make("client", instance, ends, *arguments)
        if not cluster._trial.is_isolated:
            cluster._client_crashers.append(Crasher(instance.made, ends))
        return Proxy(instance, self._call)

    def ends_for(self, sender: Any) -> list[labrpc.ClientEnd]:
        """Return new ends from a client, or a running server of any group, to each server of this group.

        The test passes them to one of the sender's methods. They work across restarts of this group's servers, and
        until the sender crashes.
        """
        return self._ends_from(instance_of(sender))

    def connect_client(self, client: Any, to: Collection[int] | None = None) -> None:
        """Let a client reach exactly the servers `to` of this group, by default all of them."""
        instance = instance_of(client)
        allowed = list(self.numbers) if to is None else self._numbers_of(to)
        self._cluster._note(f"{instance} reaches {allowed} of {list(self.numbers)}")
        self._links.allow(instance, self.numbers, allowed)

    def disconnect_client(self, client: Any) -> None:
        """Cut a client off from all servers of this group."""
        self.connect_client(client, ())

    def _ends_from(self, sender: Instance) -> list[labrpc.ClientEnd]:
        return [self._links.add(self._cluster.randstring(20), sender, receiver) for receiver in self.numbers]


class Config(shared.Config, SupervisedCluster, OwnGroup):
    """The servers and the network of a test. It is also the test's first group. Each method can raise LabFailure."""

    _callers = (*SupervisedCluster._callers, __name__)
    _trial: SupervisedTrial

    def __init__(self, trial: Trial, n: int, unreliable: bool) -> None:
        self._test_thread = threading.get_ident()
        self._client_crashers: list[Crasher] = []
        self._client_operations = 0  # calls of the test into clients that have returned
        super().__init__(trial, n, unreliable)

    @property
    def groups(self) -> list[OwnGroup]:
        """This Config, and the results of `add_group`."""
        return cast(list[OwnGroup], self._groups)

    def add_group(self, n: int, *arguments: Any) -> OwnGroup:
        """Start and connect n further servers, which are only each other's peers. Make gets the `arguments`, too."""
        group = self._add(OwnGroup(self, n))
        group._arguments = arguments
        group._start_all()
        return group

    def _count_commands(self) -> int:
        return self._client_operations

    def _release_threads(self) -> None:
        for crasher in self._client_crashers:
            crasher.crash()

    def _should_have_ended(self, threads: list[threading.Thread]) -> list[threading.Thread]:
        """Leave out the threads of clients, which have no Kill."""
        of_servers_with_kill = super()._should_have_ended(threads)
        if not (of_servers_with_kill and self._client_crashers):
            return of_servers_with_kill
        of_clients = threads_of(self._client_crashers)
        return [thread for thread in of_servers_with_kill if thread not in of_clients]
