"""Tests of dense scenarios, and of faults that last until a check."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from labrun import HOME
from labrun.catalog import PARTS, lab_of_part
from labrun.hunt.activity import Activity
from labrun.hunt.execute import Target, execute
from labrun.hunt.plan import hunts_of
from labrun.hunt.steps import Scenario, Step
from labrun.labs.lab4.hunt.patterns import first_steps
from support.changes import PLAIN, REFERENCE, changed, write_raft
from support.paths import SOLUTIONS
from tools.dense_scenarios import findings_of
from tools.traps.finding import target_for

LEADER_STAYS_CUT_OFF = (Step("await_leader", beats=2), Step("disconnect", beats=2), Step("check_majority"))
SERVICES = {"3A": "kvraft", "3B": "kvraft", "4A": "shardctrler", "4B": "shardkv"}


def reference(part: str) -> Target:
    return target_for(part, HOME / (f"{SERVICES[part]}/server.py" if part in SERVICES else "raft/raft.py"))


def dense_scenarios(part: str, count: int) -> list[Scenario]:
    plan = hunts_of(lab_of_part(part))[part]
    return [plan.intensify(rng, plan.generate(rng), Activity()) for rng in map(Random, range(count))]


@pytest.mark.parametrize("part", ["2A", "2B", "2C", "2D"])
def test_dense_scenarios_contain_only_steps_of_their_part(part):
    kinds = {step.kind for scenario in dense_scenarios(part, 50) for step in scenario.steps}
    assert {"drop_requests", "delay_replies", "check_majority"} <= kinds
    assert ("start_random_commands" in kinds, "crash_and_restart" in kinds, "snapshot_every" in kinds) == (
        part > "2A",
        part > "2B",
        part > "2C",
    )
    assert ("crash_in_save" in kinds) == ("crash_after_commit" in kinds) == (part > "2B")


def test_each_service_has_its_own_snapshot_interval():
    intervals = [[step.at for step in s.steps if step.kind == "snapshot_every"] for s in dense_scenarios("2D", 10)]
    assert min(map(min, intervals)) == 1
    assert any(len(set(of_scenario)) > 2 for of_scenario in intervals)


def test_kinds_of_messages_have_the_solutions_own_names(tmp_path: Path):
    renamed = changed(PLAIN, {"AppendEntries": "Replicate", "RequestVote": "Canvass", "Entries": "Load"})
    activity = Activity()
    scenario = Scenario("2B", 3, (Step("start_random_commands", at=200), Step("await_leader", timeouts=1)))
    execute(target_for("2B", write_raft(tmp_path, renamed)), scenario, 1, activity=activity)
    assert activity.kinds_of_messages() == ["Canvass", "Replicate", "Replicate with Load", "Replicate without Load"]


def test_commands_flow_to_a_leader_that_is_cut_off_and_to_its_successor():
    steps = (
        Step("start_random_commands", at=50),
        Step("await_leader"),
        Step("disconnect"),
        Step("await_election", timeouts=1),
    )
    trial = reference("2B").new_run(Scenario("2B", 3, steps), 1, None, keep_journal=True)
    trial.run()
    accepted = [e for e in trial.journal.events if getattr(e, "leads", False) and getattr(e, "command", 0) >= 1000]
    terms = [e.term for e in accepted]
    assert terms != sorted(terms), "the old leader gets commands after the new one"
    assert len({e.command for e in accepted}) == len(accepted) > 20


def test_majority_must_commit_while_a_server_stays_cut_off(tmp_path: Path):
    needs_all = changed(PLAIN, {"sorted(self.matchIndex)[(len(self.peers) - 1) // 2]": "min(self.matchIndex)"})
    raft = target_for("2B", write_raft(tmp_path, needs_all))
    assert execute(raft, Scenario("2B", 3, LEADER_STAYS_CUT_OFF), 1).message == "one(99) failed to reach agreement"
    assert execute(raft, Scenario("2B", 3, LEADER_STAYS_CUT_OFF[:-1]), 1).message == ""


def test_only_a_minority_stays_down(tmp_path: Path):
    steps = (
        Step("await_leader"),
        Step("crash"),
        Step("disconnect"),
        Step("disconnect"),
        Step("disconnect"),
        Step("check_majority"),
    )
    outcome = execute(target_for("2C", write_raft(tmp_path, REFERENCE)), Scenario("2C", 5, steps), 1)
    assert (outcome.message, outcome.lines[-1]) == ("", "cfg.one(100, 5, True)")
    assert "cfg.one(99, 3, True)" in outcome.lines


@pytest.mark.filterwarnings("ignore:a thread still runs after Kill")
def test_clerks_must_get_their_answers_while_their_leader_stays_cut_off():
    service = target_for("3A", SOLUTIONS / "broken_services/waits_for_ever.py")
    outcome = execute(service, Scenario("3A", 3, LEADER_STAYS_CUT_OFF), 1)
    assert (outcome.lines[-1], outcome.kind[0]) == ("cfg.check_answers()", "duty")


@pytest.mark.parametrize("part", ["3A", "4A", "4B"])
def test_correct_service_answers_while_a_leader_stays_cut_off(part):
    steps = LEADER_STAYS_CUT_OFF
    if part == "4B":
        steps = (*first_steps(1, -1), Step("partition_leader", roles=1, pause=100), Step("check_majority", roles=1))
    outcome = execute(reference(part), Scenario(part, 3, steps), 1)
    assert (outcome.message, "cfg.check_answers()" in outcome.lines) == ("", True)


@pytest.mark.slow
@pytest.mark.parametrize("part", PARTS)
def test_reference_passes_dense_scenarios(part):
    assert findings_of(reference(part), seed=1, scenarios=3) == []


@pytest.mark.release
@pytest.mark.filterwarnings("ignore:a thread still runs after Kill")
@pytest.mark.parametrize(
    ("name", "message"),
    [("never_makes_snapshots", "logs were not trimmed"), ("makes_snapshots_without_being_asked", "maxraftstate is -1")],
)
def test_scenario_of_a_service_checks_the_saved_state(name, message):
    part = "3B" if name == "never_makes_snapshots" else "3A"
    scenario = Scenario(part, 3, (Step("wait", pause=4000), Step("check_sizes")))
    assert execute(target_for(part, SOLUTIONS / f"broken_services/{name}.py"), scenario, 1).message.startswith(message)
