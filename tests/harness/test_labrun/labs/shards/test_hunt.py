"""Tests of lab 4's hunts: correct solutions pass, each mistake is found, and a printed scenario fails again."""

import pytest

from labrun import HOME
from labrun.hunt.amount import Amount
from labrun.hunt.execute import execute
from labrun.hunt.printing import as_test
from labrun.hunt.search import Hunt
from labrun.run.hiding import no_output
from support.paths import SOLUTIONS
from test_labrun.labs.service.written_walks import PLAIN_SHARDS, edited
from tools.traps.finding import run, target_for

BROKEN = SOLUTIONS / "broken_shards"
NOT_LINEARIZABLE, HANGS = "history is not linearizable", "has not returned"


def first_failure(target, name):
    """Return the outcome of the first case of a written scenario that fails."""
    hunt = Hunt(target, 1, Amount(scenarios=1))
    with no_output():
        hunt.try_written(target.plan.written[name], lambda: not hunt.found)
    assert hunt.found, f"{name} finds nothing"
    return hunt.found.outcome


@pytest.mark.slow
@pytest.mark.parametrize(
    ("part", "mistake", "scenario", "message"),
    [
        ("4B", "checks_the_owner_in_the_handler_only", "checks_the_owner_when_it_executes", NOT_LINEARIZABLE),
        ("4B", "renumbers_a_refused_operation", "executes_once_after_a_refusal", NOT_LINEARIZABLE),
        ("4B", "installs_a_shard_again", "ignores_a_message_after_its_move", NOT_LINEARIZABLE),
        ("4B", "snapshot_without_the_tables", "executes_once_across_a_restart", NOT_LINEARIZABLE),
        ("4B", "leader_without_an_entry_of_its_term", "finishes_a_transfer_without_clerks", HANGS),
        ("4B", "begins_a_transfer_only_once", "finishes_a_transfer_with_new_leaders", HANGS),
        ("4B", "accepts_a_shard_before_the_commit", "confirms_no_replaced_transfer", HANGS),
        ("4A", "balances_at_random", "balances_shards_alike_at_each_server", "a configuration has changed"),
        ("4A", "configurations_share_their_groups", "gives_shards_to_groups_that_join", "the shards are not even"),
        ("4A", "deals_all_shards_again", "gives_shards_to_groups_that_join", "non-minimal transfer"),
        ("4A", "repeats_changes", "makes_each_change_once", "more configurations than changes"),
    ],
)
def test_written_scenario_finds_a_broken_solution(part, mistake, scenario, message):
    assert message in first_failure(target_for(part, BROKEN / f"{mistake}.py"), scenario).message


NO_SNAPSHOT_DURING_A_TRANSFER = {"if self.maxraftstate != -1 and": "if not self.state.ToFetch and"}
FETCHES_AGAIN_AFTER_A_RESTART = {
    "state.Outgoing.pop(transfer, None)": "pass",
    "transfer in state.ToFetch:": "transfer in state.ToFetch and hasattr(self, 'hasFetched'):",
    'self.submit(Op("Install"': 'self.hasFetched = True\n        self.submit(Op("Install"',
}


@pytest.mark.release
@pytest.mark.parametrize(
    ("edits", "scenario", "message"),
    [
        (NO_SNAPSHOT_DURING_A_TRANSFER, "trims_a_log_of_any_change", "logs were not trimmed"),
        (FETCHES_AGAIN_AFTER_A_RESTART, "logs_the_arrival_of_a_shard", NOT_LINEARIZABLE),
    ],
    ids=["no snapshot during a transfer", "fetches again after a restart"],
)
def test_written_scenario_finds_a_mistake_in_the_fetching_solution(edits, scenario, message, tmp_path):
    assert message in first_failure(edited("4B", tmp_path / "kv", edits), scenario).message


@pytest.mark.release
def test_walks_find_a_leader_that_starts_an_empty_command_only_once(tmp_path, monkeypatch):
    monkeypatch.setattr("labrun.hunt.search.MAX_SHRINK_WORK", 0)
    only_once = edited("4B", tmp_path / "kv", {"if term != lastTerm:": "if lastTerm == 0:"})
    with no_output():
        found = Hunt(only_once, 1, Amount(scenarios=100)).run_walks()
    assert found
    assert HANGS in found.first.message


@pytest.mark.release
@pytest.mark.parametrize(
    ("part", "mistake", "scenario"),
    [
        ("4A", "balances_at_random", "balances_shards_alike_at_each_server"),
        ("4B", "snapshot_without_the_tables", "executes_once_across_a_restart"),
    ],
)
def test_printed_scenario_fails_in_the_same_way(lab, part, mistake, scenario):
    target = target_for(part, BROKEN / f"{mistake}.py")
    outcome = first_failure(target, scenario)
    option = f"{target.solutions.lab.subject.option}={BROKEN / mistake}.py"
    result = lab.run_quick(option, source=as_test(target, outcome))
    result.assert_outcomes(failed=1)
    assert outcome.message in result.stdout.str()


@pytest.mark.release
def test_fetching_solution_passes_each_scenario_that_is_no_sweep():
    target = target_for("4B", PLAIN_SHARDS)
    names = [name for name, written in target.plan.written.items() if not written.learned]
    assert {name: run(target, name, 1).finding for name in names} == dict.fromkeys(names, "")


@pytest.mark.slow
@pytest.mark.parametrize(("part", "reference"), [("4A", "shardctrler"), ("4B", "shardkv")])
def test_references_pass_walks(part, reference):
    target = target_for(part, HOME / reference)
    assert {execute(target, target.walk(seed), seed).message for seed in range(4)} == {""}


UNCHECKED_RESULTS = """
import pytest

@getattr(pytest.mark, "4B")
def TestWithoutChecks(make_config):
    with make_config(3) as cfg:
        ck = cfg.makeClient()
        for g in range(3):
            cfg.join(g)
            cfg.mck.Query(-1)
        ck.Append("a", "1")
        ck.Append("a", "2")
        ck.Get("a")
"""


def test_inspections_read_both_histories_of_a_passing_trial(lab):
    source = "from shardkv.client import *\nfrom shardkv.server import StartServer\n\nClerk.Append = Clerk.Put\n"
    options = f"--shardkv={lab.solution(source, 'mine.py')}", f"--shardctrler={BROKEN / 'deals_all_shards_again.py'}"
    result = lab.run_quick(*options, "--sim", "--inspect", "--seed=1", source=UNCHECKED_RESULTS)
    result.assert_outcomes(passed=1)
    said = " ".join(result.stdout.str().split())
    assert "non-minimal transfer of 6 shards, where 3 would do" in said
    assert "the history is not linearizable" in said
