"""A sharded key/value server with an outbox. Both challenges are implemented.

The old owner packs departing shards into one parcel per new owner, and goes on to later configurations without waiting.
The new owner pulls its parcel, commits it, and then sends a receipt, so that the old owner can discard the parcel.
Each server runs one courier thread for each other group, so a dead group delays only its own parcels.
"""

import threading
import time
from dataclasses import dataclass, field

import labgob
from shardkv.api import ApplyCh, Config, Make, MakeCtrlerClerk, key2shard

from .common import GONE, OK, TOO_EARLY, WRONG_GROUP, WRONG_LEADER, Parcel, ParcelArgs, ParcelReply, Request, Response

WAIT_LIMIT = 0.6
TICK = 0.05
CONFIG_TICK = 0.1


@dataclass
class Barrier:
    """A leader's first entry. When it is applied, the leader has applied all entries of earlier terms."""

    term: int = 0


@dataclass
class Reconfigure:
    config: Config = field(default_factory=Config)


@dataclass
class Unpack:
    num: int = 0
    source: int = 0
    parcel: Parcel = field(default_factory=Parcel)


@dataclass
class Discard:
    num: int = 0
    gid: int = 0


@dataclass
class ReceiptSent:
    num: int = 0
    source: int = 0


for entry_type in (Request, Barrier, Reconfigure, Unpack, Discard, ReceiptSent):
    labgob.Register(entry_type)


@dataclass
class Machine:
    """The replicated state."""

    applied: int = 0
    barrier_term: int = 0
    config: Config = field(default_factory=Config)
    names: dict[int, list[str]] = field(default_factory=dict)  # the servers of every group that has ever joined
    shards: dict[int, dict[str, str]] = field(default_factory=dict)  # only the shards that this group serves
    seen: dict[int, int] = field(default_factory=dict)  # client -> the number of its last write
    expected: list[int] = field(default_factory=list)  # the groups whose parcels for `config` are missing
    outbox: dict[tuple[int, int], Parcel] = field(default_factory=dict)  # by configuration number and new owner
    receipts: list[tuple[int, int]] = field(default_factory=list)  # unsent; configuration number and old owner


class Ticket:
    """A thread's wait for one log entry."""

    def __init__(self, entry):
        self.entry = entry
        self.done = threading.Event()
        self.response = Response(WRONG_LEADER)


class ShardKV:
    def __init__(self, servers, me, persister, maxraftstate, gid, ctrlers, make_end):
        self.lock = threading.Lock()
        self.stopped = threading.Event()
        self.gid = gid
        self.maxraftstate = maxraftstate
        self.ctrler = MakeCtrlerClerk(ctrlers)
        self.make_end = make_end
        saved = persister.ReadSnapshot()
        self.sm = labgob.decode(saved, Machine) if saved else Machine()
        self.tickets = {}  # by log index
        self.couriers = set()  # the gids that have a courier thread
        self.apply_ch = ApplyCh()
        self.rf = Make(servers, me, persister, self.apply_ch)
        for target in (self.run_log, self.run_ticker, self.run_configs):
            threading.Thread(target=target, daemon=True).start()

    def Kill(self):
        self.stopped.set()
        self.rf.Kill()

    # ---- handlers

    def Command(self, args, reply):
        with self.lock:
            served = key2shard(args.key) in self.sm.shards
        response = self.replicate(args) if served else Response(WRONG_GROUP)
        reply.err, reply.value = response.err, response.value

    def Pull(self, args, reply):
        with self.lock:
            if self.sm.config.Num < args.num:
                reply.err = TOO_EARLY
            elif (args.num, args.gid) not in self.sm.outbox:
                reply.err = GONE
            else:
                reply.err, reply.parcel = OK, self.sm.outbox[args.num, args.gid]  # a parcel never changes

    def Receipt(self, args, reply):
        reply.err = self.replicate(Discard(args.num, args.gid)).err

    def replicate(self, entry):
        """Append an entry to the log, and return its Response, or WRONG_LEADER if the outcome is unknown."""
        ticket = Ticket(entry)
        with self.lock:
            index, _, is_leader = self.rf.start(entry)
            if not is_leader:
                return ticket.response
            self.tickets[index] = ticket
        ticket.done.wait(WAIT_LIMIT)
        with self.lock:
            if self.tickets.get(index) is ticket:
                del self.tickets[index]
            return ticket.response

    # ---- the log

    def run_log(self):
        while not self.stopped.is_set() and (msg := self.apply_ch.get()) is not None:
            with self.lock:
                if msg.SnapshotValid:
                    if msg.SnapshotIndex > self.sm.applied:
                        self.sm = labgob.decode(msg.Snapshot, Machine)
                elif msg.CommandIndex > self.sm.applied:
                    self.apply(msg.CommandIndex, msg.Command)

    def apply(self, index, entry):
        self.sm.applied = index
        response = Response(OK)
        match entry:
            case Request():
                response = self.on_request(entry)
            case Barrier():
                self.sm.barrier_term = max(self.sm.barrier_term, entry.term)
            case Reconfigure():
                self.on_reconfigure(entry.config)
            case Unpack():
                self.on_unpack(entry)
            case Discard():
                self.sm.outbox.pop((entry.num, entry.gid), None)
            case ReceiptSent():
                self.sm.receipts = [receipt for receipt in self.sm.receipts if receipt != (entry.num, entry.source)]
        if ticket := self.tickets.pop(index, None):
            if ticket.entry == entry:
                ticket.response = response
            ticket.done.set()
        if self.maxraftstate > 0 and self.rf.state_size() > self.maxraftstate * 0.9:
            self.rf.Snapshot(index, labgob.encode(self.sm))

    def on_request(self, request):
        values = self.sm.shards.get(key2shard(request.key))
        if values is None:
            return Response(WRONG_GROUP)
        if request.op == "Get":
            return Response(OK, values.get(request.key, ""))
        if request.seq > self.sm.seen.get(request.client, 0):
            self.sm.seen[request.client] = request.seq
            if request.op == "Put":
                values[request.key] = request.value
            else:
                values[request.key] = values.get(request.key, "") + request.value
        return Response(OK)

    def on_reconfigure(self, config):
        sm = self.sm
        if config.Num != sm.config.Num + 1 or sm.expected:
            return
        for shard, owner in enumerate(config.Shards):
            source = sm.config.Shards[shard]
            if source == self.gid and owner != self.gid:
                parcel = sm.outbox.setdefault((config.Num, owner), Parcel(seen=dict(sm.seen)))
                parcel.shards[shard] = sm.shards.pop(shard)
            elif owner == self.gid and source == 0:
                sm.shards[shard] = {}
            elif owner == self.gid and source != self.gid and source not in sm.expected:
                sm.expected.append(source)
        sm.config = config.copy()
        sm.names.update(sm.config.Groups)

    def on_unpack(self, entry):
        sm = self.sm
        if entry.num != sm.config.Num or entry.source not in sm.expected:
            return
        for shard, values in entry.parcel.shards.items():
            sm.shards[shard] = dict(values)
        for client, seq in entry.parcel.seen.items():
            sm.seen[client] = max(seq, sm.seen.get(client, 0))
        sm.expected.remove(entry.source)
        sm.receipts.append((entry.num, entry.source))

    # ---- background threads

    def in_charge(self):
        """Return whether this server leads and has applied its Barrier."""
        term, is_leader = self.rf.GetState()
        with self.lock:
            return is_leader and self.sm.barrier_term == term

    def run_ticker(self):
        while not self.stopped.is_set():
            term, is_leader = self.rf.GetState()
            with self.lock:
                needs_barrier = is_leader and self.sm.barrier_term < term
                for gid in sorted(self.sm.names.keys() - self.couriers - {self.gid}):
                    self.couriers.add(gid)
                    threading.Thread(target=self.run_courier, args=(gid,), daemon=True).start()
            if needs_barrier:
                self.replicate(Barrier(term))
            time.sleep(TICK)

    def run_configs(self):
        while not self.stopped.is_set():
            if not (self.in_charge() and self.take_next_config()):
                time.sleep(CONFIG_TICK)

    def take_next_config(self):
        """Commit the next configuration if the group is ready for it, and return whether that worked."""
        with self.lock:
            if self.sm.expected:
                return False
            num = self.sm.config.Num + 1
        config = self.ctrler.Query(num)
        if config.Num != num:
            return False
        return self.replicate(Reconfigure(config)).err == OK

    def run_courier(self, source):
        while not self.stopped.is_set():
            if self.in_charge():
                self.visit(source)
            time.sleep(TICK)

    def visit(self, source):
        """Pull the missing parcel from a group, or else send it the oldest receipt."""
        with self.lock:
            num, missing, names = self.sm.config.Num, source in self.sm.expected, self.sm.names[source]
            receipts = [receipt_num for receipt_num, gid in self.sm.receipts if gid == source]
        if missing:
            if reply := self.call_group(names, "ShardKV.Pull", num):
                self.replicate(Unpack(num, source, reply.parcel))
        elif receipts and self.call_group(names, "ShardKV.Receipt", receipts[0]):
            self.replicate(ReceiptSent(receipts[0], source))

    def call_group(self, names, method, num):
        for name in names:
            reply = ParcelReply()
            if self.make_end(name).Call(method, ParcelArgs(num, self.gid), reply) and reply.err == OK:
                return reply
        return None


def StartServer(servers, me, persister, maxraftstate, gid, ctrlers, make_end):
    return ShardKV(servers, me, persister, maxraftstate, gid, ctrlers, make_end)
