"""The traps of docs/assignment.md, as edits of the generator's plain Raft (tools.correct_rafts)."""

from functools import partial

from ..correct_rafts.generator import named
from ..correct_rafts.variation import Variation, write_raft
from .trap import Harmless, Planted

ONLY_WITH_HEARTBEATS = Variation(
    "only-with-heartbeats",
    methods="def announce(self):\n    pass",
    edits={"HEARTBEAT = 0.1": "HEARTBEAT = 0.12", "MIN_TIMEOUT = 0.3": "MIN_TIMEOUT = 0.5"},
)
EMPTY_HEARTBEATS = Variation(
    "empty-heartbeats",
    last={
        "broadcast": """
            for peer in self.others:
                if self.base <= (index := self.nextIndex[peer] - 1) < self.last_index():
                    args = AppendEntriesArgs(self.currentTerm, self.me, index, self.term_at(index), [], self.commitIndex)
                    self.spawn(self.send_entries, peer, args)
        """
    },
)
DESIGNS = {
    "at-once": [],
    "with-heartbeats": [ONLY_WITH_HEARTBEATS, *named(["check-quorum"])],
    "slow-batches": named(["long-timeouts", "ticks", "batches", "buffered-requests"]),
    "status-enum": named(["status-enum"]),
    "small-setters": named(["small-setters"]),
}
CORRECT = {"2D": {design: partial(write_raft, variations=variations) for design, variations in DESIGNS.items()}}


def plant(part, trap, name, found_by, edits, *, needs=(), missing="", **parts):
    """`needs` has correct variations without which the edit is harmless, and `parts` are those of a Variation."""
    mistake = Variation(name, edits=edits, **parts)
    designs = {design: partial(write_raft, variations=[*DESIGNS[design], *needs, mistake]) for design in DESIGNS}
    correct = {design: partial(write_raft, variations=[*DESIGNS[design], *needs]) for design in DESIGNS}
    return Planted(part, trap, name, found_by, designs, correct, missing)


ASKS = "self.spawn(self.ask_for_vote, peer, self.vote_request(self.currentTerm))"
CONFLICTS = "if index > self.last_index() or self.term_at(index) != entry.Term:"
MISMATCH = "if args.PrevLogIndex < self.base or self.term_at(args.PrevLogIndex) != args.PrevLogTerm:"
REFUSED = "elif self.nextIndex[peer] == args.PrevLogIndex + 1:"
BACKS_UP = "self.nextIndex[peer] = max(reply.ConflictIndex, self.matchIndex[peer] + 1)"
UP_TO_DATE = "(args.LastLogTerm, args.LastLogIndex) >= (self.term_at(self.last_index()), self.last_index())"
APPLIES_BATCHES = """
    def applier(self):
        while not self.killed():
            with self.mu:
                self.can_apply.wait_for(lambda: self.lastApplied < self.commitIndex or self.killed())
                messages = self.take_messages()
            self.put_all(messages)

    def take_messages(self):
        messages = []
        while self.lastApplied < self.commitIndex:
            messages.append(self.next_message())
        return messages

    def put_all(self, messages):
        for message in messages:
            self.applyCh.put(message)
"""

PLANTED = [
    plant(
        "2A",
        "Waiting for one peer",
        "waits-for-all-votes",
        "wins_without_a_silent_peer",
        {"self.ask_for_vote, peer": "self.ask_and_count, peer", "if self.is_majority(len(self.votes)):": "if False:"},
        first={"start_election": "self.unanswered = len(self.others)"},
        methods="""
            def ask_and_count(self, peer, args):
                self.ask_for_vote(peer, args)
                with self.mu:
                    if self.role == CANDIDATE and self.currentTerm == args.Term:
                        self.unanswered -= 1
                        if not self.unanswered and self.is_majority(len(self.votes)):
                            self.become_leader()
        """,
    ),
    plant(
        "2A",
        "Late replies",
        "counts-old-votes",
        "ignores_votes_of_an_earlier_term",
        {" and self.currentTerm == args.Term and reply.VoteGranted": " and reply.VoteGranted"},
    ),
    plant(
        "2B",
        "Late replies",
        "believes-replies-of-earlier-terms",
        "ignores_a_success_of_an_earlier_term",
        {"return self.role == LEADER and self.currentTerm == args.Term": "return self.role == LEADER"},
        missing=r"the reply belongs to a request of term \d+; are such replies dropped",
    ),
    plant(
        "2A",
        "Terms in replies",
        "candidate-ignores-term",
        "adopts_a_newer_term_from_a_reply",
        {"            self.observe(reply.Term)\n": ""},
    ),
    plant(
        "2A",
        "Terms in replies",
        "leader-ignores-term",
        "adopts_a_newer_term_from_a_reply",
        {"self.observe(reply.Term)\n        return": "return reply.Term <= args.Term and"},
    ),
    plant(
        "2A",
        "Timeouts that are not random",
        "draws-once",
        "draws_a_new_timeout_for_each_election",
        {},
        patterns={r"random\.(uniform|randint)": r"random.Random(self.luck).\1"},
        first={"__init__": "self.luck = random.random()"},
        missing="draw a new random timeout",
    ),
    plant(
        "2A",
        "Timeouts that are not random",
        "draws-in-a-default-argument",
        "draws_a_new_timeout_for_each_election",
        {"def reset_timer(self):": "def reset_timer(self, luck=random.random()):"},
        patterns={r"random\.(uniform|randint)": r"random.Random(luck).\1"},
        missing="draw a new random timeout",
    ),
    plant(
        "2A",
        "Resetting the timer too often",
        "old-leader-resets-timer",
        "times_out_despite_an_old_leader",
        {},
        first={"accepts_leader": "self.reset_timer()"},
        missing="only the current leader and a granted vote postpone an election",
    ),
    plant(
        "2B",
        "Resetting the timer too often",
        "each-candidate-resets-timer",
        "times_out_despite_refused_candidates",
        {},
        first={"consider": "self.reset_timer()"},
        missing="a refused vote postpones no election",
    ),
    plant(
        "2B",
        "Resetting the timer too often",
        "refused-vote-resets-timer",
        "times_out_despite_refused_candidates",
        {
            "        if args.Term < self.currentTerm or not": "        if args.Term == self.currentTerm:\n            self.reset_timer()\n        if args.Term < self.currentTerm or not"
        },
        missing="a refused vote postpones no election",
    ),
    plant(
        "2A",
        "The vote",
        "zero-is-no-vote",
        "votes_once_in_a_term",
        {
            "NOBODY = -1": "NOBODY = None",
            "self.votedFor in (NOBODY, args.CandidateId)": "not self.votedFor or self.votedFor == args.CandidateId",
        },
    ),
    plant(
        "2A", "The vote", "heartbeat-clears-vote", "votes_once_in_a_term", {}, last={"follow": "self.votedFor = NOBODY"}
    ),
    plant(
        "2A",
        "Threads and flags that work only once",
        "leads-only-once",
        "leads_again_after_stepping_down",
        {},
        first={
            "__init__": "self.offices = 0",
            "become_leader": "self.offices += 1",
            "broadcast": "if self.offices > 1:\n    return",
        },
    ),
    plant(
        "2A",
        "Taking the lock twice",
        "locks-twice",
        "TestInitialElection2A",
        {},
        first={"become_leader": "self.GetState()"},
    ),
    plant(
        "2B",
        "Indices",
        "returns-the-position",
        "TestBasicAgree2B",
        {"return self.last_index(), self.currentTerm": "return self.last_index() - 1, self.currentTerm"},
    ),
    plant(
        "2B",
        "Heartbeats as a special case",
        "heartbeat-skips-check",
        "backs_up_after_a_refused_heartbeat",
        {MISMATCH: f"if args.Entries and ({MISMATCH[3:-1]}):"},
    ),
    plant(
        "2B",
        "Heartbeats as a special case",
        "ignores-refused-heartbeat",
        "backs_up_after_a_refused_heartbeat",
        {REFUSED: REFUSED.replace("elif", "elif args.Entries and")},
        missing="lower nextIndex after each refusal",
    ),
    plant(
        "2B",
        "Deleting too much",
        "always-truncates",
        "keeps_entries_after_a_late_heartbeat",
        {
            "        for position, entry": "        self.put_entries(args.PrevLogIndex + 1, [])\n        for position, entry"
        },
    ),
    plant(
        "2B",
        "Deleting too much",
        "truncates-with-entries",
        "keeps_entries_after_a_late_request",
        {CONFLICTS: "if True:"},
    ),
    plant(
        "2B",
        "Committing too much",
        "commits-its-whole-log",
        "commits_only_entries_that_match",
        {"min(args.LeaderCommit, args.PrevLogIndex + len(args.Entries))": "min(args.LeaderCommit, self.last_index())"},
        needs=[EMPTY_HEARTBEATS],
        missing="commit at most up to PrevLogIndex plus",
    ),
    plant(
        "2B",
        "A log that grows during a Call",
        "matches-its-whole-log",
        "counts_only_the_entries_that_it_sent",
        {"(peer, args.PrevLogIndex + len(args.Entries))": "(peer, self.last_index())"},
    ),
    plant(
        "2B",
        "Lost messages",
        "backs-up-after-a-loss",
        "repeats_entries_after_lost_replies",
        {
            '"Raft.AppendEntries", args, reply):\n': '"Raft.AppendEntries", args, reply):\n            with self.mu:\n                self.nextIndex[peer] -= 1\n',
            "if previous < self.base:": "if self.base and previous < self.base:",
        },
    ),
    plant(
        "2B",
        '"Up-to-date"',
        "longer-log-wins",
        "refuses_a_longer_but_older_log",
        {UP_TO_DATE: "args.LastLogTerm > self.term_at(self.last_index()) or args.LastLogIndex >= self.last_index()"},
    ),
    plant(
        "2B",
        '"Up-to-date"',
        "compares-only-terms",
        "refuses_a_candidate_with_a_shorter_log",
        {UP_TO_DATE: "args.LastLogTerm >= self.term_at(self.last_index())"},
    ),
    plant(
        "2B",
        "Applying",
        "thread-for-each-batch",
        "applies_entries_committed_during_a_put",
        {"self.put_all(messages)": "self.spawn(self.put_all, messages)"},
        methods=APPLIES_BATCHES,
    ),
    plant(
        "2B",
        "Waiting for the next command",
        "applier-misses-notify",
        "applies_entries_committed_during_a_put",
        {"wait_for(lambda: self.lastApplied < self.commitIndex or self.killed())": "wait()"},
        methods=APPLIES_BATCHES,
    ),
    plant(
        "2B",
        "",
        "commits-only-its-last-entry",
        "commits_while_commands_keep_arriving",
        {"if replicated > self.commitIndex and": "if replicated == self.last_index() and"},
    ),
    plant(
        "2B",
        "Too many RPCs",
        "announces-each-commit",
        "TestCount2B",
        {
            "self.commit_up_to(replicated)": "self.commit_up_to(replicated)\n            self.broadcast()",
            "self.announce()": "self.broadcast()",
        },
    ),
    plant(
        "2C",
        "Backtracking one entry at a time",
        "backs-up-by-one",
        "backs_up_many_entries_at_once",
        {"reply.ConflictIndex = self.commitIndex + 1": "reply.ConflictIndex = args.PrevLogIndex"},
    ),
    plant(
        "2C",
        "Backtracking one entry at a time",
        "no-hint-from-a-short-log",
        "backs_up_many_entries_at_once",
        {"reply.ConflictIndex = self.last_index() + 1": "reply.ConflictIndex = args.PrevLogIndex"},
    ),
    plant(
        "2C",
        "Saving `votedFor = None`",
        "decodes-none-as-int",
        "saves_a_term_without_a_vote",
        {"NOBODY = -1": "NOBODY = None", "int | None": "int"},
    ),
    plant(
        "2C",
        "A change that is not saved",
        "start-saves-nothing",
        "saves_an_entry_that_replaces_another",
        {'self.persist()\n            self.note("start")': "pass"},
    ),
    plant(
        "2C",
        "A change that is not saved",
        "vote-not-saved",
        "remembers_its_vote_after_a_restart",
        {"args.CandidateId\n            self.persist()": "args.CandidateId"},
    ),
    plant(
        "2C",
        "A change that is not saved",
        "own-vote-not-saved",
        "remembers_its_vote_after_a_restart",
        {"{self.me}\n        self.persist()": "{self.me}"},
    ),
    plant(
        "2C",
        "A change that is not saved",
        "term-not-saved",
        "saves_a_term_without_a_vote",
        {'self.persist()\n            self.note("new term")': "pass"},
    ),
    plant(
        "2C",
        "Saving half of a change",
        "saves-no-vote-first",
        "saves_a_new_term_in_one_step",
        {
            "            self.currentTerm = term\n": "            self.votedFor = NOBODY\n            self.persist()\n            self.currentTerm = term\n"
        },
    ),
    plant(
        "2C",
        "Committing entries of older terms",
        "counts-older-entries",
        "commits_no_older_entry_by_counting",
        {" and self.term_at(replicated) == self.currentTerm": ""},
    ),
    plant(
        "2C",
        "Old replies",
        "each-refusal-backs-up",
        "keeps_its_progress_after_late_refusals",
        {
            REFUSED: "else:",
            BACKS_UP: "self.nextIndex[peer] -= args.PrevLogIndex + 1 - reply.ConflictIndex",
            "                self.replicate(peer)\n": "",
            "if previous < self.base:": "if self.base and previous < self.base:",
        },
    ),
    plant(
        "2C",
        "Old replies",
        "adds-up-successes",
        "keeps_its_progress_after_a_late_success",
        {"(peer, args.PrevLogIndex + len(args.Entries))": "(peer, self.nextIndex[peer] - 1 + len(args.Entries))"},
        missing="compute matchIndex from the request that it sent",
    ),
    plant(
        "2D",
        "Indices again",
        "truncates-by-index",
        "repairs_a_conflict_next_to_a_snapshot",
        {"del self.log[index - self.base :]": "del self.log[index:]"},
    ),
    plant(
        "2D",
        "The last discarded entry",
        "restores-no-term",
        "votes_by_the_last_discarded_entry",
        {"self.reset_log(base, term, entries)": "self.reset_log(base, 0, entries)"},
    ),
    plant(
        "2D",
        "The last discarded entry",
        "empty-log-votes-for-all",
        "votes_by_the_last_discarded_entry",
        {UP_TO_DATE: f"len(self.log) == 1 or {UP_TO_DATE}"},
    ),
    plant(
        "2D",
        "Holding the lock during `put`",
        "puts-with-the-lock",
        "TestSnapshotBasic2D",
        {"self.applyCh.put(message)": "    self.applyCh.put(message)"},
    ),
    plant(
        "2D",
        "Snapshots that overtake entries",
        "handler-puts-snapshot",
        "installs_a_snapshot_in_any_state",
        {},
        methods=APPLIES_BATCHES,
        last={"install": "self.spawn(self.applyCh.put, self.next_message())"},
    ),
    plant(
        "2D",
        "Snapshots that overtake entries",
        "snapshot-rolls-back",
        "installs_a_snapshot_in_any_state",
        {"if index <= self.commitIndex:": "if index < self.base:"},
        last={"install": "self.lastApplied = 0\nself.can_apply.notify()"},
        missing="ignore a snapshot that is older",
    ),
    plant(
        "2D",
        "Old requests",
        "reads-discarded-entry",
        "ignores_a_late_discarded_entry",
        {"args.PrevLogIndex < self.base or ": ""},
    ),
    plant(
        "2D",
        "Old requests",
        "installs-older-snapshot",
        "installs_a_snapshot_in_any_state",
        {
            "if index <= self.commitIndex:": "if index == self.base:",
            "has_entry = index": "has_entry = self.base <= index",
        },
    ),
    plant(
        "2D",
        "Old requests",
        "takes-late-snapshot-of-service",
        "installs_a_snapshot_in_any_state",
        {"if index > self.base:": "if True:"},
    ),
    plant(
        "2D",
        "Old requests",
        "refuses-for-ever",
        "accepts_entries_that_it_has_discarded",
        {
            "        if args.PrevLogIndex > self.last_index():": "        if args.PrevLogIndex < self.base:\n            return\n        if args.PrevLogIndex > self.last_index():",
            "                self.replicate(peer)\n": "",
        },
    ),
    plant(
        "2D",
        "Discarding too much",
        "snapshot-drops-tail",
        "TestSnapshotBasic2D",
        {"self.term_at(index), self.entries_from(index + 1))": "self.term_at(index), [])"},
    ),
    plant(
        "2D",
        "Discarding too much",
        "install-drops-tail",
        "keeps_the_entries_after_a_snapshot",
        {"self.entries_from(index + 1) if has_entry else []": "[]"},
    ),
    plant(
        "2D",
        "Discarding too much",
        "install-keeps-conflict",
        "installs_a_snapshot_in_any_state",
        {" and self.term_at(index) == term": ""},
    ),
    plant(
        "2D",
        "Losing the snapshot",
        "restart-forgets-snapshot",
        "TestSnapshotInit2D",
        {"persister.ReadSnapshot()": 'b""'},
    ),
    plant(
        "2D",
        "Losing the snapshot",
        "install-saves-nothing",
        "passes_on_an_installed_snapshot",
        {"self.persist()\n        self.commit_up_to(index)": "self.commit_up_to(index)"},
    ),
    plant(
        "2D",
        "",
        "two-saves",
        "saves_state_and_snapshot_in_one_step",
        {
            "if index > self.base:": "if index > self.base:\n                self.persister.Save(self.persister.ReadRaftState(), snapshot)"
        },
    ),
    plant(
        "2A",
        "Threads and flags that work only once",
        "deposed-leader-has-no-timer",
        "times_out_after_stepping_down",
        {
            "            if self.role == LEADER:\n                self.reset_timer()\n": "",
            "elif self.is_overdue():": "elif self.has_timer and self.is_overdue():",
        },
        last={"become_leader": "self.has_timer = False", "reset_timer": "self.has_timer = True"},
    ),
    plant(
        "2A",
        "Retries that pile up",
        "retries-pile-up",
        "sends_few_heartbeats_in_an_outage",
        {
            'if not self.peers[peer].Call("Raft.AppendEntries", args, reply):\n': 'while not self.peers[peer].Call("Raft.AppendEntries", args, reply):\n            if self.killed() or self.GetState() != (args.Term, True):\n    '
        },
    ),
    plant(
        "2B",
        "Waiting for the next command",
        "heartbeat-commits-nothing",
        "applies_without_a_further_command",
        {"if replicated > self.commitIndex and": "if self.is_announcing and replicated > self.commitIndex and"},
        first={
            "__init__": "self.is_announcing = False",
            "lead": "self.is_announcing &= time.monotonic() - self.last_broadcast < HEARTBEAT",
        },
        methods="def announce(self):\n    self.is_announcing = True\n    self.broadcast()",
    ),
    plant(
        "2C",
        "",
        "election-at-restart",
        "waits_for_its_timeout_after_a_restart",
        {"elif self.is_overdue():": "elif self.is_overdue() or self.is_new:"},
        last={"__init__": "self.is_new = self.currentTerm > 0", "reset_timer": "self.is_new = False"},
    ),
    plant(
        "2D",
        "",
        "bounded-backlog",
        "lets_a_slow_service_catch_up",
        {},
        last={
            "commit_up_to": "if self.lastApplied >= self.base:\n    self.lastApplied = max(self.lastApplied, self.commitIndex - 200)"
        },
    ),
    plant(
        "2A",
        "Waiting for one peer",
        "next-election-waits-for-calls",
        "wins_without_a_silent_peer",
        {"self.ask_for_vote, peer": "self.ask_and_count, peer"},
        first={
            "start_election": "self.unanswered = len(self.others)",
            "time_out": "if self.role == CANDIDATE and self.unanswered > 0:\n    return",
        },
        methods="""
            def ask_and_count(self, peer, args):
                self.ask_for_vote(peer, args)
                with self.mu:
                    self.unanswered -= self.currentTerm == args.Term
        """,
    ),
    plant(
        "2B",
        "Terms in replies",
        "entries-ignore-term",
        "steps_down_when_entries_are_refused",
        {},
        first={"still_leads": 'if getattr(args, "Entries", None) and reply.Term > self.currentTerm:\n    return False'},
    ),
    plant(
        "2D",
        "Terms in replies",
        "snapshot-ignores-term",
        "steps_down_when_a_snapshot_is_refused",
        {"if self.still_leads(peer, args, reply):": "if self.role == LEADER and self.currentTerm == reply.Term:"},
    ),
    plant(
        "2B",
        "Late replies",
        "discards-only-slow-replies",
        "checks_its_term_again_after_a_stall",
        {
            "return self.role == LEADER and self.currentTerm == args.Term": "return self.role == LEADER",
            '"Raft.AppendEntries", args, reply):': '"Raft.AppendEntries", args, reply) or time.monotonic() > limit:',
        },
        first={"send_entries": "limit = time.monotonic() + 0.1"},
    ),
    plant(
        "2B",
        "",
        "start-in-two-sections",
        "checks_its_role_again_after_a_stall",
        {"self.currentTerm, False\n": "self.currentTerm, False\n        with self.mu:\n"},
    ),
    plant(
        "2D",
        "",
        "snapshot-in-two-sections",
        "handles_a_snapshot_during_a_stall",
        {
            "            if index > self.base:\n": "            is_new = index > self.base\n        with self.mu:\n            if is_new:\n"
        },
    ),
    plant(
        "2D",
        "Snapshots that overtake entries",
        "entries-follow-a-pending-snapshot",
        "handles_entries_during_a_stall",
        {
            "self.install(args.LastIncludedIndex, args.LastIncludedTerm, args.Data)": "self.offer(args)",
            "if index <= self.commitIndex:": "if index <= self.lastApplied:",
        },
        methods="""
            def offer(self, args):
                if args.LastIncludedIndex > self.commitIndex:
                    message = ApplyMsg(False, None, 0, True, args.Data, args.LastIncludedTerm, args.LastIncludedIndex)
                    self.spawn(self.applyCh.put, message)

            def CondInstallSnapshot(self, term, index, snapshot):
                with self.mu:
                    if index <= self.lastApplied:
                        return False
                    self.install(index, term, snapshot)
                    self.lastApplied = index
                    return True
        """,
    ),
    plant(
        "2B",
        "Applying",
        "fills-a-queue-with-the-lock",
        "applies_in_order_after_a_long_pause",
        {
            "self.applyCh.put(message)": "self.applyCh.put(message)\n            with self.mu:\n                self.tokens.get()"
        },
        imports="import queue",
        first={
            "__init__": "self.tokens = queue.Queue(100)",
            "commit_up_to": "for _ in range(self.commitIndex, index):\n    self.tokens.put(1)",
        },
    ),
]

HARMLESS = [Harmless("2C", "Saving without a change", "it only costs CPU time")]
