"""The traps of docs/kvraft.md in a controller and in a sharded service. lab3.py has the sequences that show their harm.

Left out are the traps that no check of lab 4 concerns: the speed of an operation, and the size of one snapshot.
"""

from . import lab3
from .lab3 import ONE_DESIGN, no_snapshot_if
from .services import DESIGNS, plant
from .services.sharded_designs import MIXED, designs

ONE_SHARDED_DESIGN = designs("queues+fetched")
QUICK_CLERK = designs("short-timeout+pushed+one-table")


def sharded(designs_of_lab3):
    """Return designs of lab 3 as those of part 4B, in which a handler must not read."""
    return {name: {**design, "READS_IN_HANDLER": False} for name, design in designs_of_lab3.items()}


IS_NEW = "op.Number > table.get(op.Clerk, 0)"
NO_TABLE = {f"if {IS_NEW}:": "if True:"}
TABLE_ONLY_IN_HANDLER = NO_TABLE | {
    "reply.Err, reply.Value = self.submit(args)": """with self.mu:
            is_repeated = args.Kind != "Get" and args.Number <= self.table(key2shard(args.Key)).get(args.Clerk, 0)
        reply.Err, reply.Value = (OK, None) if is_repeated else self.submit(args)"""
}
OVERWRITES_TABLE = {"    table[op.Clerk] = op.Number": "table[op.Clerk] = op.Number"}
TABLE_TOO_SHORT = {
    "table[op.Clerk] = op.Number": """table[op.Clerk] = op.Number
            if len(table) > 20:
                del table[next(iter(table))]"""
}
TABLE_ONLY_ON_LEADER = {"table[op.Clerk] = op.Number": "if self.leads():\n                table[op.Clerk] = op.Number"}

LOST_REPLY = "A lost reply"
OTHER_OPERATION = "A different operation at the index"
CUT_OFF = "Staying with a leader that is cut off"
NO_CHANGE = "Entries that change nothing"
REPEATED = "A repeated request"

# trap, name, edit, designs, test or scenario
OF_CONTROLLER = [
    (REPEATED, "controller-without-table", lab3.NO_TABLE, DESIGNS, "makes_each_change_once"),
    (
        REPEATED,
        "controller-table-only-in-handler",
        lab3.TABLE_ONLY_IN_HANDLER,
        DESIGNS,
        "executes_once_what_is_logged_twice",
    ),
    (REPEATED, "late-join-undoes-leave", lab3.ONLY_THE_LAST_NUMBER, lab3.IMPATIENT, "ignores_a_late_request_or_reply"),
    (
        LOST_REPLY,
        "controller-overwrites-table",
        lab3.OVERWRITES_TABLE,
        lab3.IMPATIENT,
        "ignores_a_late_request_or_reply",
    ),
    ("", "controller-clerk-takes-late-reply", lab3.TAKES_LATE_REPLY, lab3.IMPATIENT, "ignores_a_late_request_or_reply"),
    (LOST_REPLY, "controller-table-too-short", lab3.TABLE_TOO_SHORT, ONE_DESIGN, "executes_once_across_leaders"),
    (LOST_REPLY, "controller-clerks-share-an-id", lab3.SHARED_ID, ONE_DESIGN, "reads_no_old_data"),
    (LOST_REPLY, "controller-new-number", lab3.NEW_NUMBER_FOR_EACH_TRY, DESIGNS, "executes_once_after_a_lost_reply"),
    (
        OTHER_OPERATION,
        "controller-waits-only-for-index",
        lab3.ONLY_THE_INDEX,
        DESIGNS,
        "confirms_no_replaced_operation",
    ),
    (
        OTHER_OPERATION,
        "controller-waits-for-office",
        lab3.ONLY_INDEX_AND_OFFICE,
        lab3.PATIENT,
        "confirms_no_replaced_operation",
    ),
    (
        OTHER_OPERATION,
        "controller-entry-of-another-clerk",
        lab3.WITHOUT_THE_CLERK,
        DESIGNS,
        "tells_similar_operations_apart",
    ),
    (OTHER_OPERATION, "controller-waits-for-ever", lab3.WAITS_FOR_EVER, DESIGNS, "leaves_a_leader_that_is_cut_off"),
    ("Old data", "query-without-the-log", lab3.READS_WITHOUT_THE_LOG, DESIGNS, "reads_no_old_data"),
    (
        CUT_OFF,
        "controller-waits-until-term-changes",
        lab3.UNTIL_TERM_CHANGES,
        DESIGNS,
        "leaves_a_leader_that_is_cut_off",
    ),
    (CUT_OFF, "controller-clerk-stays", lab3.STAYS_AFTER_TIMEOUT, DESIGNS, "leaves_a_leader_that_is_cut_off"),
    ("Followers", "controller-executes-only-for-a-handler", lab3.ONLY_FOR_A_HANDLER, ONE_DESIGN, "TestBasic"),
    ("Followers", "controller-followers-keep-no-table", lab3.TABLE_ONLY_ON_LEADER, DESIGNS, "makes_each_change_once"),
    ("Waiting with the lock", "controller-waits-with-lock", lab3.WAITS_WITH_LOCK, ONE_DESIGN, "TestBasic"),
]
OF_GROUP = [
    (LOST_REPLY, "group-without-table", NO_TABLE, ONE_SHARDED_DESIGN, "executes_once_after_a_lost_reply"),
    # In the other designs, the new leader's empty command commits the first entry before the repetition arrives.
    (
        LOST_REPLY,
        "group-table-only-in-handler",
        TABLE_ONLY_IN_HANDLER,
        QUICK_CLERK,
        "executes_once_what_is_logged_twice",
    ),
    (
        LOST_REPLY,
        "group-knows-only-last-number",
        lab3.ONLY_THE_LAST_NUMBER,
        sharded(lab3.IMPATIENT),
        "ignores_a_late_request_or_reply",
    ),
    (
        LOST_REPLY,
        "group-overwrites-table",
        OVERWRITES_TABLE,
        sharded(lab3.IMPATIENT),
        "ignores_a_late_request_or_reply",
    ),
    (
        "",
        "group-clerk-takes-late-reply",
        lab3.TAKES_LATE_REPLY,
        sharded(lab3.IMPATIENT),
        "ignores_a_late_request_or_reply",
    ),
    (LOST_REPLY, "group-table-too-short", TABLE_TOO_SHORT, ONE_SHARDED_DESIGN, "executes_once_across_leaders"),
    (LOST_REPLY, "group-clerks-share-an-id", lab3.SHARED_ID, ONE_SHARDED_DESIGN, "reads_no_old_data"),
    (LOST_REPLY, "group-new-number", lab3.NEW_NUMBER_FOR_EACH_TRY, MIXED, "executes_once_after_a_lost_reply"),
    (OTHER_OPERATION, "group-waits-only-for-index", lab3.ONLY_THE_INDEX, MIXED, "confirms_no_replaced_operation"),
    (
        OTHER_OPERATION,
        "group-waits-for-office",
        lab3.ONLY_INDEX_AND_OFFICE,
        lab3.PATIENT,
        "confirms_no_replaced_operation",
    ),
    (OTHER_OPERATION, "group-entry-of-another-clerk", lab3.WITHOUT_THE_CLERK, MIXED, "tells_similar_operations_apart"),
    (OTHER_OPERATION, "group-waits-for-ever", lab3.WAITS_FOR_EVER, MIXED, "leaves_a_leader_that_is_cut_off"),
    ("Old data", "group-reads-without-the-log", lab3.READS_WITHOUT_THE_LOG, MIXED, "reads_no_old_data"),
    (CUT_OFF, "group-waits-until-term-changes", lab3.UNTIL_TERM_CHANGES, MIXED, "leaves_a_leader_that_is_cut_off"),
    (CUT_OFF, "group-clerk-stays", lab3.STAYS_AFTER_TIMEOUT, MIXED, "leaves_a_leader_that_is_cut_off"),
    (
        "Followers",
        "group-executes-only-for-a-handler",
        lab3.ONLY_FOR_A_HANDLER,
        ONE_SHARDED_DESIGN,
        "reads_no_old_data",
    ),
    ("Followers", "group-followers-keep-no-table", TABLE_ONLY_ON_LEADER, MIXED, "executes_once_across_leaders"),
    ("Waiting with the lock", "group-waits-with-lock", lab3.WAITS_WITH_LOCK, ONE_SHARDED_DESIGN, "TestStaticShards"),
    (
        "An incomplete snapshot",
        "group-keeps-its-own-table",
        lab3.KEEPS_ITS_OWN_TABLE,
        MIXED,
        "executes_once_across_an_installation",
    ),
    (
        "The wrong index",
        "group-snapshot-too-early",
        lab3.SNAPSHOT_BEFORE_EXECUTING,
        MIXED,
        "takes_a_snapshot_at_the_right_index",
    ),
    (
        "The wrong index",
        "group-snapshot-with-index-of-raft",
        lab3.INDEX_OF_RAFT,
        MIXED,
        "takes_a_snapshot_at_the_right_index",
    ),
    (
        NO_CHANGE,
        "group-no-snapshot-after-get",
        no_snapshot_if('op.Kind == "Get"'),
        MIXED,
        "trims_a_log_of_any_operation",
    ),
    (
        NO_CHANGE,
        "no-snapshot-after-configuration",
        no_snapshot_if('op.Kind == "Config"'),
        MIXED,
        "trims_a_log_of_any_change",
    ),
    (NO_CHANGE, "no-snapshot-after-shard", no_snapshot_if('op.Kind == "Install"'), MIXED, "trims_a_log_of_any_change"),
    (
        NO_CHANGE,
        "no-snapshot-after-refusal",
        no_snapshot_if("result[0] != OK"),
        ONE_SHARDED_DESIGN,
        "trims_a_log_of_any_change",
    ),
    (
        "Skipped indices",
        "group-confirms-skipped-index",
        lab3.CONFIRMS_SKIPPED_INDEX,
        MIXED,
        "confirms_no_write_that_a_snapshot_skips",
    ),
]

PLANTED = [
    *(plant("4A", *mistake, found_by=finder) for *mistake, finder in OF_CONTROLLER),
    *(plant("4B", *mistake, found_by=finder) for *mistake, finder in OF_GROUP),
    plant(
        "4B",
        "Two locks",
        "group-and-raft-hold-locks",
        {},
        ONE_SHARDED_DESIGN,
        raft_edit=lab3.PUTS_WITH_LOCK,
        found_by="TestSnapshot",
    ),
]
