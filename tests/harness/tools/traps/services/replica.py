"""A replicated state machine on top of Raft, and a client's search for its leader."""

import dataclasses
import io
import queue
import threading
import time
from typing import Any

import labgob
from kvraft.api import ApplyCh, Make

TIMEOUT = 1.0  # s after which a handler gives up
WATCHES_TERM = False  # a handler also gives up when the term changes
ONE_CONDITION = False  # handlers wait on one condition, not on a queue for each index
READS_IN_HANDLER = False  # the handler reads the state after the commit, and ignores the applier's result
FULL = 1.0  # the share of maxraftstate at which a server makes a snapshot
CLERK_TIMEOUT = None  # s after which a clerk abandons a Call
PAUSE = 0.1  # s that a clerk sleeps after it has tried all servers

OK = "OK"
ErrWrongLeader = "ErrWrongLeader"
ErrTimeout = "ErrTimeout"


@dataclasses.dataclass
class Reply:
    Err: str = ""
    Value: Any = None


def go(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


class Waiter:
    """A handler that waits for an index of the log."""

    def __init__(self, op, index, term):
        self.op = op
        self.index = index
        self.term = term
        self.executed = None  # the operation that was committed at the index
        self.result = None
        self.wakeups = queue.Queue()

    def finish(self, executed, result):
        self.executed = executed
        self.result = result
        self.wakeups.put(True)


class Replica:
    """A server. Subclasses define `execute(op)` and `read(op)`, which need the lock and return (Err, Value)."""

    def __init__(self, servers, me, persister, maxraftstate, state):
        self.persister = persister
        self.maxraftstate = maxraftstate
        self.dead = threading.Event()
        self.mu = threading.Lock()
        self.applied = threading.Condition(self.mu)
        self.waiting = {}  # by index
        self.last_applied = 0
        self.state = state
        if saved := persister.ReadSnapshot():
            self.state = self.decode(saved)
        self.applyCh = ApplyCh()
        self.rf = Make(servers, me, persister, self.applyCh)
        go(self.applier)

    def Kill(self):
        self.dead.set()
        self.rf.Kill()

    def leads(self):
        return not self.dead.is_set() and self.rf.GetState()[1]

    def submit(self, op):
        """Pass an operation to Raft, wait until it is executed, and return (Err, Value)."""
        with self.mu:  # held across Start, so that the applier cannot miss this handler
            index, term, is_leader = self.rf.Start(op)
            if not is_leader:
                return ErrWrongLeader, None
            waiter = self.waiting[index] = Waiter(op, index, term)
        err = self.wait(waiter)
        with self.mu:
            if self.waiting.get(index) is waiter:
                del self.waiting[index]
            if err != OK:
                return err, None
            if waiter.executed != op:
                return ErrWrongLeader, None
            if READS_IN_HANDLER and op.Kind in ("Get", "Query") and waiter.result[0] == OK:
                return self.read(op)
            return waiter.result

    def wait(self, waiter):
        waited = 0
        while not self.reaches_index(waiter, 0.1):
            waited += 0.1
            if self.dead.is_set() or (WATCHES_TERM and self.rf.GetState()[0] != waiter.term):
                return ErrWrongLeader
            if waited >= TIMEOUT:
                return ErrTimeout
        return OK

    def reaches_index(self, waiter, timeout):
        if ONE_CONDITION:
            with self.applied:
                return self.applied.wait_for(lambda: self.last_applied >= waiter.index, timeout)
        try:
            return waiter.wakeups.get(timeout=timeout)
        except queue.Empty:
            return False

    def applier(self):
        while (msg := self.applyCh.get()) is not None:
            with self.mu:
                if msg.SnapshotValid and msg.SnapshotIndex > self.last_applied:
                    self.restore(msg.SnapshotIndex, msg.Snapshot)
                elif msg.CommandValid and msg.CommandIndex > self.last_applied:
                    self.apply(msg.CommandIndex, msg.Command)
                self.applied.notify_all()

    def apply(self, index, op):
        result = self.execute(op)
        self.trim_log(index)
        self.last_applied = index
        if index in self.waiting:
            self.waiting[index].finish(op, result)

    def restore(self, index, snapshot):
        self.state = self.decode(snapshot)
        self.last_applied = index
        for waiter in self.waiting.values():
            if waiter.index <= index and waiter.result is None:
                waiter.finish(None, (ErrWrongLeader, None))

    def trim_log(self, index):
        if 0 < self.maxraftstate * FULL <= self.persister.RaftStateSize():
            buffer = io.BytesIO()
            labgob.NewEncoder(buffer).Encode(self.state)
            self.rf.Snapshot(index, buffer.getvalue())

    def decode(self, snapshot):
        return labgob.NewDecoder(io.BytesIO(snapshot)).Decode(type(self.state))


def call(end, method, args):
    """Return the reply, whose Err is "" if the Call has failed."""
    reply = Reply()
    return reply if end.Call(method, args, reply) else Reply()


def call_with_timeout(end, method, args, timeout=CLERK_TIMEOUT):
    if timeout is None:
        return call(end, method, args)
    replies = queue.Queue()
    go(lambda: replies.put(call(end, method, args)))
    try:
        return replies.get(timeout=timeout)
    except queue.Empty:
        return Reply(ErrTimeout)


class Group:
    """The servers of one Raft, as a clerk sees them."""

    def __init__(self, ends):
        self.ends = ends
        self.leader = 0

    def try_each(self, method, args):
        """Call the servers in turn until one answers OK, and return all replies. Pause if none does."""
        replies = []
        for _ in self.ends:
            replies.append(call_with_timeout(self.ends[self.leader], method, args))
            if replies[-1].Err == OK:
                return replies
            self.leader = (self.leader + 1) % len(self.ends)
        time.sleep(PAUSE)
        return replies

    def ask(self, method, args):
        """Retry until a server answers OK, and return its value."""
        while True:
            reply = self.try_each(method, args)[-1]
            if reply.Err == OK:
                return reply.Value
