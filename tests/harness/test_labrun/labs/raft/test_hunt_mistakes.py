"""Tests that the scenarios of lab 2 show mistakes which the lab's tests seldom find, with any design and timers."""

import pytest

from labrun.hunt.amount import Amount
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt
from support.changes import INHERITED, PLAIN, REFERENCE, changed, write_raft
from support.paths import BROKEN, SOLUTIONS
from support.raft_hunts import outcomes_of, walk
from tools.correct_rafts import variation
from tools.correct_rafts.generator import named
from tools.traps import finding


def reference(right: str, wrong: str) -> str:
    return changed(REFERENCE, {right: wrong})


def design(name: str, edits: dict[str, str] | None = None) -> str:
    """Return the source of the plain Raft with a variation and some edits."""
    return changed(variation.files_of(named([name]))[variation.MAIN_FILE], edits or {})


def broken(name: str) -> str:
    """Return the source of a broken Raft that needs no other file of its folder."""
    return (BROKEN / f"{name}.py").read_text()


def arrival(*arguments: int | str) -> Scenario:
    return Scenario(name="installs_a_snapshot_in_any_state", arguments=arguments)


PUT = "self.applyCh.put(ApplyMsg(SnapshotValid=True, Snapshot=args.Data, SnapshotIndex=args.LastIncludedIndex))"
TWO_THREADS_PUT = f"""
    def InstallSnapshot(self, args, reply):
        with self.mu:
            is_new = args.Term >= self.currentTerm and args.LastIncludedIndex > self.commitIndex
        super().InstallSnapshot(args, reply)
        if is_new:
            {PUT}
"""
SAVES_ITS_TERM = "self.currentTerm = term\n            self.votedFor = None\n            self.persist()"
SAVES_TOO_EARLY = "self.votedFor = None\n            self.persist()\n            self.currentTerm = term"
APPENDS = "            self.log.append(LogEntry(self.currentTerm, command))\n"
SENDS_SNAPSHOT = 'Call("Raft.InstallSnapshot", args, reply)'
BATCHES = {
    "entries = self.log[prev + 1 :]": "entries = self.log[prev + 1 :][:100]",
    # A batch may end below the follower's commit index, which must not fall.
    "if args.LeaderCommit > self.": "if min(args.LeaderCommit, prev + len(args.Entries)) > self.",
}
COMMITS_ITS_WHOLE_LOG = {"LeaderCommit, prev + len(args.Entries))": "LeaderCommit, len(self.log) - 1)"}
NO_RESET = reference("            self.resetElectionTimer()\n            index, term", "            index, term")

# Server 2 leads last. Its first batch for server 0 ends far below the entry in which their logs conflict.
CONFLICT_AFTER_A_LONG_LOG = walk(
    *("walk.elect(0)", "walk.submit(0, 260)", "walk.wait_until_applied(2)", "walk.cut_off(0)", "walk.submit(0, 1)"),
    *("walk.elect(1)", "walk.submit(1, 2)", "walk.wait_until_applied(2)", "walk.elect(2)"),
)
ONLY_SNAPSHOTS_ARRIVE = walk(
    *("walk.elect(0)", "delays.drop_requests([0], [2])", "walk.submit(0, 11)", "walk.wait_until_applied(0)"),
    *("delays.stop_holding()", "delays.drop_replies([2], [0])", "sleep(3)"),
    snapshot=True,
)

MISTAKES = {  # the part, the source, the scenario that shows the mistake, and words of the failure or the warning
    "former leader has no timer": ("2A", broken("former_leader_has_no_timer"), "leads_again_after_stepping_down", "starts no election"),
    "wins only once": ("2A", broken("wins_only_once"), "leads_again_after_stepping_down", "wins no election"),
    "replicators end": ("2A", broken("replicators_end_at_step_down"), "leads_again_after_stepping_down", "sends no heartbeats"),
    "needs all followers": ("2B", changed(PLAIN, {"sorted(self.matchIndex)[(len(self.peers) - 1) // 2]": "min(self.matchIndex)"}), "counts_only_the_entries_that_it_sent", "agreement"),
    "Start has two sections": ("2B", changed(PLAIN, {APPENDS: f"        with self.mu:\n{APPENDS}"}), "checks_its_role_again_after_a_stall", "both acted as leader"),
    "commits beyond a batch": ("2B", changed(PLAIN, BATCHES, COMMITS_ITS_WHOLE_LOG), CONFLICT_AFTER_A_LONG_LOG, "apply error"),
    "commits nothing after a restart": ("2C", broken("commits_nothing_after_a_restart"), "restores_its_term_and_its_log", "agreement"),
    "saves before it sets the term": ("2C", reference(SAVES_ITS_TERM, SAVES_TOO_EARLY), "saves_a_new_term_in_one_step", "voted for"),
    "applier waits before it looks": ("2D", broken("applier_waits_before_it_looks"), "discards_entries_up_to_a_snapshot", "does not apply"),
    "snapshot just after the log": ("2D", reference("if index > self.lastIndex() or", "if index > self.lastIndex() + 1 or"), "votes_by_the_last_discarded_entry", "IndexError"),
    "snapshot keeps a conflict": ("2D", reference(" or self.term(index) != term:", ":"), arrival("entries of an older term", 2, 5, 13, "idle"), "installed a snapshot"),
    "snapshot keeps an old term": ("2D", design("snapshot-after-refusal", {"self.reset_log(index, term,": "self.reset_log(index, self.log[0].Term if self.log[1:] else term,"}), "votes_by_the_last_discarded_entry", "without a pause"),
    "snapshot below the commit index": ("2D", reference("if index <= self.commitIndex:", "if index < self.lastIncludedIndex:"), arrival("the leader's entries", 2, 11, 13, "idle"), "then a snapshot up to index 10"),
    "snapshot is put with the lock": ("2D", reference("self.snapshotToApply = ApplyMsg(", f"self.lastApplied = index; {PUT}; ApplyMsg("), arrival("entries of an older term", 2, 5, 5, "busy"), "has not returned"),
    "snapshot overtakes entries": ("2D", changed(INHERITED, methods=TWO_THREADS_PUT), arrival("entries of an older term", 2, 5, 5, "behind"), "apply out of order"),
    "snapshot resets no timer": ("2D", NO_RESET, ONLY_SNAPSHOTS_ARRIVE, "needless election"),
    "skips too few discarded entries": ("2D", reference("self.lastIncludedIndex - prev :]", "self.lastIncludedIndex - prev - 1 :]"), "accepts_entries_that_it_has_discarded", "apply error"),
    "refuses discarded entries": ("2D", reference("entries = entries[self.lastIncludedIndex - prev :]", "return"), "accepts_entries_that_it_has_discarded", "agreement"),
    "backs up into its snapshot": ("2D", reference("if index > self.lastIncludedIndex and self.term(index) ==", "if self.term(index) =="), "survives_a_conflict_in_discarded_entries", "IndexError"),
    "counts its newest snapshot": ("2D", reference(SENDS_SNAPSHOT, f"{SENDS_SNAPSHOT}; last = self.lastIncludedIndex"), "counts_only_the_snapshot_that_it_sent", "does not apply"),
    "searches a term in the snapshot": ("2D", reference("reply.XIndex - 1 > self.lastIncludedIndex", "reply.XIndex > 1"), "repairs_a_conflict_next_to_a_snapshot", "IndexError"),
    "sends the last discarded entry": ("2D", reference("[peer] <= self.lastIncludedIndex", "[peer] < self.lastIncludedIndex"), "votes_by_the_last_discarded_entry", "apply error"),
}  # fmt: skip


@pytest.mark.parametrize("name", MISTAKES)
def test_scenario_shows_the_mistake(tmp_path, name):
    part, source, scenario, words = MISTAKES[name]
    outcomes = outcomes_of(finding.target_for(part, write_raft(tmp_path, source)), scenario, seeds=40)
    assert any(words in outcome.message or words in outcome.warnings for outcome in outcomes)


@pytest.mark.parametrize(
    ("part", "source", "scenario"),
    [("2B", changed(PLAIN, BATCHES), CONFLICT_AFTER_A_LONG_LOG), ("2D", REFERENCE, ONLY_SNAPSHOTS_ARRIVE)],
    ids=["long log", "only snapshots"],
)
def test_correct_raft_passes_the_walks_of_the_table(tmp_path, part, source, scenario):
    (outcome,) = outcomes_of(finding.target_for(part, write_raft(tmp_path, source)), scenario, seeds=1)
    assert (outcome.message, outcome.warnings) == ("", {})


@pytest.mark.parametrize("ignores_term", [True, False])
def test_bare_majority_needs_the_term_of_a_refused_prevote(tmp_path, ignores_term):
    observes = "            self.observe(reply.Term)\n            if reply.VoteGranted and self.poll"
    source = design(
        "prevote-method", {observes: "            if reply.VoteGranted and self.poll"} if ignores_term else {}
    )
    result = finding.run(
        finding.target_for("2C", write_raft(tmp_path, source)), "makes_progress_with_a_bare_majority", 1
    )
    assert result.finding == "expected one leader, got none" * ignores_term
    assert result.is_reached


@pytest.mark.release
def test_report_asks_about_the_followers_snapshot(lab):
    part, source, scenario, _ = MISTAKES["refuses discarded entries"]
    output = lab.run_as_given(f"-m{part}", "-k", scenario, f"--raft={lab.solution(source)}", "--seed=1").stdout.str()
    assert ", and has a snapshot up to index" in " ".join(output.split())


@pytest.mark.release
@pytest.mark.filterwarnings("ignore:a thread still runs after Kill")
@pytest.mark.parametrize(
    ("part", "name", "message"),
    [
        ("3B", "never_makes_snapshots", "logs were not trimmed"),
        ("3A", "makes_snapshots_without_being_asked", "maxraftstate is -1"),
    ],
)
def test_walk_of_a_service_checks_the_saved_state(part, name, message):
    hunt = Hunt(finding.target_for(part, SOLUTIONS / f"broken_services/{name}.py"), 1, Amount(scenarios=500))
    while not (hunt.found or hunt.is_over):
        hunt.try_walk()
    assert hunt.found.first.message.startswith(message)


# --- other timers, names and designs ---

OTHER_NAMES = {"RequestVote": "Elect", "AppendEntries": "Push", "InstallSnapshot": "Transfer"}
CORRECT = {
    "slow elections": reference("ELECTION_TIMEOUT = (0.4, 0.8)", "ELECTION_TIMEOUT = (1.0, 2.0)"),
    "fast heartbeats, other names": changed(reference("HEARTBEAT = 0.12", "HEARTBEAT = 0.05"), OTHER_NAMES),
    "snapshot after a refusal": design("snapshot-after-refusal"),
    "one Call without a limit": design("one-call", {"MAX_WAIT = 0.3": "MAX_WAIT = 100"}),
    "events": (SOLUTIONS / "styles/events.py").read_text(),
    "pool": (SOLUTIONS / "styles/pool.py").read_text(),
}


@pytest.mark.release
@pytest.mark.parametrize("name", CORRECT)
def test_scenarios_about_snapshots_reach_their_situations_without_an_alarm(tmp_path, name):
    target = finding.target_for("2D", write_raft(tmp_path, CORRECT[name]))
    hunt = Hunt(target, 1, Amount(scenarios=0))
    for written in target.plan.written.values():
        if "snapshot" in written.subject.name:
            hunt.try_written(written, lambda: True)
    assert (hunt.found, hunt.warnings) == (None, {})
    assert sum(tries.is_reached for tries in hunt.written.values()) > 0.8 * len(hunt.written) > 30
