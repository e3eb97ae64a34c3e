"""The client of the sharded service."""

import random
import time

from shardkv.api import MakeCtrlerClerk, key2shard

from .common import OK, Request, Response


class Clerk:
    def __init__(self, ctrlers, make_end):
        self.ctrler = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.config = None
        self.id = random.getrandbits(60)
        self.seq = 0
        self.good_servers = {}  # gid -> the name of the server that answered last

    def Get(self, key):
        return self.send("Get", key, "")

    def Put(self, key, value):
        self.send("Put", key, value)

    def Append(self, key, value):
        self.send("Append", key, value)

    def servers_of(self, gid):
        """Return the group's server names, beginning with the server that answered last."""
        return sorted(self.config.Groups.get(gid, []), key=lambda name: name != self.good_servers.get(gid))

    def send(self, op, key, value):
        self.seq += 1
        request = Request(op, key, value, self.id, self.seq)
        while True:
            if self.config is None:
                self.config = self.ctrler.Query(-1)
            gid = self.config.Shards[key2shard(key)]
            for name in self.servers_of(gid):
                response = Response()
                if self.make_end(name).Call("ShardKV.Command", request, response) and response.err == OK:
                    self.good_servers[gid] = name
                    return response.value
            self.config = None
            time.sleep(0.08)


def MakeClerk(ctrlers, make_end):
    return Clerk(ctrlers, make_end)
