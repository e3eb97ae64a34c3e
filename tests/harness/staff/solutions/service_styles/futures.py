"""A future for each index of the log, and the answers of all clients in a table.

The applier hands each operation with its answer to the handler that waits at its index. If the server loses its role,
it cancels all futures. Put and Append are handlers of their own, as in the lab's skeleton of 2024.
"""

import random
import threading
from concurrent.futures import CancelledError, Future
from dataclasses import dataclass, field

import labgob
from kvraft.api import ApplyCh, Make


@dataclass
class Request:
    Id: tuple[int, int] = (0, 0)  # the clerk, and the number of its operation
    Method: str = ""
    Key: str = ""
    Value: str = ""


@dataclass
class Reply:
    Done: bool = False
    Value: str = ""


@dataclass
class State:
    Data: dict[str, str] = field(default_factory=dict)
    Answers: dict[int, tuple[int, str]] = field(default_factory=dict)  # by clerk: its last operation, and the answer


labgob.Register(Request)


class KVServer:
    def __init__(self, servers, me, persister, maxraftstate):
        self.persister, self.limit = persister, maxraftstate
        self.mu = threading.Lock()
        self.futures = {}  # by index
        self.state = State()
        self.restore(persister.ReadSnapshot())
        self.dead = threading.Event()
        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        for loop in self.apply, self.watch_role:
            threading.Thread(target=loop, daemon=True).start()

    def Get(self, args: Request, reply: Reply):
        self.agree(args, reply)

    def Put(self, args: Request, reply: Reply):
        self.agree(args, reply)

    def Append(self, args: Request, reply: Reply):
        self.agree(args, reply)

    def agree(self, request, reply):
        with self.mu:  # so that the applier finds the future
            index, _, leads = self.rf.Start(request)
            if not leads:
                return
            if index in self.futures:
                self.futures[index].cancel()
            future = self.futures[index] = Future()
        try:
            executed, reply.Value = future.result(1)
            reply.Done = executed == request.Id
        except TimeoutError, CancelledError:
            pass

    def apply(self):
        while message := self.applyCh.get():
            with self.mu:
                if message.SnapshotValid:
                    self.restore(message.Snapshot)
                    continue
                request = message.Command
                answer = self.execute(request)
                future = self.futures.pop(message.CommandIndex, None)
                if future and future.set_running_or_notify_cancel():
                    future.set_result((request.Id, answer))
                snapshot = labgob.encode(self.state) if 0 < self.limit < 1.2 * self.persister.RaftStateSize() else None
            if snapshot:
                self.rf.Snapshot(message.CommandIndex, snapshot)

    def execute(self, request):
        clerk, number = request.Id
        last, answer = self.state.Answers.get(clerk, (0, ""))
        if number > last:
            answer = self.state.Data.get(request.Key, "")
            if request.Method != "Get":
                self.state.Data[request.Key] = (answer if request.Method == "Append" else "") + request.Value
                answer = ""
            self.state.Answers[clerk] = number, answer
        return answer

    def restore(self, snapshot):
        if snapshot:
            self.state = labgob.decode(snapshot, State)

    def watch_role(self):
        while not self.dead.wait(0.05):
            if not self.rf.GetState()[1]:
                self.cancel_all()

    def cancel_all(self):
        with self.mu:
            for future in self.futures.values():
                future.cancel()
            self.futures.clear()

    def Kill(self):
        self.dead.set()
        self.rf.Kill()
        self.cancel_all()


class Clerk:
    def __init__(self, servers):
        self.servers = list(servers)
        self.id, self.number = random.getrandbits(62), 0

    def do(self, method, key, value=""):
        self.number += 1
        request = Request((self.id, self.number), method, key, value)
        while True:
            reply = Reply()
            if self.servers[0].Call(f"KVServer.{method}", request, reply) and reply.Done:
                return reply.Value
            self.servers.append(self.servers.pop(0))

    def Get(self, key):
        return self.do("Get", key)

    def Put(self, key, value):
        self.do("Put", key, value)

    def Append(self, key, value):
        self.do("Append", key, value)


MakeClerk = Clerk
StartKVServer = KVServer
