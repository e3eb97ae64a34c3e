"""Tests of the planted traps: each trap of an assignment is planted, and the lab finds a sample of them."""

import re

import pytest

from conftest import REPOSITORY
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import write_raft
from tools.traps import finding, lab2, lab3, lab4
from tools.traps.__main__ import HARMLESS, PLANTED, measure

CORRECT = lab2.CORRECT | lab3.CORRECT | lab4.CORRECT
SAMPLE = {(p.part, p.found_by): p for p in PLANTED.values() if not p.found_by.startswith("Test")}


def test_each_trap_of_the_assignments_is_planted_or_named_as_harmless():
    pages = "".join((REPOSITORY / f"docs/{page}.md").read_text() for page in ("assignment", "kvraft", "shardkv"))
    traps = set(re.findall(r"^- \*([^*]+)\.\*", pages, re.MULTILINE))
    assert traps == {record.trap for record in (*PLANTED.values(), *HARMLESS)} - {""}


@pytest.mark.slow
@pytest.mark.parametrize("name", [planted.name for planted in SAMPLE.values()])
def test_each_scenario_finds_a_mistake(name):
    design = list(PLANTED[name].designs)[1]
    is_found, line = measure((name, design), range(1, 2))
    assert is_found, line


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "design"),
    [
        ("waits-only-for-index", "short-timeout"),
        ("late-request-overwrites-table", "short-timeout"),
        ("installs-shard-of-old-configuration", "clerk-timeout+pushed"),
        ("snapshot-without-outgoing-shards", "queues+fetched+offered"),
    ],
)
def test_scenario_with_several_situations_finds_a_further_mistake(name, design):
    is_found, line = measure((name, design), range(1, 2))
    assert is_found, line


def test_group_that_logs_a_configuration_late_reaches_each_situation_and_passes(tmp_path):
    target = finding.target_for("4B", CORRECT["4B"]["queues+fetched+offered"](tmp_path))
    results = {name: finding.run(target, name, seed=1) for name in finding.scenarios_of(target)}
    assert {name: result for name, result in results.items() if result != ("", True)} == {}


@pytest.mark.slow
@pytest.mark.parametrize("part", ["2D", "3B", "4A", "4B"])
@pytest.mark.parametrize("design", [0, 1])
def test_correct_solution_reaches_each_situation_and_passes(part, design, tmp_path):
    target = finding.target_for(part, list(CORRECT[part].values())[design](tmp_path))
    results = {name: finding.run(target, name, seed=1) for name in finding.scenarios_of(target)}
    assert {name: result for name, result in results.items() if result != ("", True)} == {}


def test_log_in_two_parts_is_not_accused_of_removing_entries(tmp_path):
    raft = write_raft(tmp_path, named(["long-timeouts", "pipelining", "chunked-snapshots", "log-in-two-parts"]))
    assert not finding.run(finding.target_for("2D", raft), "snapshot_of_a_prefix", seed=1).finding
