"""The reference server, for broken services whose mistake is in the class State."""

import io

import labgob
import shardkv.server as base


class ShardKV(base.ShardKV):
    def __init__(self, state_class, *args):
        self.state_class = state_class
        super().__init__(*args)

    def restore(self, snapshot):
        with self.applied:
            if snapshot:
                d = labgob.NewDecoder(io.BytesIO(snapshot))
                self.index = d.Decode(int)
                self.state = d.Decode(self.state_class)
            else:
                self.state = self.state_class(self.gid)
            self.applied.notify_all()
