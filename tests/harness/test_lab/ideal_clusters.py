"""Stand-ins for each lab's Config, which answer at once and as correct servers would. They check nothing."""

import contextlib
import functools
import random
from collections import defaultdict
from types import SimpleNamespace

from labrpc.harness import LabFailure
from shardctrler.api import Config
from shardctrler.common import JoinArgs, LeaveArgs, MoveArgs
from shardctrler.server import changed


class Cluster:
    def __init__(self, run, n):
        self.run, self.n = run, n
        self.rng = random.Random(1)
        self.now = 0

    def fail(self, message, *facts, kind=""):
        raise LabFailure(message)

    reject = fail

    def sleep(self, seconds):
        self.now += seconds

    def seconds(self):
        return self.now

    def LogSize(self):
        return 0

    SnapshotSize = bytesTotal = saved_bytes = LogSize


class Rafts(Cluster):
    def __init__(self, run, n):
        super().__init__(run, n)
        self.log, self.leader = [], 0
        self.rafts, self.connected = [None] * n, [False] * n
        for i in range(n):
            self.start1(i)
            self.connect(i)

    def start1(self, i):
        self.rafts[i] = self.run.watch(SimpleNamespace(Start=functools.partial(self._start, i)), f"server {i}")

    def crash1(self, i):
        self.rafts[i] = None
        self.disconnect(i)

    def connect(self, i):
        self.connected[i] = True

    def disconnect(self, i):
        self.connected[i] = False

    def raft(self, i):
        return self.rafts[i]

    def sleep(self, seconds):
        self.checkOneLeader()

    def checkOneLeader(self):
        if self._has_majority() and not self.connected[self.leader]:
            self.leader = self.connected.index(True)
        return self.leader

    def checkTerms(self):
        return 1

    def GetState(self, i):
        return 1, i == self.leader

    def one(self, cmd, expectedServers, retry):
        self.log.append(cmd)
        return len(self.log)

    def nCommitted(self, index):
        return (self.n, self.log[index - 1]) if index <= len(self.log) else (0, None)

    def wait(self, index, n, startTerm):
        return self.log[index - 1]

    def rpcCount(self, i):
        return 1

    def _start(self, i, command):
        if i != self.leader:
            return -1, 1, False
        index = len(self.log) + 1
        if self.connected[i] and self._has_majority():
            self.log.append(command)
        return index, 1, True

    def _has_majority(self):
        return sum(self.connected) > self.n // 2


class Service(Cluster):
    def __init__(self, run, n):
        super().__init__(run, n)
        self.values, self.configs = defaultdict(str), [Config()]

    def All(self):
        return range(self.n)

    def Leader(self):
        return 0

    def make_partition(self):
        return [1, 2, 3], [4, 0]

    def makeClient(self, to=(), number=0):
        return self.run.watch(Client(self, number), f"client {self.run.counts['makeClient']}")

    def spawn(self, name, function, *args):
        """The two operations of TestOnePartition3A in the minority have not returned when the test first asks."""
        function(*args)
        return self.run.watch(SimpleNamespace(is_alive=lambda: self.run.counts["is_alive"] <= 2), name)


class ShardedService(Service):
    _checks = SimpleNamespace(step=contextlib.nullcontext)

    def __init__(self, run, n):
        super().__init__(run, n)
        self.groups = [SimpleNamespace(gid=gid, names=[str(gid)]) for gid in (100, 101, 102)]
        self.mck = Client(self, 0)

    def make_controller_client(self, controller):
        return self.makeClient()

    def randstring(self, n):
        return "x" * n

    def join(self, g):
        self.joinm([g])

    def joinm(self, groups):
        self.mck.Join({self.groups[g].gid: self.groups[g].names for g in groups})


class Client:
    """A client of a key/value service, or of a controller."""

    def __init__(self, service, number):
        self.values, self.configs, self.number = service.values, service.configs, number

    def Get(self, key):
        return self.values[key]

    def Put(self, key, value):
        self.values[key] = value

    def Append(self, key, value):
        self.values[key] += value

    def Query(self, num):
        return self.configs[num]

    def Join(self, servers):
        self.configs.append(changed(self.configs[-1], JoinArgs(servers)))

    def Leave(self, gids):
        self.configs.append(changed(self.configs[-1], LeaveArgs(gids)))

    def Move(self, shard, gid):
        self.configs.append(changed(self.configs[-1], MoveArgs(shard, gid)))


BY_PACKAGE = {"raft": Rafts, "kvraft": Service, "shardctrler": Service, "shardkv": ShardedService}
