"""The traps of docs/shardkv.md, as edits of services/replica.py, services/controller.py and services/sharded.py.

The comment above a mistake gives a sequence that shows its harm. A and B are groups.
"""

from . import lab3_in_lab4
from .lab3 import ONE_DESIGN, compares_only, snapshot_without
from .services import CLERK_TIMEOUT, QUEUES, SHORT_TIMEOUT, plant, unchanged
from .services.sharded_designs import FETCHED, MIXED, OFFERED, ONE_TABLE, OVERLAPPING, PUSHED, designs
from .trap import Harmless

CORRECT = {"4A": unchanged("4A"), "4B": unchanged("4B", MIXED | PUSHED | FETCHED | ONE_TABLE | OVERLAPPING | OFFERED)}

NEVER_WAITS_FOR_SHARDS = {"return not self.state.Incoming": "return True"}

PLANTED = [
    plant(
        "4A",
        "Shared lists",
        "configurations-share-groups",
        {"last.copy()": "Config(last.Num, list(last.Shards), last.Groups)"},
        ONE_DESIGN,
        found_by="TestBasic",
    ),
    plant(
        "4A",
        "Shared lists",
        "configurations-share-shards",
        {"last.copy()": "Config(last.Num, last.Shards, dict(last.Groups))"},
        ONE_DESIGN,
        found_by="TestBasic",
    ),
    # Several groups join at once. Two leaders in turn answer a Query for that configuration.
    plant(
        "4A",
        "Servers that disagree",
        "balance-breaks-ties-at-random",
        {"count(gid), gid)": "count(gid), random.random())"},
        ONE_DESIGN,
        found_by="TestMulti",
    ),
    plant(
        "4A",
        "Too many moves",
        "deals-all-shards-again",
        {"if gid in places:": "if False:"},
        ONE_DESIGN,
        found_by="TestMinimalAgain",
    ),
    # A group with a lower gid joins three others, and gets three shards where two are enough.
    plant(
        "4A",
        "Too many moves",
        "lowest-gids-get-extra-shards",
        {", key=lambda gid: (-config.Shards.count(gid), gid)": ""},
        found_by="balances_shards_alike_at_each_server",
    ),
    # The reply to a Query is lost, and the repetition gets configuration 0. Harmless if the handler reads.
    plant(
        "4A",
        "A repeated request",
        "repeated-query-without-answer",
        {
            'if op.Kind == "Query":': """if op.Kind == "Query" and self.is_new(op):
            self.state.Done[op.Clerk] = op.Number"""
        },
        {"queues": QUEUES, "short-timeout": SHORT_TIMEOUT, "clerk-timeout": CLERK_TIMEOUT},
        found_by="makes_each_change_once",
    ),
    # A write arrives while the configuration that takes its shard away is in the log, but not committed.
    plant(
        "4B",
        "A check only in the handler",
        "owner-checked-only-in-handler",
        {"CHECKS_EARLY and ": "", "if not self.serves(shard):": "if False:"},
        MIXED,
        found_by="checks_the_owner_when_it_executes",
    ),
    # A Get and then a configuration commit at once. The applier empties the shard before the handler wakes up.
    plant(
        "4B",
        "A check only in the handler",
        "get-reads-after-shard-has-left",
        {"if READS_IN_HANDLER and ": "if "},
        MIXED,
        found_by="checks_the_owner_when_it_executes",
    ),
    # A is down during two changes that move its shards, and B takes both. They disagree on the transfers.
    plant(
        "4B",
        "Skipped configurations",
        "takes-newest-configuration",
        {"Query(num)": "Query(-1)", "config.Num != state.Current.Num + 1": "config.Num <= state.Current.Num"},
        MIXED,
        found_by="skips_no_configuration",
    ),
    # B gains a shard and loses it again before it has arrived. The next owner waits for ever.
    plant(
        "4B",
        "Skipped configurations",
        "next-configuration-before-shards",
        NEVER_WAITS_FOR_SHARDS,
        MIXED,
        found_by="passes_on_no_shard_before_it_arrives",
    ),
    # The same sequence, but the next owner gets an empty shard.
    plant(
        "4B",
        "A shard that is handed over too early",
        "hands-over-shard-before-arrival",
        NEVER_WAITS_FOR_SHARDS | {"was_mine = state.Held[shard]": "was_mine = state.Current.Shards[shard] == self.gid"},
        MIXED,
        found_by="passes_on_no_shard_before_it_arrives",
    ),
    # B fetches a shard before A knows the configuration. Then A executes a write.
    plant(
        "4B",
        "A shard that is handed over too early",
        "fetch-returns-served-shard",
        {
            "args.Shard) in self.state.Outgoing:": "args.Shard) in self.state.Outgoing or self.serves(args.Shard):",
            "self.state.Frozen[num, shard]": "self.state.Frozen.get((num, shard), self.state.Values[shard])",
        },
        FETCHED,
        found_by="waits_for_a_lagging_old_owner",
    ),
    # A executes a write while it waits for the reply to its transfer.
    plant(
        "4B",
        "A shard that is handed over too early",
        "serves-until-push-is-confirmed",
        {
            "                state.Values[shard] = {}\n": "",
            "def serves(self, shard):": """def serves(self, shard):
        if (self.state.Current.Num, shard) in self.state.Outgoing:
            return True""",
        },
        PUSHED,
        found_by="ignores_a_message_after_its_move",
    ),
    plant(
        "4B",
        "An owner that has left",
        "old-owner-from-new-configuration",
        {"= state.LastOwner[shard]": "= config.Groups.get(state.Current.Shards[shard], [])"},
        designs("queues+fetched"),
        found_by="TestJoinLeave",
    ),
    # A's reply to an Append is lost, the shard moves, and the clerk repeats the Append at B.
    plant(
        "4B",
        "The duplicate table",
        "shard-travels-without-table",
        {"dict(self.table(shard))": "{}"},
        MIXED,
        found_by="executes_once_at_the_new_owner",
    ),
    # B's reply to an Append is lost, and another shard arrives before the repetition. This edit and the next one are
    # harmless with a table for each shard.
    plant(
        "4B",
        "The duplicate table",
        "arriving-table-replaces-own",
        {"table = self.table(op.Shard)": "table = self.state.Done[0] = {}"},
        ONE_TABLE,
        found_by="executes_once_after_another_arrival",
    ),
    # The same sequence, after an earlier write of that clerk at the shard's old owner.
    plant(
        "4B",
        "The duplicate table",
        "arriving-table-lowers-numbers",
        {"max(number, table.get(clerk, 0))": "number"},
        ONE_TABLE,
        found_by="executes_once_after_another_arrival",
    ),
    # A's reply to an Append is lost, and the shard moves on from B before the repetition.
    plant(
        "4B",
        "The duplicate table",
        "passes-on-only-own-clerks",
        {
            "dict(self.table(shard))": "{c: n for c, n in self.table(shard).items() if c in self.table(-1)}",
            "table[op.Clerk] = op.Number": "table[op.Clerk] = self.table(-1)[op.Clerk] = op.Number",
        },
        designs("queues+fetched"),
        found_by="executes_once_at_a_third_owner",
    ),
    # A write follows the configuration in A's log. A refuses it, and then hands over a table that lists it.
    plant(
        "4B",
        "A refused operation",
        "table-lists-refused-operation",
        {
            "return ErrWrongGroup, None": """table[op.Clerk] = max(op.Number, table.get(op.Clerk, 0))
            return ErrWrongGroup, None"""
        },
        MIXED,
        found_by="checks_the_owner_when_it_executes",
    ),
    # A's reply to an Append is lost, and the shard moves. A refuses the repetition, and B executes it.
    plant(
        "4B",
        "A refused operation",
        "clerk-renumbers-refused-operation",
        {
            "self.config = self.controller": """if any(reply.Err == ErrWrongGroup for reply in replies):
                self.number += 1
            self.config = self.controller"""
        },
        MIXED,
        found_by="executes_once_after_a_refusal",
    ),
    # B's reply to a transfer is lost, and B executes a write before the repetition. The other designs are left out:
    # their leader fetches a shard with one thread, so the network alone cannot make it arrive twice.
    plant(
        "4B",
        "A late transfer",
        "installs-shard-twice",
        {"if transfer in self.state.Incoming:": "if op.Num == self.state.Current.Num:"},
        PUSHED,
        found_by="ignores_a_message_after_its_move",
    ),
    # A shard moves from A to B, back to A for a write, and to B again. A copy of the first transfer arrives first.
    plant(
        "4B",
        "A late transfer",
        "installs-shard-of-old-configuration",
        {"transfer = op.Num, op.Shard": "transfer = self.state.Current.Num, op.Shard"},
        PUSHED,
        found_by="ignores_a_message_in_a_later_move",
    ),
    # The same moves. A's reply to an attempt at the first transfer arrives during the last one.
    plant(
        "4B",
        "A late transfer",
        "late-reply-gets-current-number",
        {
            "if reply.Err == OK:\n                self.submit(": "if reply.Err == OK:\n                reply.Value.Num = self.state.Current.Num\n                self.submit("
        },
        OVERLAPPING,
        found_by="ignores_a_message_in_a_later_move",
    ),
    # The same moves. B fetches before A knows the last configuration, and gets A's copy from the first move.
    plant(
        "4B",
        "A late transfer",
        "fetches-shard-of-old-configuration",
        {
            "(args.Num, args.Shard) in self.state.Outgoing": "args.Shard in self.state.Frozen",
            "Frozen: dict[tuple[int, int],": "Frozen: dict[int,",
            "Frozen[config.Num, shard]": "Frozen[shard]",
            "Frozen[num, shard]": "Frozen[shard]",
        },
        FETCHED,
        found_by="waits_for_a_lagging_old_owner",
    ),
    # The same moves. B's reply to the first transfer arrives before A has sent the last one.
    plant(
        "4B",
        "A late transfer",
        "late-confirmation-deletes-later-shard",
        {'Transfer("Delete", *transfer)': 'Transfer("Delete", self.state.Current.Num, transfer[1])'},
        PUSHED,
        found_by="ignores_a_message_in_a_later_move",
    ),
    # A logs B's confirmation twice, while a second shard waits for its turn.
    plant(
        "4B",
        "A late transfer",
        "confirmation-deletes-oldest-shard",
        {
            "Outgoing.pop((op.Num, op.Shard), None)": "Outgoing.pop(min(self.state.Outgoing, default=None), None)",
            "transfer not in self.busy:": "not self.busy:",
        },
        designs("queues+pushed"),
        found_by="takes_each_step_of_a_transfer_once",
    ),
    # B restarts from a snapshot in which it awaits the shard, and logs A's retry before it has applied its log again.
    plant(
        "4B",
        "A late transfer",
        "transfer-checked-only-in-handler",
        {
            "if transfer in self.state.Incoming:": "if True:",
            "reply.Err = ErrNotReady\n                return\n": """reply.Err = ErrNotReady
                return
            if (args.Num, args.Shard) not in self.state.Incoming:
                reply.Err = OK
                return
""",
        },
        PUSHED,
        found_by="handles_a_retry_during_a_restart",
    ),
    # A transfer reaches a leader of B that has been replaced. A deletes the only copy.
    plant(
        "4B",
        "A confirmation that comes too early",
        "confirms-shard-before-commit",
        {"reply.Err, _ = self.submit(args)": "reply.Err = OK if self.rf.Start(args)[2] else ErrWrongLeader"},
        PUSHED,
        found_by="confirms_no_replaced_transfer",
    ),
    # The same, and that leader's successor has committed another shard at the index.
    plant(
        "4B",
        "A confirmation that comes too early",
        "confirms-another-shard",
        compares_only("Kind", "Clerk", "Number", "Num"),
        PUSHED,
        found_by="tells_the_shards_of_a_move_apart",
    ),
    plant(
        "4B",
        "",
        "polls-without-pause",
        {"time.sleep(POLL)": "time.sleep(0 if is_settled and self.leads() else POLL)"},
        MIXED,
        found_by="repeats_a_message_that_is_lost_for_long",
    ),
    # The groups do not reach each other for some seconds.
    plant(
        "4B",
        "An abandoned transfer",
        "gives-up-on-transfer",
        {"itertools.cycle(names)": "names * 40"},
        MIXED,
        found_by="repeats_a_message_that_is_lost_for_long",
    ),
    # A leader stops its attempts when it loses its role, and takes them for running when it leads again.
    plant(
        "4B",
        "An abandoned transfer",
        "former-leader-resumes-no-transfer",
        {"self.busy.discard(transfer)": "pass"},
        MIXED,
        found_by="finishes_a_transfer_when_it_leads_again",
    ),
    plant(
        "4B",
        "An incomplete snapshot",
        "snapshot-without-configuration",
        snapshot_without("Current"),
        designs("queues+fetched"),
        found_by="TestSnapshot",
    ),
    # B makes a snapshot while it waits for a shard, and restarts.
    plant(
        "4B",
        "An incomplete snapshot",
        "snapshot-without-incoming-shards",
        snapshot_without("Incoming"),
        MIXED,
        found_by="finishes_a_transfer_after_a_restart",
    ),
    # A follower of B learns of a move only from its leader's snapshot, and leads before the shard has come.
    plant(
        "4B",
        "An incomplete snapshot",
        "installs-snapshot-without-incoming-shards",
        {"self.decode(snapshot)": "dataclasses.replace(self.decode(snapshot), Incoming=self.state.Incoming)"},
        MIXED,
        found_by="finishes_a_transfer_from_a_snapshot",
    ),
    # A makes a snapshot before it has handed over a lost shard, and restarts.
    plant(
        "4B",
        "An incomplete snapshot",
        "snapshot-without-outgoing-shards",
        snapshot_without("Outgoing"),
        MIXED | OFFERED,
        found_by="finishes_a_transfer_after_a_restart",
    ),
    # The reply to an Append is lost, and a snapshot covers it. The group restarts before the repetition arrives.
    plant(
        "4B",
        "An incomplete snapshot",
        "group-snapshot-without-table",
        snapshot_without("Done"),
        MIXED,
        found_by="executes_once_at_the_new_owner",
    ),
    # B confirms a shard, and restarts from a snapshot in which it still waits for it. The shard moves on, and no clerk
    # comes to B. Harmless with fetched shards: B fetches again, which adds an entry.
    plant(
        "4B",
        "A leader without an entry of its term",
        "no-empty-command",
        {'self.rf.Start(Op("Nothing"))': ""},
        PUSHED,
        found_by="finishes_a_transfer_without_clerks",
        missing="does the service start an empty command",
    ),
    # One shard moves from A to B, and then one from B to A. Both leaders call before either request arrives. With
    # pushed shards, B must have got A's shard first, so A's Call is a repetition after a lost reply.
    plant(
        "4B",
        "Groups that wait for each other",
        "calls-other-group-with-lock",
        {"reply = call_with_timeout(self.make_end": "    reply = call_with_timeout(self.make_end"},
        MIXED,
        found_by="exchanges_shards_without_a_deadlock",
    ),
    # All servers of a group have taken a configuration. Their leader changes before its transfer succeeds.
    plant(
        "4B",
        "Groups that wait for each other",
        "new-leader-resumes-no-transfer",
        {
            "with self.mu:\n                    self.start_transfers()": "",
            "state.Current = config.copy()": "state.Current = config.copy()\n        self.start_transfers()",
        },
        MIXED,
        found_by="finishes_a_transfer_with_new_leaders",
    ),
    # A follower misses a shard and an Append to it. It gets the changed entry, appends again, and leads later.
    plant(
        "4B",
        "Shared dicts",
        "state-shares-dict-with-log",
        {"dict(op.Values)": "op.Values"},
        MIXED,
        found_by="logs_the_arrival_of_a_shard",
    ),
    *lab3_in_lab4.PLANTED,
]

HARMLESS = [
    Harmless(
        "4A", "Servers that disagree", "only the order of a set of strings: servers in one process hash strings alike"
    ),
    Harmless(
        "4B",
        "Shared dicts",
        "only the copy into a message: a lost shard never changes, and a newer duplicate table is valid, too",
    ),
]
