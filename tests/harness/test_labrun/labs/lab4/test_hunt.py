"""Tests of lab 4's hunts: correct solutions pass, each pattern finds its mistake, and a printed scenario fails again."""

from __future__ import annotations

import functools
from random import Random

import pytest

from labrun import HOME
from labrun.catalog import lab_of_part
from labrun.command_line.options import Amount
from labrun.hunt.execute import Target, execute
from labrun.hunt.search import Hunt
from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab4.hunt import patterns
from labrun.labs.lab4.hunt.interpreter import CONTROLLER, EVERY_GROUP, MAX_CHANGES
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
from support.paths import SOLUTIONS

BROKEN = SOLUTIONS / "broken_shards"
MAX_SEEDS = 12  # for a pattern that finds its mistake in about half of its scenarios


@functools.cache
def target(part, subject=None):
    lab = lab_of_part(part)
    pieces = [find(str(subject if subject and p == lab.subject else p.default), HOME, p) for p in lab.pieces]
    return Target(Solutions.of(*pieces), part)


def run_pattern(hunted, steps, seed):
    return execute(hunted, Scenario(hunted.part, 3, tuple(steps(Random(seed)))), seed)


@pytest.mark.release
def test_impossible_steps_are_left_out_and_the_faults_are_repaired():
    steps = [
        Step("start_clients"),
        Step("join", roles=1),
        Step("leave", roles=1),
        Step("move", roles=2),
        Step("release"),
    ]
    steps += [Step("partition_leader", roles=CONTROLLER), Step("join", roles=2), Step("crash", roles=1)]
    steps += [Step("restart", roles=1), Step("hold_requests", roles=2, receivers=CONTROLLER), Step("set_unreliable")]
    outcome = execute(target("4B"), Scenario("4B", 3, tuple(steps)), 1)
    assert outcome.kind is None
    assert outcome.lines == [
        "cfg.join(0)",
        "cfg.controller.partition(*cfg.controller.make_partition())",
        "cfg.ShutdownGroup(0)",
        "cfg.delays.hold_requests(cfg.groups[1].numbers, cfg.controller.numbers)",
        "cfg.setunreliable(True)",
        "cfg.setunreliable(False)",
        "cfg.StartGroup(0)",
        "cfg.controller.ConnectAll()",
        "cfg.delays.stop_holding()",
        "cfg.delays.release()",
        "cfg.random_clients.finish()",
    ]


def test_step_without_a_line_does_not_change_the_run():
    """Otherwise the printed scenario, which lacks that step, might pass."""

    def times(*idle):
        steps = (Step("join", roles=1), Step("start_clients"), *idle, Step("wait", pause=50))
        trial = target("4B").new_run(Scenario("4B", 3, steps), 1, target("4B").profile, keep_journal=True)
        trial.run()
        return [event.time for event in trial.journal.events]

    assert times() == times(Step("wait"), Step("wait"))


@pytest.mark.parametrize("part", ["4A", "4B"])
def test_scenario_without_steps_passes_also_with_duties(part):
    outcome = execute(target(part), Scenario(part, 3, (), checks_duties=True), 1)
    assert outcome.kind is None, outcome.message


@pytest.mark.release
@pytest.mark.parametrize(
    ("part", "name", "steps"),
    [
        ("4A", "balances_at_random", lambda rng: [Step("wait", pause=2000)]),
        ("4B", "snapshot_without_the_tables", patterns.clerk_repeats_after_restart),
    ],
)
def test_printed_scenario_fails_in_the_same_way(lab, part, name, steps):
    hunted = target(part, BROKEN / f"{name}.py")
    outcome = next(outcome for seed in range(MAX_SEEDS) if (outcome := run_pattern(hunted, steps, seed)).kind)
    source = hunted.plan.as_test(outcome.scenario, outcome.lines, f"seed={outcome.seed}")
    result = lab.run_quick(f"{hunted.solutions.lab.subject.option}={BROKEN / name}.py", source=source)
    result.assert_outcomes(failed=1)
    assert outcome.message in result.stdout.str()


def test_slow_solution_catches_up_with_the_most_changes_of_a_scenario():
    changes = [Step(kind, roles=6) for _ in range(MAX_CHANGES) for kind in ("join", "leave")]
    steps = (*patterns.first_steps(1, -1), Step("crash", roles=EVERY_GROUP), *changes)
    outcome = execute(target("4B", SOLUTIONS / "shard_styles/slow_without_challenges.py"), Scenario("4B", 3, steps), 1)
    assert outcome.kind is None, outcome.message
    assert sum("join" in line or "leave" in line for line in outcome.lines) == MAX_CHANGES


@pytest.mark.release
def test_fetching_solution_passes_each_pattern():
    hunted = target("4B", SOLUTIONS / "plain_shards/shardkv")
    for pattern in dict.fromkeys(patterns.PATTERNS):
        outcome = run_pattern(hunted, pattern.steps, 1)
        assert outcome.kind is None, (pattern.situation, outcome.message)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "steps", "message"),
    [
        ("checks_the_owner_in_the_handler_only", patterns.write_behind_configuration, "not linearizable"),
        ("renumbers_a_refused_operation", patterns.clerk_repeats_during_transfer, "not linearizable"),
        ("installs_a_shard_again", patterns.repeated_transfer, "not linearizable"),
        ("leader_without_an_entry_of_its_term", patterns.restart_without_clients, "has not returned"),
        ("begins_a_transfer_only_once", patterns.restart_during_transfer, "has not returned"),
        ("accepts_a_shard_before_the_commit", patterns.new_owner_cannot_commit, "has not returned"),
    ],
)
def test_pattern_finds_a_mistake_that_the_tests_rarely_catch(name, steps, message):
    hunted = target("4B", BROKEN / f"{name}.py")
    assert any(message in run_pattern(hunted, steps, seed).message for seed in range(MAX_SEEDS))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("balances_at_random", "a configuration has changed"),
        ("configurations_share_their_groups", "a configuration has changed"),
        ("deals_all_shards_again", "non-minimal transfer"),
        ("repeats_changes", "more configurations than changes"),
    ],
)
def test_hunt_of_4a_finds_each_broken_controller(name, message):
    hunt = Hunt(target("4A", BROKEN / f"{name}.py"), 1, Amount(scenarios=30))
    while hunt.left and not hunt.found:
        hunt.try_next()
    assert hunt.found
    assert message in hunt.found.outcome.message


@pytest.mark.slow
@pytest.mark.parametrize("part", ["4A", "4B"])
def test_references_pass_random_scenarios(part):
    for seed in range(4):
        outcome = execute(target(part), target(part).plan.generate(Random(seed)), seed)
        assert outcome.kind is None, outcome.message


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
