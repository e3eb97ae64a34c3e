"""The mistakes for the written scenarios of labs 3 and 4, as edits of tools/traps/services."""

from functools import partial
from pathlib import Path

from support.changes import write_raft
from support.scenario_mistakes.mistake import Mistake, planted
from tools.correct_rafts.variation import MAIN_FILE, Variation, files_of
from tools.traps.services import QUEUES, Edit, write


def edited(part: str, name: str, edit: Edit, design: Edit | None = None) -> Mistake:
    """Make a mistake in the design "queues". `design` is a correct edit without which the mistake is harmless."""
    if design is None:
        return Mistake(name, partial(write, part, QUEUES, edit, None))
    correct = partial(write, part, QUEUES, design, None)
    return Mistake(name, partial(write, part, QUEUES, {**design, **edit}, None), correct=correct)


LEASE = Variation(
    "lease",
    first={
        "__init__": "self.heard = time.monotonic()",
        "follow": "self.heard = time.monotonic()",
        "consider": "if self.role == FOLLOWER and time.monotonic() - self.heard < MIN_TIMEOUT:\n    return",
        "reset_progress": "self.answered = [0.0] * len(self.peers)  # when the last answered request was sent",
        "send_entries": "sent = time.monotonic()",
    },
    edits={"if reply.Success:": "self.answered[peer] = max(self.answered[peer], sent)\n            if reply.Success:"},
    methods="""
        def has_recent_majority(self):
            return self.is_majority(1 + sum(time.monotonic() - sent < MIN_TIMEOUT for sent in self.answered))

        def may_read_at(self, applied):
            with self.mu:
                knows_commit = self.role == LEADER and self.term_at(self.commitIndex) == self.currentTerm
                return knows_commit and applied >= self.commitIndex and self.has_recent_majority()
    """,
)
RARELY_CHECKED_LEASE = Variation(
    "rarely-checked-lease",
    last={
        "reset_progress": "self.has_lease, self.checked = False, 0.0",
        "lead": """
            if time.monotonic() - self.checked >= MIN_TIMEOUT / 2:
                self.has_lease, self.checked = self.has_recent_majority(), time.monotonic()
        """,
    },
    edits={"and self.has_recent_majority()": "and self.has_lease"},
)
READS_WITH_A_LEASE = {
    "index, term, is_leader =": """if op.Kind == "Get" and self.rf.may_read_at(self.last_applied):
                return self.read(op)
            index, term, is_leader ="""
}


def write_with_lease(variations: list[Variation], folder: Path) -> Path:
    """Write a key/value service that reads without the log while its Raft has a lease."""
    write_raft(folder, files_of(variations)[MAIN_FILE], "raft.py")
    return write("3A", QUEUES, READS_WITH_A_LEASE, None, folder)


SNAPSHOTS_IN_A_THREAD = {
    "            buffer = io.BytesIO()\n": """            go(self.take_snapshot)

    def take_snapshot(self):
        with self.mu:
            buffer = io.BytesIO()
""",
    "self.rf.Snapshot(index,": "self.rf.Snapshot(self.last_applied,",
}

OF_LAB_3 = {
    "answers_a_write_and_a_read": [edited("3A", "append-overwrites", {"before + op.Value": "op.Value"})],
    "leaves_a_leader_that_is_cut_off": [planted("clerk-stays-after-timeout")],
    "reads_no_old_data": [
        planted("get-without-the-log"),
        Mistake(
            "lease-lasts-too-long",
            partial(write_with_lease, [LEASE, RARELY_CHECKED_LEASE]),
            correct=partial(write_with_lease, [LEASE]),
        ),
    ],
    "answers_with_a_bare_majority": [
        edited(
            "3A",
            "clerk-waits-for-a-dead-server",
            {"self.leader = (": "if replies[-1].Err:\n                self.leader = ("},
        )
    ],
    "executes_once_after_a_lost_reply": [planted("no-duplicate-table")],
    "executes_once_across_leaders": [planted("followers-keep-no-table")],
    "executes_once_what_is_logged_twice": [planted("table-only-in-handler")],
    "ignores_a_late_request_or_reply": [planted("table-knows-only-last-number"), planted("clerk-takes-late-reply")],
    "confirms_no_replaced_operation": [planted("waits-only-for-index")],
    "tells_similar_operations_apart": [planted("entry-of-another-clerk")],
    "stays_linearizable_with_stalls": [
        edited(
            "3A",
            "result-waits-in-a-shared-field",
            {
                "return waiter.result\n": "self.result = waiter.result\n        with self.mu:\n            return self.result\n"
            },
        )
    ],
    "trims_a_log_of_any_operation": [planted("no-snapshot-after-get")],
    "takes_a_snapshot_at_the_right_index": [planted("snapshot-before-executing")],
    "executes_once_across_a_restart": [planted("snapshot-without-table")],
    "executes_once_across_an_installation": [
        planted("installs-snapshot-without-table"),
        edited("3B", "ignores-each-snapshot", {"self.restore(msg.SnapshotIndex, msg.Snapshot)": "pass"}),
    ],
    "confirms_no_write_that_a_snapshot_skips": [planted("snapshot-confirms-skipped-index")],
    "answers_repetitions_from_a_snapshot": [planted("snapshot-confirms-get-without-value")],
    "keeps_its_data_with_stalls": [
        edited(
            "3B",
            "snapshot-and-index-in-two-sections",
            {"Encode(self.state)\n": "Encode(self.state)\n        with self.mu:\n"},
            design=SNAPSHOTS_IN_A_THREAD,
        )
    ],
}

OF_4A = {
    "gives_shards_to_groups_that_join": [
        edited(
            "4A",
            "balances-only-orphaned-shards",
            {
                "        rebalance(config)": "        if set(config.Shards) - set(config.Groups):\n            rebalance(config)"
            },
        )
    ],
    "balances_shards_alike_at_each_server": [planted("balance-breaks-ties-at-random")],
    "makes_each_change_once": [planted("controller-without-table")],
}

OF_4B = {
    "moves_a_shard_with_its_data": [edited("4B", "shard-travels-without-values", {"dict(values)": "{}"})],
    "exchanges_shards_without_a_deadlock": [planted("calls-other-group-with-lock")],
    "logs_the_arrival_of_a_shard": [
        edited(
            "4B",
            "leader-installs-without-the-log",
            {
                'self.submit(Transfer("Delete", *transfer) if PUSHES else reply.Value)': (
                    "with self.mu:\n                    self.install(reply.Value)"
                )
            },
        )
    ],
    "checks_the_owner_when_it_executes": [planted("owner-checked-only-in-handler")],
    "refuses_a_write_after_a_transfer": [planted("owner-checked-only-in-handler")],
    "waits_for_a_lagging_old_owner": [planted("fetch-returns-served-shard")],
    "skips_no_configuration": [planted("takes-newest-configuration")],
    "passes_on_no_shard_before_it_arrives": [planted("hands-over-shard-before-arrival")],
    "executes_once_at_the_new_owner": [planted("shard-travels-without-table")],
    "executes_once_at_a_third_owner": [planted("passes-on-only-own-clerks")],
    "executes_once_after_a_refusal": [planted("clerk-renumbers-refused-operation")],
    "executes_once_after_another_arrival": [planted("arriving-table-lowers-numbers")],
    "finishes_a_transfer_with_new_leaders": [planted("new-leader-resumes-no-transfer")],
    "finishes_a_transfer_when_it_leads_again": [planted("former-leader-resumes-no-transfer")],
    "finishes_a_transfer_after_a_restart": [planted("snapshot-without-incoming-shards")],
    "finishes_a_transfer_from_a_snapshot": [planted("installs-snapshot-without-incoming-shards")],
    "finishes_a_transfer_without_clerks": [planted("no-empty-command")],
    "takes_each_step_of_a_transfer_once": [planted("confirmation-deletes-oldest-shard")],
    "trims_a_log_of_any_change": [planted("no-snapshot-after-configuration")],
    "ignores_a_message_after_its_move": [planted("installs-shard-twice")],
    "ignores_a_message_in_a_later_move": [planted("installs-shard-of-old-configuration")],
    "confirms_no_replaced_transfer": [planted("confirms-shard-before-commit")],
    "tells_the_shards_of_a_move_apart": [planted("confirms-another-shard")],
    "handles_a_retry_during_a_restart": [planted("transfer-checked-only-in-handler")],
    "repeats_a_message_that_is_lost_for_long": [planted("gives-up-on-transfer")],
}

MISTAKES = OF_LAB_3 | OF_4A | OF_4B
