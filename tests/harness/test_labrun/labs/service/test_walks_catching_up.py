"""Tests that each server of a service must catch up after the faults, before an election can heal it."""

import pytest

from labrun.labs.service.harness.deliveries import Deliveries
from raft.api import ApplyMsg
from support.raft_hunts import outcomes_of
from test_labrun.labs.service.written_walks import run_walk
from tools.traps import services
from tools.traps.finding import target_for

# An election wakes this applier, so no operation hangs.
SLEEPS_UNTIL_IT_LEADS = {
    "self.restore(msg.SnapshotIndex, msg.Snapshot)": """self.restore(msg.SnapshotIndex, msg.Snapshot)
                    while not (self.leads() or self.dead.is_set()):
                        self.applied.wait(0.1)"""
}
MISSES_A_SNAPSHOT = (
    *("cfg.walk.elect(0)", "cfg.walk.cut_off(1)", 'cfg.walk.begin(0, "Put", "a", "x" * 400)', "cfg.sleep(0.2)"),
    *("cfg.walk.reconnect(0)", "cfg.sleep(0.2)", 'cfg.walk.begin(0, "Get", "a")', "cfg.sleep(0.2)"),
)


def target_with(edits, folder):
    return target_for("3B", services.write("3B", {}, edits, None, folder))


@pytest.mark.parametrize(
    ("edits", "message"), [(SLEEPS_UNTIL_IT_LEADS, "server 1 does not apply a committed entry"), ({}, "")]
)
def test_follower_must_read_its_applych(edits, message, tmp_path):
    assert run_walk(target_with(edits, tmp_path), *MISSES_A_SNAPSHOT, maxraftstate=300).message == message


def test_server_that_restarts_from_a_snapshot_of_the_whole_log_is_not_behind(tmp_path):
    lines = (
        "cfg.walk.elect(0)",
        "cfg.walk.write_each_key()",
        "cfg.sleep(0.2)",
        "cfg.walk.restart(1)",
        "cfg.walk.settle()",
    )
    outcome = run_walk(target_with({}, tmp_path), *lines, "cfg.seconds() < 2 or cfg.fail('late')", maxraftstate=1)
    assert outcome.message == ""


@pytest.mark.parametrize(("clerk_timeout", "missed"), [(None, "the clerk's own timeout ends its Call"), (0.3, "")])
def test_late_request_needs_a_clerk_that_gives_up(clerk_timeout, missed, tmp_path):
    target = target_for("3A", services.write("3A", {"CLERK_TIMEOUT": clerk_timeout}, {}, None, tmp_path))
    (outcome,) = outcomes_of(target, "ignores_a_late_request_or_reply", seeds=1)
    assert (outcome.kind, outcome.missed_state) == (None, missed)


def test_snapshot_that_a_leader_delivers_again_makes_nothing_due():
    deliveries, leader = Deliveries(), (0, 2)
    deliveries.see_delivery(leader, ApplyMsg(SnapshotValid=True, SnapshotIndex=7))
    assert (deliveries.delivered(leader), deliveries.last_command(leader)) == (7, 0)
