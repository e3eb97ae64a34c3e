"""Functions and their variables instead of objects: the server has only the methods that it needs, and the clerk none.

The arguments of an RPC are a named tuple, and a command in the log is a plain one.
"""

import queue
import threading
import time
import uuid
from dataclasses import dataclass
from types import SimpleNamespace
from typing import NamedTuple

import labgob
from kvraft.api import ApplyCh, Make


class Args(NamedTuple):
    verb: str = ""
    key: str = ""
    value: str = ""
    who: str = ""
    n: int = 0


@dataclass(slots=True)
class Reply:
    ok: bool = False
    value: str = ""


class Server:
    __slots__ = ("_ask", "_kill", "rf")

    def __init__(self, servers, me, persister, limit):
        lock, store, last, waiting = threading.Lock(), {}, {}, {}
        dead = threading.Event()
        channel = ApplyCh()

        def restore(data):
            if data:
                new_store, new_last = labgob.decode(data, list)
                store.clear()
                last.clear()
                store.update(new_store)
                last.update(new_last)

        def apply():
            while (m := channel.get()) is not None:
                with lock:
                    if m.SnapshotValid:
                        restore(m.Snapshot)
                        continue
                    verb, key, value, who, n = m.Command
                    if last.get(who, [0])[0] < n:
                        match verb:
                            case "put":
                                store[key] = value
                            case "append":
                                store[key] = store.get(key, "") + value
                        last[who] = [n, store.get(key, "") if verb == "get" else ""]
                    for box in waiting.pop((who, n), []):
                        box.put(last[who][1])
                    data = labgob.encode([store, last]) if 0 < limit < persister.RaftStateSize() else None
                if data:
                    self.rf.Snapshot(m.CommandIndex, data)

        def ask(args, reply):
            box = queue.SimpleQueue()
            with lock:
                waiting.setdefault((args.who, args.n), []).append(box)
            if not self.rf.Start(tuple(args))[2]:
                return
            for _ in range(5):
                try:
                    reply.value = box.get(timeout=0.1)
                    reply.ok = True
                    return
                except queue.Empty:
                    if dead.is_set() or not self.rf.GetState()[1]:
                        return

        def kill():
            dead.set()
            self.rf.Kill()

        restore(persister.ReadSnapshot())
        self._kill, self._ask = kill, ask
        self.rf = Make(servers, me, persister, channel)
        threading.Thread(target=apply, daemon=True).start()

    def Ask(self, args: Args, reply: Reply):
        self._ask(args, reply)

    def Kill(self):
        self._kill()


StartKVServer = Server


def MakeClerk(servers):
    jobs, results = queue.Queue(), queue.Queue()
    who = uuid.uuid4().hex

    def work():
        n = leader = 0
        while True:
            verb, key, value = jobs.get()
            n += 1
            while True:
                reply = Reply()
                if servers[leader].Call("Server.Ask", Args(verb, key, value, who, n), reply) and reply.ok:
                    break
                leader = (leader + 1) % len(servers)
                time.sleep(0.005)
            results.put(reply.value)

    def do(*job):
        jobs.put(job)
        return results.get()

    threading.Thread(target=work, daemon=True).start()
    return SimpleNamespace(
        Get=lambda key: do("get", key, ""), Put=lambda k, v: do("put", k, v), Append=lambda k, v: do("append", k, v)
    )
