"""Tests of hunts with --inspect: the invariants name the line of a rare mistake, and accuse no correct Raft."""

import pytest

from labrun.hunt.execute import Target, execute
from labrun.hunt.scenario import Scenario
from labrun.labs.raft.invariants import Invariant
from support.changes import REFERENCE, changed, write_raft
from support.raft_hunts import outcomes_of, walk
from support.rare_mistakes import MISTAKES, STYLES
from support.solutions import solutions

pytestmark = pytest.mark.filterwarnings("ignore")

HEARS_LEADER = "            prev, entries = args.PrevLogIndex, args.Entries\n"
COMMITS_FIRST = "            self.commitIndex = max(self.commitIndex, min(args.LeaderCommit, self.lastIndex()))\n"

# Server 0 hears of a commit before it has repaired its log.
DEPOSED_WITH_AN_ENTRY = walk(
    *("walk.elect(0)", "walk.cut_off(0)", "walk.submit(0, 1)"),
    *("walk.elect(1)", "walk.submit(1, 1)", "walk.wait_until_applied(2)", "walk.elect(2)"),
    servers=5,
)
FOUR_SERVERS = Scenario(name="counts_only_the_entries_that_it_sent", arguments=(4,))

CASES = {  # by symptom: the edits of the reference Raft, and a scenario or its name
    "commits an older entry": (MISTAKES["old entry"].edits["reference"], "commits_no_older_entry_by_counting"),
    "commits without a majority": (MISTAKES["half of the copies"].edits["reference"], FOUR_SERVERS),
    "follower commits": ({"min(args.LeaderCommit, lastNew)": "lastNew"}, FOUR_SERVERS),
    "commits another entry": (
        {HEARS_LEADER: f"{COMMITS_FIRST}            self.applying.notify()\n{HEARS_LEADER}"},
        DEPOSED_WITH_AN_ENTRY,
    ),
    "keeps a conflict": (
        MISTAKES["conflict after a snapshot"].edits["reference"],
        Scenario(name="repairs_a_conflict_next_to_a_snapshot", arguments=(5, 10)),
    ),
}


def symptoms(raft, scenario, seeds=8):
    for outcome in outcomes_of(Target(solutions(raft), "2D"), scenario, seeds=seeds, depth="steps"):
        yield from outcome.symptoms


@pytest.mark.parametrize("kind", CASES)
def test_scenario_shows_the_wrong_step(tmp_path, kind):
    edits, scenario = CASES[kind]
    raft = write_raft(tmp_path, changed(REFERENCE, edits))
    assert any(found.startswith(f"proved: {kind} at myraft.py:") for found in symptoms(raft, scenario, seeds=60))


def test_vote_request_shows_that_the_item_for_a_snapshot_has_kept_its_old_term(tmp_path):
    edits = {"{index: Entry(term)}": "{index: self.log.get(index, Entry(term))}"}
    raft = write_raft(tmp_path, changed(STYLES["conditions"], edits))
    case = Scenario(name="installs_a_snapshot_in_any_state", arguments=("entries of an older term", 2, 5, 10, "idle"))
    assert any(found.startswith("proved: keeps a conflict") for found in symptoms(raft, case))


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_correct_raft_has_no_symptom(tmp_path, style):
    raft = write_raft(tmp_path, STYLES[style])
    assert [found for _, scenario in CASES.values() for found in symptoms(raft, scenario, seeds=1)] == []


@pytest.mark.release
@pytest.mark.parametrize("style", STYLES)
def test_correct_raft_has_no_symptom_in_walks(tmp_path, style):
    target = Target(solutions(write_raft(tmp_path, STYLES[style])), "2D")
    found = [each for seed in range(5) for each in execute(target, target.walk(seed), seed, depth="steps").symptoms]
    assert [each for each in found if not each.startswith("not checked") or "internal error" in each] == []


@pytest.mark.release
@pytest.mark.parametrize(
    "scenario", ["replaces_conflicting_entries", "saves_a_new_term_in_one_step", "passes_on_an_installed_snapshot"]
)
def test_event_loop_that_polls_and_slices_its_log_has_no_symptom(tmp_path, scenario):
    """Without a lock, a restart or a snapshot seems to be one step with the requests that follow it."""
    edits = {
        "max(0.0, due - time.monotonic())": "0.01",
        "[Entry(term), *(self.entries(index + 1, self.last() + 1) if known else [])]": (
            "self.entries(index, self.last() + 1) if known else [Entry(term)]"
        ),
    }
    assert list(symptoms(write_raft(tmp_path, changed(STYLES["events"], edits)), scenario, seeds=4)) == []


def test_hunt_lists_a_wrong_step_and_passes(lab):
    lab.solution(changed(REFERENCE, MISTAKES["candidate stays"].edits["reference"]), "my.py")
    result = lab.run("-m2A", "--hunt=1x", "--inspect", "--raft=my.py", "--seed=1", "-k", "not outage")
    assert result.ret == pytest.ExitCode.OK
    result.stdout.fnmatch_lines(["wrong step at my.py:*: * stayed a candidate *"])


def test_scenario_whose_inspection_breaks_does_not_look_clean(monkeypatch, tmp_path):
    monkeypatch.setattr("labrun.labs.raft.invariants.INVARIANTS", [Invariant(lambda server: 1 / 0, False)])
    (found,) = symptoms(write_raft(tmp_path, REFERENCE), FOUR_SERVERS, seeds=1)
    assert found.startswith("not checked: the servers' steps, because of an internal error")
