"""Tests of the dense scenarios of part 4B, and of the promises that they check."""

from __future__ import annotations

from random import Random

import pytest

from labrun.hunt.activity import Activity
from labrun.hunt.execute import execute
from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab4.hunt.density import TransferSteps
from labrun.labs.lab4.hunt.interpreter import CLIENTS, GROUPS
from labrun.labs.lab4.hunt.patterns import ANSWERED
from support.changes import changed
from support.paths import SOLUTIONS, copy_sources
from tools.traps.finding import target_for

OLD, NEW, SPARE = GROUPS
MOVING, STAYING = 3, 7

NO_SNAPSHOT_DURING_A_TRANSFER = {"if self.maxraftstate != -1 and": "if not self.state.ToFetch and"}
EMPTY_COMMAND_ONLY_ONCE = {"if term != lastTerm:": "if lastTerm == 0:"}
FETCHES_AGAIN_AFTER_A_RESTART = {
    "state.Outgoing.pop(transfer, None)": "pass",
    "transfer in state.ToFetch:": "transfer in state.ToFetch and hasattr(self, 'hasFetched'):",
    'self.submit(Op("Install"': 'self.hasFetched = True\n        self.submit(Op("Install"',
}


@pytest.fixture
def plain(tmp_path):
    """Return a function that returns the plain service with edits, as the target of a hunt."""

    def with_edits(*edits):
        folder = copy_sources(SOLUTIONS / "plain_shards/shardkv", tmp_path / f"service{len(edits)}" / "shardkv")
        (folder / "server.py").write_text(changed((folder / "server.py").read_text(), *edits))
        return target_for("4B", folder)

    return with_edits


def run(target, *steps, seed=1):
    beginning = (
        *(Step("shut_down", roles=SPARE), Step("join", roles=OLD | NEW)),
        *(Step("move", roles=OLD, at=MOVING), Step("move", roles=NEW, at=STAYING)),
        *(Step("focus_clients", at=1 << MOVING, target=STAYING), Step("start_clients"), ANSWERED),
    )
    return execute(target, Scenario("4B", 3, (*beginning, *steps)), seed)


def test_scenario_moves_few_shards_between_two_groups():
    kinds = set()
    for seed in range(50):
        steps = list(TransferSteps(Random(seed), Activity()).steps())
        (spare,) = [step.roles for step in steps if step.kind == "shut_down"]
        moves = [step for step in steps if step.kind == "move"]
        assert len(moves) >= 9
        assert len({move.at for move in moves}) <= 3
        assert not any(step.roles & spare for step in steps if step.kind in ("join", "move"))
        kinds |= {step.kind for step in steps}
    assert {"crash_in_save", "crash_after_commit", "crash_after_reply", "check_sizes", "retire"} <= kinds


@pytest.mark.release
def test_saved_state_must_stay_small_while_a_transfer_is_blocked(plain):
    steps = (
        *(Step("snapshots", at=1000), Step("wait_for_transfers"), Step("drop_requests", roles=NEW, receivers=OLD)),
        *(Step("move", roles=NEW, at=MOVING, pause=3000), Step("check_sizes")),
    )
    assert run(plain(NO_SNAPSHOT_DURING_A_TRANSFER), *steps).message.startswith("logs were not trimmed")
    assert run(plain(), *steps).message == ""


@pytest.mark.slow
def test_groups_must_not_need_one_that_has_handed_over_its_shards(plain):
    needy = plain(FETCHES_AGAIN_AFTER_A_RESTART)
    outcome = run(needy, Step("retire", roles=OLD))
    assert "has not returned" in outcome.message
    assert "cfg.ShutdownGroup(0)" in outcome.lines
    assert run(plain(), Step("retire", roles=OLD)).message == ""


@pytest.mark.release
def test_slow_service_gets_time_to_hand_over_its_shards():
    slow = target_for("4B", SOLUTIONS / "shard_styles/slow_without_challenges.py")
    moves = [Step("move", roles=group, at=MOVING) for group in (NEW, OLD) * 8]
    assert run(slow, *moves, Step("retire", roles=OLD)).message == ""


@pytest.mark.slow
def test_transfer_must_finish_without_clients(plain):
    """The fetched shard is in the log of a leader that has led before, and no client makes it commit that entry."""
    forgetful = plain(EMPTY_COMMAND_ONLY_ONCE)
    scenarios = (tuple(TransferSteps(Random(seed), Activity()).steps()) for seed in range(3, 20))
    assert any("has not returned" in execute(forgetful, Scenario("4B", 3, steps), 1).message for steps in scenarios)


def test_leader_crashes_after_its_reply_to_a_client(plain):
    outcome = run(plain(), Step("crash_after_reply", roles=OLD, receivers=CLIENTS, at=2, length=1.0))
    (line,) = [line for line in outcome.lines if "crashes" in line]
    assert line.startswith("cfg.crashes.after_reply(cfg.groups[0].leader_numbers(), cfg.random_clients.numbers")
    assert (outcome.message, outcome.has_missed_a_state) == ("", False)


@pytest.mark.release
@pytest.mark.parametrize(("first_wait", "goes_on"), [("wait", False), ("wait_for_first_transfers", True)])
def test_groups_that_call_each_other_seem_stuck_only_if_they_were_silent_before(plain, first_wait, goes_on):
    chatty = plain({"state.ToDelete.pop(transfer, None)": "pass"})
    steps = Step("pause_clients"), Step("leave", roles=OLD), Step(first_wait), Step("wait_for_transfers")
    outcome = run(chatty, *steps, Step("join", roles=OLD))
    assert (outcome.message, "cfg.join(0)" in outcome.lines) == ("", goes_on)
