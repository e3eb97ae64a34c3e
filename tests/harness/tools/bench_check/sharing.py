"""Data races, and state that servers share, in each area of a service. They are edits of tools/traps/services/.

Each one usually passes the tests in one process. The shared state is written so that the lab's warning about shared
variables (labrun.solution.shared_state) misses it, because any trial gives that warning.
"""

from functools import partial
from typing import NamedTuple

from ..traps.services import DESIGNS, Design, Edit, write
from ..traps.services.sharded_designs import designs
from ..traps.trap import Writer

QUEUES, IMPATIENT = DESIGNS["queues"], DESIGNS["clerk-timeout"]
FETCHED, PUSHED = designs("queues+fetched", "queues+pushed").values()


class Sharing(NamedTuple):
    part: str
    edit: Edit
    design: Design = QUEUES

    @property
    def writer(self) -> Writer:
        return partial(write, self.part, self.design, self.edit, None)


def _without_lock(next_line: str, indent: int = 12) -> Edit:
    """Remove the lock from the block that begins with a line."""
    block = f"\n{' ' * indent}{next_line}"
    return {f"with self.mu:{block}": f"if True:{block}"}


def _through_a_global(edit: Edit) -> Edit:
    """Add STASH, a dict that all servers of one process share."""
    stash = {
        'OK = "OK"': 'OK = "OK"\nSTASH = vars(threading.Event())',
        "from .replica import ": "from .replica import STASH, ",
    }
    return {**stash, **edit}


CLEANS_UP_WITHOUT_LOCK = _without_lock("if self.waiting.get(index) is waiter:")
GIVES_UP_WITHOUT_LOCK = {"return ErrTimeout": "self.waiting.pop(waiter.index, None)\n                return ErrTimeout"}
FORGETS_WAITER_WITHOUT_LOCK = {
    "self.applied.notify_all()": "self.applied.notify_all()\n            self.waiting.pop(msg.CommandIndex, None)"
}
RESTORES_WITHOUT_LOCK = {
    "is not None:\n            with self.mu:": """is not None:
            if msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                self.restore(msg.SnapshotIndex, msg.Snapshot)
            with self.mu:""",
    "index, term, is_leader = self.rf": "seen = self.last_applied\n            index, term, is_leader = self.rf",
}
NOTES_SNAPSHOT_WITHOUT_LOCK = {
    "self.rf.Snapshot(index, buffer.getvalue())": """self.rf.Snapshot(index, buffer.getvalue())
            go(lambda: self.last_applied - index)"""
}
HELPER_MOVES_LEADER = {
    "replies.append(call_with_timeout(self.ends[self.leader], method, args))": """\
replies.append(call_with_timeout(self.ends[self.leader], method, args))
            if replies[-1].Err == ErrTimeout:
                go(lambda: self.leader)"""
}
REFRESHES_IN_BACKGROUND = {
    "            self.config = self.controller.Query(-1)": """\
            newest = self.controller.Query(-1)
            go(lambda: self.config.Num)
            self.config = newest"""
}
ENDS_TRANSFER_WITHOUT_LOCK = {
    "            if reply.Err == OK:\n                self.submit(": """\
            if reply.Err == OK:
                self.busy.discard(None)
                self.submit("""
}
RETRIES_WITHOUT_LOCK = {"time.sleep(0.05)": "time.sleep(0.05 if transfer in self.open_transfers() else 0)"}

RACES = {
    "race in a handler": Sharing("3A", CLEANS_UP_WITHOUT_LOCK),
    "race after a handler's timeout": Sharing("3A", GIVES_UP_WITHOUT_LOCK),
    "race in the applier": Sharing("3A", FORGETS_WAITER_WITHOUT_LOCK),
    "race after a clerk's timeout": Sharing("3A", HELPER_MOVES_LEADER, IMPATIENT),
    "race after making a snapshot": Sharing("3B", NOTES_SNAPSHOT_WITHOUT_LOCK),
    "race in installing a snapshot": Sharing("3B", RESTORES_WITHOUT_LOCK),
    "race in a group's applier": Sharing("4B", FORGETS_WAITER_WITHOUT_LOCK, FETCHED),
    "race in a group's snapshot": Sharing("4B", RESTORES_WITHOUT_LOCK, FETCHED),
    "race after a group's timeout": Sharing("4B", GIVES_UP_WITHOUT_LOCK, PUSHED),
    "race in the handler of a transfer": Sharing("4B", _without_lock("if not self.leads():"), FETCHED),
    "race at the end of a transfer": Sharing("4B", ENDS_TRANSFER_WITHOUT_LOCK, FETCHED),
    "race in the retry of a transfer": Sharing("4B", RETRIES_WITHOUT_LOCK, PUSHED),
    "race in a sharded clerk": Sharing("4B", REFRESHES_IN_BACKGROUND, FETCHED),
}

COUNTED_IDS = {
    "random.getrandbits(62)": "next(IDS)",
    "\n\nclass Clerk:": "\nIDS = iter(range(10**9))\n\n\nclass Clerk:",
}
VALUE_BESIDE_THE_LOG = {
    "reply.Err, reply.Value = self.submit(args)": """STASH[args.Clerk, args.Number] = args.Value
        args.Value = ""
        reply.Err, reply.Value = self.submit(args)""",
    "before + op.Value": "before + STASH[op.Clerk, op.Number]",
}
FOLLOWER_COPIES_RESULT = {
    "self.state.Values[op.Key] = before + op.Value": """if self.leads():
                STASH[op.Clerk, op.Number] = op.Value
            self.state.Values[op.Key] = before + STASH.get((op.Clerk, op.Number), "")"""
}
STATE_BESIDE_THE_SNAPSHOT = {
    "self.rf.Snapshot(index, buffer.getvalue())": """key = b"%d" % hash(buffer.getvalue())
            STASH[key] = buffer.getvalue()
            self.rf.Snapshot(index, key)""",
    "io.BytesIO(snapshot)": "io.BytesIO(STASH[snapshot])",
}
TABLE_BESIDE_THE_SNAPSHOT = {
    "labgob.NewEncoder(buffer).Encode(self.state)": """\
labgob.NewEncoder(buffer).Encode(dataclasses.replace(self.state, Done={}, Index=index))
            STASH[index] = dict(self.state.Done)""",
    "return labgob.NewDecoder(io.BytesIO(snapshot)).Decode(type(self.state))": """\
state = labgob.NewDecoder(io.BytesIO(snapshot)).Decode(type(self.state))
        state.Done = dict(STASH.get(state.Index, {}))
        return state""",
    "# the duplicate table": "\n    Index: int = 0",
}
VALUES_BESIDE_THE_TRANSFER = {
    "values = self.state.Frozen[num, shard]": "STASH[num, shard], values = self.state.Frozen[num, shard], {}",
    "dict(op.Values)": "dict(STASH.get(transfer, {}))",
}
TABLE_BESIDE_THE_TRANSFER = {
    'return Transfer("Install", num, shard, dict(values), dict(self.table(shard)))': """\
STASH[num, shard] = dict(self.table(shard))
        return Transfer("Install", num, shard, dict(values))""",
    "op.Done.items()": "STASH.get(transfer, {}).items()",
}

SHARED_STATE = {
    "shared by handlers": Sharing("3A", _through_a_global(VALUE_BESIDE_THE_LOG)),
    "shared by appliers": Sharing("3A", _through_a_global(FOLLOWER_COPIES_RESULT)),
    "shared by clerks": Sharing("3A", COUNTED_IDS),
    "shared snapshots": Sharing("3B", _through_a_global(STATE_BESIDE_THE_SNAPSHOT)),
    "shared table of a snapshot": Sharing("3B", _through_a_global(TABLE_BESIDE_THE_SNAPSHOT)),
    "shared by sharded clerks": Sharing("4B", COUNTED_IDS, FETCHED),
    "shared snapshots of groups": Sharing("4B", _through_a_global(STATE_BESIDE_THE_SNAPSHOT), FETCHED),
    "shared values of a transfer": Sharing("4B", _through_a_global(VALUES_BESIDE_THE_TRANSFER), PUSHED),
    "shared table of a transfer": Sharing("4B", _through_a_global(TABLE_BESIDE_THE_TRANSFER), FETCHED),
}
