"""A clerk that remembers the leader of each group."""

import random
import time

from shardkv.api import Config, MakeCtrlerClerk, key2shard

from .common import OK, GetArgs, GetReply, PutAppendArgs, PutAppendReply


class Clerk:
    def __init__(self, ctrlers, make_end):
        self.sm = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        self.config = Config()
        self.client_id = random.getrandbits(62)
        self.seq = 0
        self.leaders = {}  # gid -> the server that answered last

    def Get(self, key):
        return self.call("ShardKV.Get", GetArgs(key), GetReply).Value

    def Put(self, key, value):
        self.PutAppend(key, value, "Put")

    def Append(self, key, value):
        self.PutAppend(key, value, "Append")

    def PutAppend(self, key, value, op):
        self.seq += 1
        self.call("ShardKV.PutAppend", PutAppendArgs(key, value, op, self.client_id, self.seq), PutAppendReply)

    def call(self, method, args, reply_type):
        while True:
            gid = self.config.Shards[key2shard(args.Key)]
            names = self.config.Groups.get(gid, [])
            first = self.leaders.get(gid, 0)
            for offset in range(len(names)):
                server = (first + offset) % len(names)
                reply = reply_type()
                if self.make_end(names[server]).Call(method, args, reply) and reply.Err == OK:
                    self.leaders[gid] = server
                    return reply
            time.sleep(0.1)
            self.config = self.sm.Query(-1)


def MakeClerk(ctrlers, make_end):
    return Clerk(ctrlers, make_end)
