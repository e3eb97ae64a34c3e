"""A clerk with a thread that makes all its calls, and a server whose Kill waits for its applier.

The clerk's thread waits for work as long as the process lives. The class of the servers has the same name as that of
the reference Raft. A clerk gets its number from the log, with its first operation.
"""

import itertools
import queue
import threading
import time
import uuid
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make


@dataclass
class Command:
    kind: str = ""
    key: str = ""
    value: str = ""
    clerk: int = 0
    number: int = 0


@dataclass
class Result:
    ok: bool = False
    value: str = ""
    clerk: int = 0


labgob.Register(Command)


class Raft:
    def __init__(self, servers, me, persister, maxraftstate):
        self.persister, self.maxraftstate = persister, maxraftstate
        self.executed = threading.Condition()
        self.store, self.sessions = {}, {}
        self.results = {}  # by index: the command and its result
        self.load(persister.ReadSnapshot())
        self.channel = ApplyCh()
        self.rf = Make(servers, me, persister, self.channel)
        self.applier = threading.Thread(target=self.apply)
        self.applier.start()

    def Execute(self, command: Command, reply: Result):
        index, _, leads = self.rf.Start(command)
        if not leads:
            return
        with self.executed:
            if self.executed.wait_for(lambda: index in self.results, 0.5) and self.results[index][0] == command:
                reply.ok = True
                reply.value, reply.clerk = self.results[index][1]

    def apply(self):
        while message := self.channel.get():
            with self.executed:
                if message.SnapshotValid:
                    self.load(message.Snapshot)
                    continue
                index = message.CommandIndex
                self.results[index] = message.Command, self.execute(message.Command)
                self.results.pop(index - 100, None)
                self.executed.notify_all()
                full = 0 < self.maxraftstate <= self.persister.RaftStateSize()
                snapshot = labgob.encode((self.store, self.sessions)) if full else None
            if snapshot:
                self.rf.Snapshot(index, snapshot)

    def execute(self, command):
        clerk = command.clerk or len(self.sessions) + 1
        number, value = self.sessions.get(clerk, (0, ""))
        if command.number > number:
            old = self.store.get(command.key, "")
            value = old if command.kind == "get" else ""
            if command.kind != "get":
                self.store[command.key] = (old if command.kind == "append" else "") + command.value
        self.sessions[clerk] = max(command.number, number), value
        return value, clerk

    def load(self, snapshot):
        if snapshot:
            self.store, self.sessions = labgob.decode(snapshot, tuple[dict[str, str], dict[int, tuple[int, str]]])

    def Kill(self):
        self.rf.Kill()
        self.applier.join()


class Clerk:
    def __init__(self, servers):
        self.servers = itertools.cycle(servers)
        self.server = next(self.servers)
        self.commands, self.values = queue.Queue(), queue.Queue()
        threading.Thread(target=self.work, daemon=True).start()

    def work(self):
        clerk = self.call(Command(value=str(uuid.uuid4()))).clerk
        for number in itertools.count(1):
            command = self.commands.get()
            command.clerk, command.number = clerk, number
            self.values.put(self.call(command).value)

    def call(self, command):
        while True:
            result = Result()
            if self.server.Call("Raft.Execute", command, result) and result.ok:
                return result
            self.server = next(self.servers)
            time.sleep(0.01)

    def Get(self, key):
        self.commands.put(Command("get", key))
        return self.values.get()

    def Put(self, key, value):
        self.commands.put(Command("put", key, value))
        self.values.get()

    def Append(self, key, value):
        self.commands.put(Command("append", key, value))
        self.values.get()


StartKVServer, MakeClerk = Raft, Clerk
