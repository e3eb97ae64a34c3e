"""Tests that a scenario passes only if its situation has happened, and that nothing heals a stuck server first."""

import pytest

from labrun.hunt.execute import Target, execute
from support.changes import changed, write_raft
from support.raft_hunts import outcomes_of, run_function, walk
from support.solutions import solutions
from support.unsafe_rafts import CORRECT

# Only a new command makes the leader send its entries again.
SENDS_ENTRIES_ONLY_IN_START = {
    "    def announce(self):\n        self.broadcast()": (
        "    def announce(self):\n        self.has_news = True\n        self.broadcast()\n        self.has_news = False"
    ),
    "entries = self.entries_from(previous + 1)": (
        "entries = self.entries_from(previous + 1) if getattr(self, 'has_news', False) else []"
    ),
}
LOST_ENTRY = "walk.elect(0)", "delays.drop_requests([0], [1])", "walk.submit(0, 1)", "sleep(0.05)"


def target_for(tmp_path, part, edits=None):
    return Target(solutions(write_raft(tmp_path, changed(CORRECT, edits or {}))), part)


@pytest.mark.parametrize(("seconds", "missed"), [(0, ""), (8, "a held message arrives")])
def test_message_that_is_held_for_too_long_proves_nothing(tmp_path, seconds, missed):
    def late_heartbeat(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            leader, follower, _ = scenario.wait_for_leader()
            cfg.delays.hold_requests([leader], [follower])
            scenario.wait_until_held([leader], [follower])
            cfg.delays.stop_holding()
            cfg.sleep(seconds)
            scenario.deliver()

    outcome = run_function(target_for(tmp_path, "2A"), late_heartbeat)
    assert (outcome.kind, outcome.missed_state) == (None, missed)


@pytest.mark.parametrize(
    "name",
    ["sends_a_snapshot_to_a_lagging_follower", "resumes_from_its_saved_snapshot", "ignores_a_late_discarded_entry"],
)
def test_raft_without_snapshots_reaches_no_scenario_about_them(tmp_path, name):
    (outcome,) = outcomes_of(target_for(tmp_path, "2D", {"if index > self.base:": "if False:"}), name, seeds=1)
    assert (outcome.kind, outcome.has_missed_a_state) == (None, True)


def test_walk_finds_a_follower_that_only_the_next_command_would_heal(tmp_path):
    stuck = execute(target_for(tmp_path, "2B", SENDS_ENTRIES_ONLY_IN_START), walk(*LOST_ENTRY), 1)
    assert (stuck.message, stuck.is_hang) == ("server 1 does not apply a committed entry", True)


def test_walk_demands_no_entry_of_an_older_term(tmp_path):
    """Server 1 gets the entry, but no commit. It cannot commit it without a command of its own term."""
    lines = "walk.elect(0)", "delays.drop_replies([1, 2], [0])", "walk.submit(0, 1)", "sleep(0.05)", "walk.elect(1)"
    nothing_is_applied = "maxIndex == 0 or cfg.fail('an entry was applied')"
    outcome = execute(target_for(tmp_path, "2B"), walk(*lines, "walk.check_applied()", nothing_is_applied), 1)
    assert (outcome.message, outcome.warnings) == ("", {})


def test_snapshot_of_the_leader_heals_no_follower(tmp_path):
    """The leader applies its ninth entry only after the faults, and its snapshot would then reach the follower."""
    lines = "walk.elect(0)", "delays.hold_service(0, 9)", "delays.drop_requests([0], [1])", "walk.submit(0, 9)"
    scenario = walk(*lines, "sleep(0.05)", "walk.check_applied()", snapshot=True)
    assert execute(target_for(tmp_path, "2D", SENDS_ENTRIES_ONLY_IN_START), scenario, 1).kind[0] == "duty"


@pytest.mark.parametrize(("edits", "fails"), [({}, False), ({"if index > self.base:": "if index != self.base:"}, True)])
def test_walk_calls_snapshot_with_an_outdated_index(tmp_path, edits, fails):
    lines = (
        "walk.elect(0)",
        "walk.submit(0, 12)",
        "sleep(0.3)",
        "walk.take_snapshot(1)",
        "walk.take_snapshot(1, behind=5)",
    )
    outcome = execute(target_for(tmp_path, "2D", edits), walk(*lines, snapshot=True), 1)
    assert bool(outcome.kind) == fails


@pytest.mark.parametrize(
    ("edits", "message"),
    [({}, ""), ({"CommandValid=True": "CommandValid=bool(self.entry(self.lastApplied).Command)"}, "apply error")],
)
def test_walk_offers_commands_that_are_equal_or_false(tmp_path, edits, message):
    outcome = execute(target_for(tmp_path, "2B", edits), walk("walk.elect(0)", 'walk.offer(0, 0, 0, "", 1)'), 1)
    assert outcome.message.partition(":")[0] == message
