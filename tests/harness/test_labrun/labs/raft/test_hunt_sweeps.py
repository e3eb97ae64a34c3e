"""Tests of the sweeps of lab 2: the arrivals of a snapshot, and the stalls at each line."""

import itertools

import pytest

from labrun.hunt.execute import Outcome, execute
from labrun.hunt.plan import hunts_of
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.installation.labs import lab_of_part
from labrun.labs.raft.harness.snapshot_arrival import SNAPSHOT
from labrun.labs.raft.scenarios.snapshot_arrivals import ARRIVALS
from labrun.run.stalls import StallLine
from support.changes import write_patched
from support.paths import SOLUTIONS
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding, lab2
from tools.traps.measuring import PLANTED

SWEEPS = [
    "installs_a_snapshot_in_any_state",
    "checks_its_term_again_after_a_stall",
    "checks_its_role_again_after_a_stall",
    "handles_a_snapshot_during_a_stall",
    "handles_entries_during_a_stall",
]
REPORTS_ITS_STATE = Variation(
    "reports-its-state",
    first={"install": 'assert index != 10, f"state {self.base} {self.commitIndex} {self.last_index()} ends"'},
)
SNAPSHOT_AFTER_A_REFUSAL = Variation(
    "snapshot-after-a-refusal",
    edits={
        "def replicate(self, peer):": "def replicate(self, peer, is_refused=False):",
        "previous = self.nextIndex[peer] - 1": "previous = max(self.nextIndex[peer] - 1, 0 if is_refused else self.base)",
        "self.nextIndex[peer] == args.Prev": "self.nextIndex[peer] <= args.Prev",
        "+ 1)\n                self.replicate(peer)": "+ 1)\n                self.replicate(peer, is_refused=True)",
    },
)


def test_situation_says_what_each_index_is():
    case = Scenario(name=SWEEPS[0], arguments=("the leader's entries", 2, 8, 13, "busy"))
    situation = hunts_of(lab_of_part("2D"))["2D"].situation_of(case)
    assert "Its own snapshot ends at index 2, its commit index is 8, its log ends at 13" in situation
    assert "the reader of its applyCh is busy" in situation


def test_table_has_each_order_of_the_indices():
    def order(indices):
        return tuple((index > SNAPSHOT) - (index < SNAPSHOT) for index in indices)

    possible = set(itertools.combinations_with_replacement((-1, 0, 1), 3))  # snapshot <= committed <= last
    assert {order(row[1:4]) for row in ARRIVALS} == possible


@pytest.mark.release
@pytest.mark.parametrize(
    "design", [[], named(["pipelining"]), [lab2.ONLY_WITH_HEARTBEATS], [SNAPSHOT_AFTER_A_REFUSAL]], ids=str
)
def test_snapshot_finds_the_follower_in_the_state_of_its_row(design, tmp_path):
    target = finding.target_for("2D", write_raft(tmp_path, [*design, REPORTS_ITS_STATE]))
    sweep = target.plan.written[SWEEPS[0]]
    for arguments in sweep.learned.cases_of([True]):
        has, own, committed, last, _ = arguments
        if (has, own) != ("another snapshot", 10):  # there, the first copy raises the error
            outcome = execute(target, Scenario(name=sweep.name, arguments=arguments), 1)
            assert f"state {own} {committed} {last} ends" in outcome.message


def test_arrivals_are_checked_for_a_leader_that_waits_for_a_refusal(tmp_path):
    target = finding.target_for("2D", write_raft(tmp_path, [SNAPSHOT_AFTER_A_REFUSAL]))
    assert len(target.cases_of(target.plan.written[SWEEPS[0]])) > 1


@pytest.mark.parametrize(("lowest", "is_wrong"), [("0", True), ("self.base", False)])
def test_commit_index_may_fall_only_as_far_as_the_snapshot(lowest, is_wrong, tmp_path):
    edits = {"if index > self.commitIndex:": f"index = max(index, {lowest})\n        if index != self.commitIndex:"}
    target = finding.target_for("2D", write_raft(tmp_path, [Variation("lowers", edits=edits)]))
    outcome = execute(target, Scenario(name="leads_followers_that_have_snapshots"), 1, depth="steps")
    assert any("commit index below the snapshot" in symptom for symptom in outcome.symptoms) == is_wrong


def test_livelock_needs_a_snapshot_that_only_the_follower_has(tmp_path):
    """The follower asks for the last entry of its snapshot, and refuses it. Only the leader's snapshot ends that."""
    edits = {"ConflictIndex = self.commitIndex + 1": "ConflictIndex = self.base or 1"}
    target = finding.target_for("2D", write_raft(tmp_path, [Variation("livelock", edits=edits)]))
    cases = [Scenario(name="repairs_a_conflict_next_to_a_snapshot", arguments=(9, others)) for others in (9, 0)]
    assert [bool(execute(target, case, 1).kind) for case in cases] == [False, True]


@pytest.mark.parametrize(
    "name",
    [
        "snapshot-put-under-lock",
        "discards-only-slow-replies",
        "start-in-two-sections",
        "snapshot-in-two-sections",
        "entries-follow-a-pending-snapshot",
        "fills-a-queue-with-the-lock",
        "snapshot-ignores-term",
        "entries-ignore-term",
        "next-election-waits-for-calls",
    ],
)
def test_mistake_is_found_with_each_seed(name, tmp_path):
    planted = PLANTED[name]
    target = finding.target_for(planted.part, next(iter(planted.designs.values()))(tmp_path))
    for seed in (1, 2):
        assert finding.run(target, planted.found_by, seed).finding


@pytest.mark.release
@pytest.mark.parametrize(
    "diff", sorted((SOLUTIONS / "unusual_logs").glob("*.diff"), reverse=True), ids=lambda f: f.stem
)
def test_unusual_log_passes_the_sweeps(diff, tmp_path):
    target = finding.target_for("2D", write_patched(diff, tmp_path))
    assert [finding.run(target, sweep, 1).finding for sweep in SWEEPS] == [""] * len(SWEEPS)


@pytest.mark.release
@pytest.mark.parametrize("name", ["snapshot-put-under-lock", "start-in-two-sections"])
def test_printed_case_fails_like_its_scenario(name, lab, tmp_path):
    planted = PLANTED[name]
    raft = next(iter(planted.designs.values()))(tmp_path)
    target = finding.target_for(planted.part, raft)
    sighting = finding.look(target, planted.found_by, 1)
    lab.solution(as_test(target, Outcome(sighting.scenario, sighting.seed)), "test_scenario.py")
    result = lab.run_as_given("test_scenario.py", f"--raft={raft}")
    result.assert_outcomes(failed=1)
    assert sighting.result.finding in result.stdout.str()


def test_hold_at_a_line_that_is_gone_misses_its_situation(tmp_path):
    line = StallLine("Raft.gone", "with self.locks['` in a']:", 2)
    target = finding.target_for("2B", write_raft(tmp_path, []))
    outcome = execute(target, Scenario(name="checks_its_term_again_after_a_stall", arguments=(str(line),)), 1)
    assert (outcome.has_missed_a_state, outcome.unreached_stalls) == (True, [line])


BATCHING_LOOP = Variation(
    "batching-loop",
    imports="import queue\nfrom concurrent.futures import Future",
    top="""
        def in_loop(method):
            def post(self, *args):
                self.inbox.put((method, args, done := Future()))
                return done.result()

            return post
    """,
    first={
        "__init__": "self.inbox = queue.Queue()",
        "tick": "while not self.inbox.empty():\n    method, args, done = self.inbox.get()\n    done.set_result(method(self, *args))",
    },
    edits={
        "Lock()": "RLock()",
        "def Start": "@in_loop\n    def Start",
        "def AppendEntries": "@in_loop\n    def AppendEntries",
    },
)


def test_loop_that_runs_start_and_a_handler_in_one_step_is_not_accused(tmp_path):
    target = finding.target_for("2B", write_raft(tmp_path, [BATCHING_LOOP]))
    case = Scenario(name="checks_its_role_again_after_a_stall", arguments=("`with self.mu:` in Raft.ticker",))
    assert [execute(target, case, seed, depth="steps").symptoms for seed in (1, 2, 3)] == [[], [], []]
