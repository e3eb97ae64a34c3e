"""The mistakes for the written scenarios of lab 2, as edits of tools/correct_rafts/plain_raft.py."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from support.scenario_mistakes.mistake import Finding, Mistake, planted, unsafe
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps.lab2 import CONFLICTS, REFUSED


def edited(
    name: str,
    edits: Mapping[str, str] | None = None,
    *,
    design: Variation | None = None,
    expected: Finding = "failure",
    **parts: Any,
) -> Mistake:
    """Make a mistake from the `parts` of a Variation. `design` is a correct change without which it is harmless."""
    mistake = Variation(name, edits=edits or {}, **parts)
    if design is None:
        return Mistake(name, partial(write_raft, variations=[mistake]), expected)
    correct = partial(write_raft, variations=[design])
    return Mistake(name, partial(write_raft, variations=[design, mistake]), expected, correct)


def retries_for_ever(method: str, condition: str = "True") -> dict[str, str]:
    """Return an edit with which each thread repeats its failed Call, although the next heartbeat starts another."""
    call = f'not self.peers[peer].Call("Raft.{method}", args, reply):\n'
    gives_up = f"if self.killed() or self.GetState() != (args.Term, True) or not {condition}:"
    return {f"if {call}": f"while {call}            {gives_up}\n    "}


def window_of(size: int) -> Variation:
    """Return a leader that sends a follower only heartbeats while `size` of its Calls with entries are unanswered."""
    call = 'if not self.peers[peer].Call("Raft.AppendEntries", args, reply):'
    return Variation(
        "window",
        last={"reset_progress": "self.unanswered = [0] * len(self.peers)"},
        edits={
            "entries = self.entries_from(previous + 1)": (
                f"entries = self.entries_from(previous + 1) if self.unanswered[peer] < {size} else []\n"
                "        self.unanswered[peer] += bool(entries)"
            ),
            call: f"""is_answered = {call.removeprefix("if not ").removesuffix(":")}
        with self.mu:
            if args.Entries and args.Term == self.currentTerm:
                self.unanswered[peer] -= 1
        if not is_answered:""",
        },
    )


FREES_ONLY_AFTER_A_REPLY = {"if args.Entries and args.Term ==": "if is_answered and args.Entries and args.Term =="}
FOLLOWS_COMMIT = "self.commit_up_to(min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries)))"
LOWERS_COMMIT = {
    FOLLOWS_COMMIT: (
        "self.commitIndex = min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries))\n"
        "        self.can_apply.notify()"
    )
}
APPENDS = "self.put_entries(index, args.Entries[position:])"
COMMITS = "if replicated > self.commitIndex and"
INSTALLS = "            if self.accepts_leader(args, reply):\n                self.install("


def before_install(*lines: str) -> dict[str, str]:
    """Return an edit that adds lines to InstallSnapshot, before it compares the terms."""
    return {INSTALLS: "".join(f"            {line}\n" for line in lines) + INSTALLS}


SHORT_BATCHES = Variation(
    "short batches after a hint at the first entry of a term",
    edits={
        "entries = self.entries_from(previous + 1)": "entries = self.entries_from(previous + 1)[:100]",
        "reply.ConflictIndex = self.commitIndex + 1": "reply.ConflictIndex = self.start_of_term(args.PrevLogIndex)",
    },
    methods="""
        def start_of_term(self, index):
            while index > self.base + 1 and self.term_at(index - 1) == self.term_at(index):
                index -= 1
            return max(index, self.base + 1)
    """,
)
OUTBOX = Variation(
    "outbox",
    imports="import queue",
    first={"__init__": "self.outbox = queue.Queue(100)", "applier": "self.spawn(self.empty_outbox)"},
    edits={"self.applyCh.put(message)": "self.outbox.put(message)"},
    methods="""
        def empty_outbox(self):
            while not self.killed():
                try:
                    self.applyCh.put(self.outbox.get(timeout=0.5))
                except queue.Empty:
                    pass
    """,
)
SCANS_FOR_ITS_TERM = Variation(
    "searches the uncommitted entries for its own term",
    edits={
        "self.term_at(replicated) == self.currentTerm": (
            "self.currentTerm in map(self.term_at, range(self.commitIndex + 1, replicated + 1))"
        )
    },
)
DELIVERS_EACH_INSTALLED_SNAPSHOT = Variation(
    "accepts requests that begin in its snapshot, and delivers each installed snapshot",
    first={
        "take_entries": """
            if 0 < (discarded := self.base - args.PrevLogIndex) <= len(args.Entries):
                args.PrevLogIndex, args.PrevLogTerm = self.base, self.term_at(self.base)
                args.Entries = args.Entries[discarded:]
        """
    },
    last={"install": "self.lastApplied = min(self.lastApplied, index - 1)"},
)
CACHES_ITS_SNAPSHOT = Variation(
    "keeps a copy of its snapshot for followers",
    last={"__init__": "self.outgoing = self.snapshot", "install": "self.outgoing = snapshot  # installed"},
    edits={
        "                self.snapshot = snapshot\n": "                self.snapshot = self.outgoing = snapshot\n",
        "self.term_at(self.base), self.snapshot)": "self.term_at(self.base), self.outgoing)",
    },
)

OF_2A = {
    "elects_one_leader": [edited("counts-no-vote", {"self.votes.add(peer)": "pass"})],
    "sends_heartbeats_as_leader": [edited("sends-one-heartbeat", methods="def lead(self):\n    pass")],
    "replaces_a_disconnected_leader": [edited("follows-for-ever", last={"follow": 'self.deadline = float("inf")'})],
    "elects_no_leader_without_a_majority": [unsafe("half-of-the-votes")],
    "wins_without_a_silent_peer": [planted("waits-for-all-votes")],
    "leads_again_after_stepping_down": [planted("leads-only-once")],
    "steps_down_for_a_newer_leader": [unsafe("leads-on-after-a-reply")],
    "adopts_a_newer_term_from_a_reply": [planted("leader-ignores-term"), planted("candidate-ignores-term", "warning")],
    "stays_leader_despite_an_old_heartbeat": [
        edited(
            "old-heartbeat-deposes",
            first={"accepts_leader": "if self.role == LEADER:\n    self.follow(NOBODY)"},
            expected="wrong step",
        )
    ],
    "votes_once_in_a_term": [unsafe("votes-twice")],
    "refuses_a_candidate_of_an_older_term": [
        edited("votes-in-an-older-term", {"args.Term < self.currentTerm or not": "not"}, expected="wrong step")
    ],
    "ignores_votes_of_an_earlier_term": [unsafe("stale-vote")],
    "counts_votes_anew_in_each_election": [unsafe("accumulated-voters")],
    "draws_a_new_timeout_for_each_election": [planted("draws-once", "warning")],
    "times_out_after_stepping_down": [planted("deposed-leader-has-no-timer")],
    "times_out_despite_an_old_leader": [planted("old-leader-resets-timer", "warning")],
    "sends_few_heartbeats_in_an_outage": [planted("retries-pile-up", "warning")],
}

OF_2B = {
    "applies_a_command_at_the_leader": [edited("leader-commits-nothing", {"self.commit_up_to(replicated)": "pass"})],
    "applies_commands_at_each_follower": [edited("follower-commits-nothing", {FOLLOWS_COMMIT: "pass"})],
    "repeats_entries_after_lost_replies": [
        edited("waits-for-a-lost-reply", FREES_ONLY_AFTER_A_REPLY, design=window_of(1)),
        edited("window-stays-full", FREES_ONLY_AFTER_A_REPLY, design=window_of(256)),
    ],
    "applies_without_a_further_command": [planted("heartbeat-commits-nothing")],
    "commits_again_after_stepping_down": [
        edited(
            "commits-in-one-term-only",
            {COMMITS: f"{COMMITS} self.offices == 1 and"},
            first={"__init__": "self.offices = 0", "become_leader": "self.offices += 1"},
        )
    ],
    "commits_while_commands_keep_arriving": [planted("commits-only-its-last-entry")],
    "backs_up_for_a_follower_that_is_behind": [
        edited(
            "backs-up-only-for-a-conflict",
            {
                "reply.ConflictIndex = self.last_index() + 1": "pass",
                REFUSED: REFUSED.replace("elif", "elif reply.ConflictIndex and"),
            },
        )
    ],
    "replaces_conflicting_entries": [edited("keeps-conflicting-entries", {CONFLICTS: "if index > self.last_index():"})],
    "backs_up_after_a_refused_heartbeat": [planted("ignores-refused-heartbeat")],
    "refuses_a_candidate_with_a_shorter_log": [unsafe("ignores-the-length")],
    "refuses_a_longer_but_older_log": [planted("longer-log-wins")],
    "rechecks_its_earlier_candidate": [
        edited(
            "keeps-a-vote-of-an-older-term",
            {
                "            self.votedFor = NOBODY\n            self.role": "            self.role",
                "not self.is_up_to_date(args)": "not (self.votedFor == args.CandidateId or self.is_up_to_date(args))",
            },
            first={"consider": "if args.Term > self.currentTerm:\n    self.votedFor = NOBODY"},
        )
    ],
    "times_out_despite_refused_candidates": [planted("refused-vote-resets-timer", "warning")],
    "counts_only_the_entries_that_it_sent": [unsafe("matches-its-own-last-index")],
    "commits_only_entries_that_match": [planted("commits-its-whole-log")],
    "commits_no_wrong_entry_after_a_long_log": [
        edited(
            "commits-beyond-a-batch",
            {FOLLOWS_COMMIT: "self.commit_up_to(min(args.LeaderCommit, self.last_index()))"},
            design=SHORT_BATCHES,
        )
    ],
    "replaces_uncommitted_entries_of_a_majority": [unsafe("figure-8")],
    "keeps_entries_after_a_late_heartbeat": [unsafe("truncates-at-a-heartbeat")],
    "keeps_entries_after_a_late_request": [unsafe("keeps-only-committed-entries")],
    "refuses_entries_of_an_older_term": [unsafe("obeys-an-old-leader")],
    "steps_down_when_entries_are_refused": [planted("entries-ignore-term")],
    "ignores_a_success_of_an_earlier_term": [unsafe("stale-success")],
    "applies_entries_committed_during_a_put": [planted("applier-misses-notify")],
    "applies_in_order_after_a_long_pause": [
        edited(
            "bypasses-a-full-outbox",
            {"self.outbox.put(message)": "(self.applyCh if self.outbox.full() else self.outbox).put(message)"},
            design=OUTBOX,
        )
    ],
    "sends_few_entries_in_an_outage": [
        edited("retries-of-entries-pile-up", retries_for_ever("AppendEntries", "args.Entries"), expected="warning")
    ],
    "checks_its_role_again_after_a_stall": [planted("start-in-two-sections")],
    "checks_its_term_again_after_a_stall": [planted("discards-only-slow-replies")],
}

OF_2C = {
    "restores_its_term_and_its_log": [
        edited("restores-no-log", {"            self.reset_log(base, term, entries)\n": ""}),
        edited(
            "restores-no-current-term",
            {"self.currentTerm, self.votedFor, base,": "_, self.votedFor, base,"},
            expected="wrong step",
        ),
    ],
    "saves_a_command_in_start": [unsafe("does-not-save-in-start")],
    "saves_an_entry_that_replaces_another": [unsafe("saves-only-a-longer-log")],
    "saves_an_append_in_one_step": [
        edited(
            "saves-terms-before-commands",
            {
                APPENDS: (
                    "self.put_entries(index, [Entry(new.Term, 0) for new in args.Entries[position:]])\n"
                    f"                self.persist()\n                {APPENDS}"
                )
            },
        )
    ],
    "saves_a_term_without_a_vote": [planted("term-not-saved", "warning")],
    "remembers_its_vote_after_a_restart": [unsafe("does-not-restore-its-vote")],
    "saves_a_vote_in_a_known_term": [unsafe("saves-its-vote-only-in-a-new-term")],
    "saves_a_new_term_in_one_step": [planted("saves-no-vote-first")],
    "saves_its_candidacy_in_one_step": [
        edited("candidate-saves-no-vote-first", first={"start_election": "self.votedFor = NOBODY\nself.persist()"})
    ],
    "waits_for_its_timeout_after_a_restart": [planted("election-at-restart", "warning")],
    "makes_progress_with_a_bare_majority": [
        edited("commits-only-with-all", {"matches[len(matches) // 2]": "matches[0]"})
    ],
    "commits_no_older_entry_by_counting": [planted("counts-older-entries")],
    "counts_replicas_only_of_its_own_entry": [unsafe("figure-8-by-the-last-entry")],
    "keeps_its_progress_after_a_late_success": [planted("adds-up-successes")],
    "keeps_its_progress_after_late_refusals": [planted("each-refusal-backs-up")],
    "backs_up_many_entries_at_once": [planted("backs-up-by-one")],
}

OF_2D = {
    "discards_entries_up_to_a_snapshot": [edited("discards-nothing", {"if index > self.base:": "if False:"})],
    "resumes_from_its_saved_snapshot": [planted("restart-forgets-snapshot")],
    "votes_by_the_last_discarded_entry": [
        planted("empty-log-votes-for-all"),
        edited(
            "second-snapshot-loses-the-term",
            {
                "if index > self.base:": "if index >= self.base:",
                "(index, self.term_at(index),": "(index, self.term_at(index) if index > self.base else 0,",
            },
        ),
    ],
    "leads_followers_that_have_snapshots": [
        edited("commit-index-falls-into-the-snapshot", LOWERS_COMMIT, design=SCANS_FOR_ITS_TERM)
    ],
    "accepts_entries_that_it_has_discarded": [planted("refuses-for-ever")],
    "stores_the_entries_that_follow_discarded_ones": [unsafe("skips-a-request-that-begins-in-its-snapshot")],
    "ignores_a_late_discarded_entry": [planted("reads-discarded-entry")],
    "survives_replies_about_discarded_entries": [
        edited(
            "success-reads-a-discarded-entry", {COMMITS: "if self.term_at(index) and replicated > self.commitIndex and"}
        )
    ],
    "survives_a_conflict_in_discarded_entries": [
        edited(
            "refusal-reads-a-discarded-entry",
            {REFUSED: REFUSED.replace("elif", "elif self.term_at(args.PrevLogIndex) and")},
        )
    ],
    "sends_a_snapshot_to_a_lagging_follower": [
        edited(
            "sends-no-snapshot",
            {"previous = self.nextIndex[peer] - 1": "previous = max(self.nextIndex[peer] - 1, self.base)"},
        )
    ],
    "passes_on_an_installed_snapshot": [
        edited("sends-its-earlier-snapshot", {"self.outgoing = snapshot  # installed": ""}, design=CACHES_ITS_SNAPSHOT),
        planted("install-saves-nothing"),
    ],
    "keeps_the_entries_after_a_snapshot": [unsafe("snapshot-drops-later-entries")],
    "never_lowers_its_commit_index": [
        edited("lowers-its-commit-index", LOWERS_COMMIT, design=DELIVERS_EACH_INSTALLED_SNAPSHOT)
    ],
    "follows_a_leader_that_repeats_a_snapshot": [
        edited(
            "known-snapshot-resets-no-timer",
            before_install(
                "if args.Term == self.currentTerm and args.LastIncludedIndex <= self.commitIndex:",
                "    reply.Term = self.currentTerm",
                "    return",
            ),
            expected="warning",
        )
    ],
    "counts_only_the_snapshot_that_it_sent": [
        edited("matches-its-newest-snapshot", {"(peer, args.LastIncludedIndex)": "(peer, self.base)"})
    ],
    "repairs_a_conflict_next_to_a_snapshot": [planted("truncates-by-index")],
    "saves_state_and_snapshot_in_one_step": [planted("two-saves")],
    "lets_a_slow_service_catch_up": [planted("bounded-backlog")],
    "steps_down_when_a_snapshot_is_refused": [planted("snapshot-ignores-term")],
    "stays_leader_despite_an_old_snapshot": [
        edited(
            "old-snapshot-deposes",
            before_install("if self.role == LEADER:", "    self.follow(NOBODY)"),
            expected="wrong step",
        )
    ],
    "ignores_an_old_reply_to_its_snapshot": [
        edited(
            "believes-an-old-reply-to-its-snapshot",
            {
                "if self.still_leads(peer, args, reply):": "if self.still_leads(peer, args, reply) or self.role == LEADER:"
            },
        )
    ],
    "times_out_despite_old_snapshots": [
        edited("old-snapshot-resets-timer", before_install("self.reset_timer()"), expected="warning")
    ],
    "sends_few_snapshots_in_an_outage": [
        edited("retries-of-snapshots-pile-up", retries_for_ever("InstallSnapshot"), expected="warning")
    ],
    "installs_a_snapshot_in_any_state": [planted("install-keeps-conflict")],
    "handles_a_snapshot_during_a_stall": [planted("snapshot-in-two-sections")],
    "handles_entries_during_a_stall": [planted("entries-follow-a-pending-snapshot")],
}

MISTAKES = OF_2A | OF_2B | OF_2C | OF_2D
