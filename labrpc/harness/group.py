"""A group of servers that are each other's peers: how a test starts, crashes, connects and calls them.

The methods of a group name a server by its index in the group, which is the server's `me`. The log, the observer and
the network use the server's number in the trial. In the first group, both are the same.
"""

import functools
import threading
from collections.abc import Collection
from typing import Any

import labrpc
from labrpc.harness.cluster import Cluster
from labrpc.harness.failures import LabFailure
from labrpc.harness.instance import Instance, Proxy, instance_of
from labrpc.harness.persister import Persister
from labrpc.harness.without_kill import Crasher, has_kill
from labrpc.harness.wording import short_repr

__tracebackhide__ = True  # a failure points at the line of the lab test, not in here


class Group:
    """n servers, which the solution makes with `Make(peers, me, persister, *arguments)`.

    n          the number of servers
    connected  whether each server is connected
    """

    def __init__(self, cluster: Cluster, n: int, arguments: tuple[Any, ...] = (), name: str = "") -> None:
        self._name = name or f"group {len(cluster._numbers_of_groups)}"
        self.n = n
        self._numbers = cluster._number_group(n)
        self.connected = [False] * n
        self._cluster = cluster
        self._trial, self._observer = cluster._trial, cluster._observer
        self._links, self._routes = cluster._links, cluster._routes
        self._arguments = arguments
        self._mu = threading.Lock()  # guards the next four lists
        self._instances: list[Instance | None] = [None] * n  # None while a server is down
        self._proxies: list[Any] = [None] * n  # in the same way
        self._saved: list[Persister | None] = [None] * n
        self._endnames: list[list[str]] = [[] for _ in range(n)]  # new at each start, so old instances cannot send
        self._servers: list[Any] = self._proxies
        self._incarnations = [0] * n  # how often each server was started
        self._crashers: dict[Instance, Crasher] = {}  # of the instances that have no Kill

    # A Config is a group, and a course's subclass may use these names for itself. So the harness does not read them.

    @functools.cached_property
    def name(self) -> str:
        """The name for messages, such as "group 1"."""
        return self._name

    @functools.cached_property
    def servers(self) -> list[Any]:
        """The objects that the solution has made, whose methods the test calls. None while a server is down."""
        return self._servers

    @functools.cached_property
    def numbers(self) -> range:
        """The servers' numbers in the trial."""
        return self._numbers

    def _prepare(self) -> None:
        """Create the parts that a lab's subclass needs before its servers start."""

    def __repr__(self) -> str:
        return f"<Group of the servers {list(self._numbers)}, connected {self.connected}>"

    # --- starting and crashing ---

    def start1(self, i: int) -> None:
        """Start server i with its saved state, without connecting it. If it runs, crash it first."""
        self.crash1(i)
        number = self._numbers[i]
        ends = self._new_ends(i)
        self._incarnations[i] += 1
        instance = Instance(number, self._incarnations[i])
        self._observer.started(number, instance.incarnation, self._endnames[i])
        persister = self._new_persister(i, instance)

        # For a Raft, this is Config._make_server in raft/config.py, which calls Make and starts the applier.
        services = self._make_server(i, instance, ends, persister)

        server = labrpc.MakeServer()
        for service in services:
            server.AddService(service)
        self._cluster.net.AddServer(number, server)
        self._cluster._note(f"start {number}", "start", number)

    def crash1(self, i: int) -> None:
        """Crash server i. Its saved state survives."""
        cluster, number = self._cluster, self._numbers[i]
        if self._instances[i]:
            self._observer.crashed(number)
        self._cut(i)
        # Remove the server before its state is copied. Otherwise a handler could save something afterwards, and reply.
        cluster.net.DeleteServer(number)
        with self._mu:
            saved = self._saved[i]
            if saved:
                self._saved[i] = saved.Copy()  # the old instance keeps the old persister, which is not read again
            instance = self._instances[i]
        if instance:
            cluster._note(f"crash {number}", "crash", number)
            instance.is_killed = True
            # Without self._mu: Kill may wait for a thread of the solution that waits for the harness.
            if not self._trial.host.crash(instance.made):
                cluster._await_kills([cluster._start_kill(instance, self._kill)])
            cluster.check()
        with self._mu:
            self._instances[i] = self._proxies[i] = None

    def _start_all(self) -> None:
        for i in range(self.n):
            self.start1(i)
        for i in range(self.n):
            self.connect(i)

    def _new_ends(self, i: int) -> list[labrpc.ClientEnd]:
        """Make an end from server i to each server. The names are new, so an old instance can never send again."""
        cluster = self._cluster
        for endname in self._endnames[i]:
            del self._routes[endname]
        self._endnames[i] = [cluster.randstring(20) for _ in range(self.n)]
        ends = []
        for receiver, endname in zip(self._numbers, self._endnames[i], strict=True):
            end = cluster.net.MakeEnd(endname)
            end._server_number = self._numbers[i]
            cluster.net.Connect(endname, receiver)
            self._routes[endname] = self._numbers[i], receiver
            ends.append(end)
        return ends

    def _new_persister(self, i: int, instance: Instance) -> Persister:
        """Copy the saved state of server i, so that an old instance cannot overwrite it."""
        saves = functools.partial(self._observer.saved, instance.number, instance.incarnation)
        with self._mu:
            saved = self._saved[i]
            persister = self._saved[i] = saved.Copy(saves) if saved else Persister(saves)
        persister._server_number = instance.number
        return persister

    def _make_server(
        self, i: int, instance: Instance, ends: list[labrpc.ClientEnd], persister: Persister
    ) -> list[labrpc.Service]:
        """Let the solution make server i, and `_keep` it. Return its RPC handlers. Each lab overrides this."""
        instance.made = self._make("server", instance, ends, i, persister, *self._arguments)
        service = self._trial.host.service(instance.made)
        if not has_kill(instance.made) and isinstance(service, labrpc.Service):  # and not a proxy for another process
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

    def _keep(self, i: int, instance: Instance, proxy: object) -> None:
        """Let the test use a new instance of server i."""
        with self._mu:
            self._instances[i], self._proxies[i] = instance, proxy

    def _start_kills(self) -> list[threading.Thread]:
        return [self._cluster._start_kill(instance, self._kill) for instance in self._instances if instance]

    def _kill(self, instance: Instance) -> None:
        if instance in self._crashers:
            self._crashers[instance].crash()
        elif has_kill(instance.made):  # otherwise it has a process of its own, which the trial ends
            instance.made.Kill()

    # --- calling ---

    def _call(self, instance: Instance, name: str, method: functools.partial[Any]) -> Any:
        """Call a method for the test. A call in the test's own thread is shown to the observer, and must return soon.

        The test's other threads may wait for as long as the test lasts, for instance for the end of a partition.
        """
        cluster = self._cluster
        if threading.get_ident() == cluster._test_thread:
            cluster.check()
            arguments = [*map(short_repr, method.args), *(f"{k}={short_repr(v)}" for k, v in method.keywords.items())]
            with cluster._checks.step(f"{instance}: {name}({', '.join(arguments)})") as step:
                result = self._trial.open_calls.run(name, method)
                step.result = short_repr(result)
            cluster.check()  # the call may have returned only because a handler has died
        else:
            result = method()
        if instance.number < 0:
            cluster._client_operations += 1
        return result

    # --- the network ---

    def connect(self, i: int) -> None:
        """Connect server i with all connected servers, with itself, and with clients."""
        self._cluster._note(f"connect {self._numbers[i]}", "connect", self._numbers[i])
        self._connect(i)

    def _connect(self, i: int) -> None:
        """Connect server i, without a line in the log."""
        self._observer.connected(self._numbers[i], True)
        self._set_connected(i, True)
        for j in range(self.n):
            if self.connected[j]:
                self._enable(i, j, True)
                self._enable(j, i, True)

    def disconnect(self, i: int) -> None:
        """Disconnect server i from all servers, and from the clients of `make_client`."""
        self._cluster._note(f"disconnect {self._numbers[i]}", "disconnect", self._numbers[i])
        self._observer.connected(self._numbers[i], False)
        self._cut(i)

    def partition(self, one: Collection[int], other: Collection[int]) -> None:
        """Connect the servers within each of two sides, but not across them. `connect` removes the partition.

        Clients and other groups reach both sides.
        """
        sides = self._numbers_of(one), self._numbers_of(other)
        self._cluster._note(f"partition {sides[0]} from {sides[1]}")
        self._observer.partitioned(*sides)
        for i in (*one, *other):
            self._observer.connected(self._numbers[i], True)
            self._set_connected(i, True)
        for i in {*one, *other}:
            for j in {*one, *other}:
                self._enable(i, j, (i in one) == (j in one))

    def rpcCount(self, server: int) -> int:
        """Return how many requests have reached the server since its last start."""
        return self._cluster.net.GetCount(self._numbers[server])

    def _numbers_of(self, servers: Collection[int]) -> list[int]:
        return sorted(self._numbers[i] for i in servers)

    def _cut(self, i: int) -> None:
        """Disconnect server i, without a line in the log."""
        self._set_connected(i, False)
        for j in range(self.n):
            self._enable(i, j, False)
            self._enable(j, i, False)

    def _set_connected(self, i: int, yes: bool) -> None:
        self.connected[i] = yes
        self._links.set_connected(self._numbers[i], yes)

    def _enable(self, i: int, j: int, enabled: bool) -> None:
        """Set whether server i can send requests to server j."""
        if self._endnames[i]:  # server i has been started
            self._cluster.net.Enable(self._endnames[i][j], enabled)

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
        if isinstance(self._trial.host.service(instance.made), labrpc.Service):  # not a proxy for another process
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
        allowed = list(self._numbers) if to is None else self._numbers_of(to)
        self._cluster._note(f"{instance} reaches {allowed} of {list(self._numbers)}")
        self._links.allow(instance, self._numbers, allowed)

    def disconnect_client(self, client: Any) -> None:
        """Cut a client off from all servers of this group."""
        self.connect_client(client, ())

    def _ends_from(self, sender: Instance) -> list[labrpc.ClientEnd]:
        return [self._links.add(self._cluster.randstring(20), sender, receiver) for receiver in self._numbers]
