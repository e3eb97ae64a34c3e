"""Tests of the walks of lab 2: the lines that the generator draws, and the checks at their end."""

import functools
import re
from pathlib import Path

import pytest

from labrun.hunt.amount import Amount
from labrun.hunt.execute import Target, execute
from labrun.hunt.scenario import Scenario
from labrun.hunt.search import Hunt
from labrun.labs.raft.hunt.parts import PLANS
from support.changes import PLAIN, REFERENCE, changed, write_raft
from support.paths import SOLUTIONS
from support.raft_hunts import walk
from support.solutions import solutions
from support.virtual_trials import run_or_raise
from tools.traps.finding import target_for

CORRECT = [*sorted(SOLUTIONS.glob("styles/*.py")), *sorted(SOLUTIONS.glob("right/[!_]*.py"))]
SLOW_ELECTIONS = {"ELECTION_TIMEOUT = (0.4, 0.8)": "ELECTION_TIMEOUT = (1.0, 2.0)"}


def target_with(folder: Path, part: str, source: str) -> Target:
    return target_for(part, write_raft(folder, source))


@functools.cache
def drawn(part: str) -> list[Scenario]:
    return list(map(Target(solutions(), part).walk, range(500)))


# --- the lines ---


@pytest.mark.parametrize("part", PLANS)
def test_walks_contain_only_steps_of_their_part(part):
    text = "\n".join(line for scenario in drawn(part) for line in scenario.lines)
    first_parts = {
        "2A": ["delays.drop_requests", "delays.delay_replies", "stalls.before", "walk.check_majority"],
        "2B": ["walk.submit", "random_commands.start", "walk.offer"],
        "2C": ["walk.restart", "walk.crash", "crashes.in_save", "crashes.after_commit"],
        "2D": ["snapshot=True", "delays.snapshot_every", "walk.take_snapshot"],
    }
    for first, calls in first_parts.items():
        assert [call for call in calls if call in text] == (calls if part >= first else [])


def test_services_of_a_walk_can_have_different_snapshot_intervals():
    intervals = (re.findall(r"snapshot_every\(\[\d\], (\d+)\)", " ".join(each.lines)) for each in drawn("2D"))
    assert any(len(set(of_walk)) > 2 and "1" in of_walk for of_walk in intervals)


def test_kinds_of_messages_have_the_solutions_own_names(tmp_path):
    renamed = changed(PLAIN, {"AppendEntries": "Replicate", "RequestVote": "Canvass", "Entries": "Load"})
    kinds = target_with(tmp_path, "2B", renamed).activity.kinds_of_messages()
    assert kinds == ["Canvass", "Replicate", "Replicate with Load", "Replicate without Load"]


@pytest.mark.slow
@pytest.mark.parametrize("part", sorted(PLANS, reverse=True))
def test_each_line_is_legal_alone_and_with_fewer_servers(part):
    """Shrinking removes lines and servers. For each call, this runs the line of a larger cluster with the most 4s."""
    target = Target(solutions(), part)
    lines = {line for scenario in drawn(part) for line in scenario.lines[1:]}
    by_call = {
        line.partition("(")[0]: line for line in sorted(lines, key=lambda x: (len(re.findall(r"[(\[ ]4[\]),]", x)), x))
    }
    config = target.plan.walks.make_config(3)
    messages = {line: execute(target, Scenario((config, line)), 1).message for line in by_call.values()}
    assert len(messages) > 10
    assert {line: message for line, message in messages.items() if message} == {}


def test_steps_are_legal_for_a_server_that_is_down_or_missing():
    steps = ["elect", "wait_for_timeout", "wait_until_applied", "cut_off", "crash", "check_majority"]
    lines = [f"walk.{step}({server})" for server in (0, 4) for step in steps]
    scenario = walk("walk.crash(0)", "walk.submit(0, 1)", "walk.submit(4, 1)", *lines, "walk.check_leader(4)")
    assert execute(Target(solutions(), "2C"), scenario, 1).message == ""


def test_commands_flow_to_a_leader_that_is_cut_off_and_to_its_successor():
    lines = "walk.elect(0)", "random_commands.start(0.05)", "walk.cut_off(0)", "walk.wait_for_leader()", "sleep(0.8)"
    result = run_or_raise(Target(solutions(), "2B").settings_for(walk(*lines), 1, keep_journal=True))
    accepted = [e for e in result.journal.events if getattr(e, "leads", False) and getattr(e, "command", 0) >= 1000]
    terms = [e.term for e in accepted]
    assert terms != sorted(terms), "the old leader gets commands after the new one"
    assert len({e.command for e in accepted}) == len(accepted) > 20


# --- the checks ---


@pytest.mark.parametrize(("connected", "fails"), [("1, 2", True), ("1", False), ("1, 3, 4", False), ("0, 1, 2", False)])
def test_bare_majority_must_commit(tmp_path, connected, fails):
    needs_all = changed(PLAIN, {"sorted(self.matchIndex)[(len(self.peers) - 1) // 2]": "min(self.matchIndex)"})
    scenario = walk("walk.elect(0)", "walk.submit(0, 1)", f"walk.check_majority({connected})")
    outcome = execute(target_with(tmp_path, "2B", needs_all), scenario, 1)
    assert (outcome.message, outcome.is_hang) == ("one(100) failed to reach agreement" * fails, fails)


def test_check_of_a_majority_starts_and_connects_its_servers():
    lines = (
        "walk.elect(0)",
        "walk.submit(0, 1)",
        "walk.crash(0, 1)",
        "walk.cut_off(2, 3)",
        "walk.check_majority(0, 2, 4)",
    )
    assert execute(Target(solutions(), "2C"), walk(*lines, servers=5), 1).message == ""


# --- correct Rafts ---


@pytest.mark.release
@pytest.mark.parametrize("part", PLANS)
def test_reference_passes_a_hunt(part):
    hunt = Hunt(Target(solutions(), part), 1, Amount(scenarios=10))
    assert hunt.run() is None
    assert (hunt.walks, hunt.warnings) == (10, {})
    assert [
        situation for situation, tries in hunt.written.items() if not tries.is_reached and "stall" not in situation
    ] == []


@pytest.mark.slow
@pytest.mark.parametrize("raft", CORRECT, ids=lambda path: path.stem)
def test_correct_raft_in_any_style_passes_walks(raft):
    part = {"joins_its_rounds": "2A", "group_commit": "2C"}.get(raft.stem, "2D")  # the last one that it implements
    hunt = Hunt(target_for(part, raft), 1, Amount(scenarios=15))
    for _ in range(15):
        hunt.try_walk()
        assert (hunt.last.message, hunt.last.warnings) == ("", {}), hunt.last.scenario


def test_long_walk_of_a_slow_raft_ends_within_the_time_limit(tmp_path):
    scenario = walk(*["walk.wait_for_leader()"] * 40, "walk.check_leader(1)")
    assert execute(target_with(tmp_path, "2A", changed(REFERENCE, SLOW_ELECTIONS)), scenario, 1).message == ""


def test_leader_has_time_to_back_up_through_a_long_log(tmp_path):
    backs_up_by_one = changed(PLAIN, {"min(reply.Next, args.PrevLogIndex)": "args.PrevLogIndex"})
    scenario = walk(
        "walk.elect(0)", "walk.cut_off(2)", "walk.submit(0, 260)", "walk.wait_until_applied(1)", "walk.elect(1)"
    )
    outcome = execute(target_with(tmp_path, "2B", backs_up_by_one), scenario, 1)
    assert (outcome.message, outcome.warnings) == ("", {})
    assert execute(target_with(tmp_path, "2B", backs_up_by_one), scenario, 1, is_patient=False).is_hang


WAITS = """
    asked = 0  # how many Calls of its last election are under way

    def startElection(self):
        if not self.asked:
            self.asked = len(self.peers) - 1
            super().startElection()

    def askForVote(self, peer, args):
        super().askForVote(peer, args)
        with self.mu:
            self.asked -= 1
"""


@pytest.mark.release
def test_correct_raft_passes_although_its_calls_hang(tmp_path):
    """This Raft starts no election before all Calls of the last one have ended, which can take 7 s."""
    target = target_with(tmp_path, "2A", changed(PLAIN, methods=WAITS))
    scenario = walk("walk.cut_off(0, 1, 2)", "sleep(1)")  # so that all are candidates
    assert {execute(target, scenario, seed).kind for seed in range(20)} == {None}
    assert any(execute(target, scenario, seed, is_patient=False).is_hang for seed in range(100)), "none needed the time"
