"""The traps of docs/kvraft.md, as edits of services/replica.py and services/kv.py.

The comment above a mistake gives a sequence that shows its harm.
"""

from .services import DESIGNS, QUEUES, Edit, plant, unchanged
from .trap import Harmless

CORRECT = {"3A": unchanged("3A"), "3B": unchanged("3B")}

ONE_DESIGN = {"queues": QUEUES}
# The network duplicates no request, so only a clerk that abandons a Call can overtake its own request.
IMPATIENT = {
    name: {**design, "CLERK_TIMEOUT": seconds}
    for (name, design), seconds in zip(DESIGNS.items(), (1.5, 0.15, 0.3), strict=True)
}
PATIENT = {"queues": QUEUES, "one-condition": {"ONE_CONDITION": True, "TIMEOUT": 2.0}}

# Lab 4 uses most of these edits, too.
ONLY_THE_INDEX = {"if waiter.executed != op:": "if waiter.executed is None:"}
NO_TABLE = {"if self.is_new(op):": "if True:"}
ONLY_THE_LAST_NUMBER = {"op.Number > ": "op.Number != "}
TABLE_ONLY_IN_HANDLER = NO_TABLE | {
    "reply.Err, reply.Value = self.submit(args)": """with self.mu:
            is_repeated = args.Kind not in ("Get", "Query") and not self.is_new(args)
        reply.Err, reply.Value = (OK, None) if is_repeated else self.submit(args)"""
}
# The leader waits for an entry of its term, so only a leader that is cut off has old data.
READS_WITHOUT_THE_LOG = {
    "self.last_applied = 0": "self.last_applied = 0\n        self.committed_term = 0",
    "index, term, is_leader =": """if op.Kind in ("Get", "Query") and self.rf.GetState() == (self.committed_term, True):
                return self.read(op)
            index, term, is_leader =""",
    "if READS_IN_HANDLER": "self.committed_term = term\n            if READS_IN_HANDLER",
}
NO_TIMEOUTS = {"if waited >= TIMEOUT:": "if False:", "timeout=CLERK_TIMEOUT": "timeout=None"}
LIST_OF_OPERATIONS = {
    "Done: dict[int, int] = field(default_factory=dict)": "Done: list[tuple[int, int]] = field(default_factory=list)",
    "op.Number > self.state.Done.get(op.Clerk, 0)": "(op.Clerk, op.Number) not in self.state.Done",
    "self.state.Done[op.Clerk] = op.Number": "self.state.Done = [*self.state.Done, (op.Clerk, op.Number)]",
}
ONLY_INDEX_AND_OFFICE = {
    "if waiter.executed != op:": "if not self.leads():",
    "return waiter.result": "return waiter.result or (OK, None)",
}
UNTIL_TERM_CHANGES = NO_TIMEOUTS | {"(WATCHES_TERM and ": "("}
OVERWRITES_TABLE = {"    self.state.Done[op.Clerk] = op.Number": "self.state.Done[op.Clerk] = op.Number"}
TAKES_LATE_REPLY = {"replies = queue.Queue()": 'replies = vars(end).setdefault("replies", queue.Queue())'}
TABLE_TOO_SHORT = LIST_OF_OPERATIONS | {"*self.state.Done,": "*self.state.Done[-19:],"}
SHARED_ID = {"random.getrandbits(62)": "7"}
NEW_NUMBER_FOR_EACH_TRY = {
    "replies.append(call_with": "args.Number = time.monotonic_ns()\n            replies.append(call_with"
}
WAITS_FOR_EVER = NO_TIMEOUTS | {"(WATCHES_TERM and ": "(False and "}
STAYS_AFTER_TIMEOUT = {"self.leader = (": "if replies[-1].Err != ErrTimeout:\n                self.leader = ("}
ONLY_FOR_A_HANDLER = {"self.execute(op)": "self.execute(op) if index in self.waiting else None"}
TABLE_ONLY_ON_LEADER = {"self.state.Done[op.Clerk] =": "if self.leads():\n                self.state.Done[op.Clerk] ="}
WAITS_WITH_LOCK = {"err = self.wait(waiter)": "    err = self.wait(waiter)"}
SNAPSHOT_BEFORE_EXECUTING = {
    "result = self.execute(op)\n        self.trim_log(index)": "self.trim_log(index)\n        result = self.execute(op)"
}
INDEX_OF_RAFT = {"self.rf.Snapshot(index,": "self.rf.Snapshot(self.rf.lastApplied,"}
CONFIRMS_SKIPPED_INDEX = {"waiter.finish(None, (ErrWrongLeader, None))": "waiter.finish(waiter.op, (OK, None))"}
PUTS_WITH_LOCK = {"self.applyCh.put(message)": "with self.mu:\n                    self.applyCh.put(message)"}
KEEPS_ITS_OWN_TABLE = {"self.decode(snapshot)": "dataclasses.replace(self.decode(snapshot), Done=self.state.Done)"}


def snapshot_without(field: str) -> Edit:
    return {"Encode(self.state)": f"Encode(dataclasses.replace(self.state, {field}=type(self.state)().{field}))"}


def compares_only(*fields: str) -> Edit:
    differs = f"any(getattr(waiter.executed, name, None) != getattr(op, name, None) for name in {fields})"
    return {"if waiter.executed != op:": f"if {differs}:"}


def no_snapshot_if(condition: str) -> Edit:
    return {"self.trim_log(index)": f"if not ({condition}):\n            self.trim_log(index)"}


WITHOUT_THE_CLERK = compares_only("Kind", "Key", "Value", "Number", "Num", "Shard")
WITHOUT_THE_NUMBER = compares_only("Kind", "Key", "Clerk", "Num", "Shard")

PLANTED = [
    plant("3A", "A lost reply", "no-duplicate-table", NO_TABLE, ONE_DESIGN, found_by="TestUnreliableOneKey3A"),
    # A leader cannot commit until the clerk has repeated its Append there. Then it commits both entries.
    plant(
        "3A",
        "A lost reply",
        "table-only-in-handler",
        TABLE_ONLY_IN_HANDLER,
        found_by="executes_once_what_is_logged_twice",
    ),
    # A copy of an Append arrives after the clerk's next write.
    plant(
        "3A",
        "A lost reply",
        "table-knows-only-last-number",
        ONLY_THE_LAST_NUMBER,
        IMPATIENT,
        found_by="ignores_a_late_request_or_reply",
    ),
    # A copy of write 1 arrives after Append 2, whose reply is lost. The clerk repeats Append 2.
    plant(
        "3A",
        "A lost reply",
        "late-request-overwrites-table",
        OVERWRITES_TABLE,
        IMPATIENT,
        found_by="ignores_a_late_request_or_reply",
    ),
    # The reply to a Get arrives during the clerk's next Get, after another clerk's write.
    plant(
        "3A",
        "",
        "clerk-takes-late-reply",
        TAKES_LATE_REPLY,
        IMPATIENT,
        found_by="ignores_a_late_request_or_reply",
    ),
    # The reply to an Append is lost, and other clerks write 20 times before the repetition arrives.
    plant(
        "3A",
        "A lost reply",
        "table-too-short",
        TABLE_TOO_SHORT,
        found_by="executes_once_across_leaders",
    ),
    # A second clerk's first write has the number of the first clerk's.
    plant("3A", "A lost reply", "clerks-share-an-id", SHARED_ID, ONE_DESIGN, found_by="reads_no_old_data"),
    plant(
        "3A",
        "A lost reply",
        "new-number-for-each-try",
        NEW_NUMBER_FOR_EACH_TRY,
        found_by="executes_once_after_a_lost_reply",
    ),
    # A leader that is cut off accepts a write, and gets its successor's entry at that index before the timeout.
    plant(
        "3A",
        "A different operation at the index",
        "waits-only-for-index",
        ONLY_THE_INDEX,
        found_by="confirms_no_replaced_operation",
    ),
    # A leader accepts writes, loses them to its successor, and leads again before their indices are filled. Harmless
    # if the handler gives up within an election timeout, or when the term changes.
    plant(
        "3A",
        "A different operation at the index",
        "waits-for-index-and-office",
        ONLY_INDEX_AND_OFFICE,
        PATIENT,
        found_by="confirms_no_replaced_operation",
    ),
    # Both: the successor's entry at that index agrees in the fields that the handler compares.
    plant(
        "3A",
        "A different operation at the index",
        "entry-of-another-clerk",
        WITHOUT_THE_CLERK,
        found_by="tells_similar_operations_apart",
    ),
    plant(
        "3A",
        "A different operation at the index",
        "earlier-entry-of-the-clerk",
        WITHOUT_THE_NUMBER,
        found_by="tells_similar_operations_apart",
    ),
    # A leader accepts an operation and loses office. No other clerk fills the index.
    plant(
        "3A",
        "A different operation at the index",
        "waits-for-ever",
        WAITS_FOR_EVER,
        found_by="leaves_a_leader_that_is_cut_off",
    ),
    # A leader commits an operation and is cut off. Its successor commits a write, and a Get reaches the old leader.
    plant("3A", "Old data", "get-without-the-log", READS_WITHOUT_THE_LOG, ONE_DESIGN, found_by="TestOnePartition3A"),
    # Both: the clerk's leader is cut off from its peers for good, and the clerk reaches all servers.
    plant(
        "3A",
        "Staying with a leader that is cut off",
        "waits-until-term-changes",
        UNTIL_TERM_CHANGES,
        found_by="leaves_a_leader_that_is_cut_off",
    ),
    plant(
        "3A",
        "Staying with a leader that is cut off",
        "clerk-stays-after-timeout",
        STAYS_AFTER_TIMEOUT,
        found_by="leaves_a_leader_that_is_cut_off",
    ),
    # A write completes, and another server leads and answers a Get.
    plant(
        "3A",
        "Followers",
        "executes-only-for-a-handler",
        ONLY_FOR_A_HANDLER,
        ONE_DESIGN,
        found_by="TestPersistOneClient3A",
    ),
    # The reply to an Append is lost, and the clerk repeats it at a new leader, which has executed it as a follower.
    plant(
        "3A",
        "Followers",
        "followers-keep-no-table",
        TABLE_ONLY_ON_LEADER,
        found_by="executes_once_across_leaders",
    ),
    plant(
        "3A",
        "Waiting with the lock",
        "handler-waits-with-lock",
        WAITS_WITH_LOCK,
        ONE_DESIGN,
        found_by="TestSpeed3A",
    ),
    plant(
        "3A",
        "Waiting for a heartbeat",
        "entries-wait-for-heartbeat",
        {},
        ONE_DESIGN,
        raft_edit={"if not self.sender[peer]:  # otherwise that thread sends the entry": "if False:  #"},
        found_by="TestSpeed3A",
    ),
    # The reply to an Append is lost, and a snapshot covers it. All servers restart before the repetition arrives.
    plant(
        "3B",
        "An incomplete snapshot",
        "snapshot-without-table",
        snapshot_without("Done"),
        found_by="executes_once_across_a_restart",
    ),
    # A follower gets an Append only within a snapshot. It leads when the clerk repeats the Append.
    plant(
        "3B",
        "An incomplete snapshot",
        "installs-snapshot-without-table",
        KEEPS_ITS_OWN_TABLE,
        found_by="executes_once_across_an_installation",
    ),
    plant(
        "3B",
        "A growing snapshot",
        "table-lists-every-operation",
        LIST_OF_OPERATIONS,
        ONE_DESIGN,
        found_by="TestSnapshotSize3B",
    ),
    plant(
        "3B",
        "Entries that change nothing",
        "no-snapshot-after-get",
        no_snapshot_if('op.Kind == "Get"'),
        found_by="trims_a_log_of_any_operation",
    ),
    plant(
        "3B",
        "Entries that change nothing",
        "no-snapshot-after-repetition",
        no_snapshot_if("is_repeated")
        | {"result = self.execute(op)": "is_repeated = not self.is_new(op)\n        result = self.execute(op)"},
        found_by="trims_a_log_of_any_operation",
    ),
    # An Append causes the last snapshot before a restart. An index that is too low would be harmless: the duplicate
    # table skips the entries that come again.
    plant(
        "3B",
        "The wrong index",
        "snapshot-before-executing",
        SNAPSHOT_BEFORE_EXECUTING,
        found_by="takes_a_snapshot_at_the_right_index",
    ),
    # Several Appends commit at once, and the first causes the last snapshot before a restart.
    plant(
        "3B",
        "The wrong index",
        "snapshot-with-index-of-raft",
        INDEX_OF_RAFT,
        found_by="takes_a_snapshot_at_the_right_index",
    ),
    # A leader that is cut off accepts a write, and gets a snapshot beyond that index before the timeout. A handler
    # that merely misses the snapshot would be harmless: its own timeout or the clerk's ends the wait.
    plant(
        "3B",
        "Skipped indices",
        "snapshot-confirms-skipped-index",
        CONFIRMS_SKIPPED_INDEX,
        found_by="confirms_no_write_that_a_snapshot_skips",
    ),
    # The same, but the request repeats a Get that the successor has executed.
    plant(
        "3B",
        "Skipped indices",
        "snapshot-confirms-get-without-value",
        {
            'if op.Kind == "Get":': 'if op.Kind == "Get":\n            self.state.Done[op.Clerk] = op.Number',
            "waiter.finish(None, (ErrWrongLeader, None))": "waiter.finish(None if self.is_new(waiter.op) else waiter.op, (OK, None))",
        },
        ONE_DESIGN,
        found_by="answers_repetitions_from_a_snapshot",
    ),
    # Raft holds its lock in `put`, while the service holds its own lock in Start or Snapshot.
    plant(
        "3B",
        "Two locks",
        "service-and-raft-hold-locks",
        {},
        ONE_DESIGN,
        raft_edit=PUTS_WITH_LOCK,
        found_by="TestSnapshotRecoverManyClients3B",
    ),
]

HARMLESS = [
    Harmless(
        "3A",
        "A quick commit",
        "the handler or the clerk needs a timeout anyway, so a missed wake-up costs only one repetition",
    ),
]
