"""One condition variable, and clerks that do not wait for a server.

A handler stays until its operation is executed or the term changes, which may take as long as a partition lasts. So the
clerk calls each server in a thread, and asks the next one if there is no answer for a while. There is one handler
for all operations, which travel as tuples.
"""

import io
import itertools
import queue
import random
import threading
from dataclasses import dataclass

import labgob
from kvraft.api import ApplyCh, Make

PATIENCE = 0.3  # s


@dataclass
class Args:
    Operation: tuple[str, str, str, int, int] = ("", "", "", 0, 0)  # kind, key, value, clerk and number


@dataclass
class Reply:
    Executed: bool = False
    Value: str = ""


class Store:
    def __init__(self, servers, me, persister, maxraftstate):
        self.persister, self.maxraftstate = persister, maxraftstate
        self.killed = False
        self.changed = threading.Condition()
        self.values, self.answers = {}, {}
        self.restore(persister.ReadSnapshot())
        self.channel = ApplyCh()
        self.rf = Make(servers, me, persister, self.channel)
        threading.Thread(target=self.run, daemon=True).start()

    def Do(self, args: Args, reply: Reply):
        *_, clerk, number = args.Operation
        _, term, leads = self.rf.Start(args.Operation)
        while leads and not self.killed:
            with self.changed:
                if self.answers.get(clerk, (0, ""))[0] < number:
                    self.changed.wait(0.1)
                if self.answers.get(clerk, (0, ""))[0] >= number:
                    reply.Executed, reply.Value = True, self.answers[clerk][1]
                    return
            leads = self.rf.GetState() == (term, True)

    def run(self):
        while message := self.channel.get():
            with self.changed:
                if message.SnapshotValid:
                    self.restore(message.Snapshot)
                else:
                    self.execute(*message.Command)
                self.changed.notify_all()
            if message.CommandValid and 0 < 0.8 * self.maxraftstate < self.persister.RaftStateSize():
                buffer = io.BytesIO()
                encoder = labgob.NewEncoder(buffer)
                encoder.Encode(self.values)  # only this thread changes them
                encoder.Encode(self.answers)
                self.rf.Snapshot(message.CommandIndex, buffer.getvalue())

    def execute(self, kind, key, value, clerk, number):
        if self.answers.get(clerk, (0, ""))[0] < number:
            before = self.values.get(key, "")
            self.answers[clerk] = number, before if kind == "Get" else ""
            if kind != "Get":
                self.values[key] = value if kind == "Put" else before + value

    def restore(self, snapshot):
        if snapshot:
            decoder = labgob.NewDecoder(io.BytesIO(snapshot))
            self.values, self.answers = decoder.Decode(dict[str, str]), decoder.Decode(dict[int, tuple[int, str]])

    def Kill(self):
        self.killed = True
        self.rf.Kill()


class Clerk:
    def __init__(self, servers):
        self.servers = itertools.cycle(servers)
        self.server = next(self.servers)
        self.id, self.numbers = random.getrandbits(62), itertools.count(1)

    def do(self, *operation):
        args = Args((*operation, self.id, next(self.numbers)))
        answers = queue.Queue()
        while True:
            threading.Thread(target=self.ask, args=(self.server, args, answers), daemon=True).start()
            try:
                reply = answers.get(timeout=PATIENCE)
            except queue.Empty:
                reply = None
            if reply and reply.Executed:
                return reply.Value
            self.server = next(self.servers)

    def ask(self, server, args, answers):
        reply = Reply()
        server.Call("Store.Do", args, reply)
        answers.put(reply)

    def Get(self, key):
        return self.do("Get", key, "")

    def Put(self, key, value):
        self.do("Put", key, value)

    def Append(self, key, value):
        self.do("Append", key, value)


MakeClerk = Clerk
StartKVServer = Store
