"""Tests of the planted traps: each trap of an assignment is planted, and the lab finds and explains a sample of them."""

import re

import pytest

from conftest import REPOSITORY
from support.seeds import first_run
from tools.correct_rafts.generator import named
from tools.correct_rafts.variation import write_raft
from tools.traps import finding, lab2, lab3, lab4, reports
from tools.traps.known_misses import KNOWN_MISSES
from tools.traps.measuring import HARMLESS, PLANTED, measure

CORRECT = lab2.CORRECT | lab3.CORRECT | lab4.CORRECT
NEEDS_A_CLERK_WITH_A_TIMEOUT = "ignores_a_late_request_or_reply"
SAMPLE = {(p.part, p.found_by): p for p in PLANTED.values() if not p.found_by.startswith("Test")}


def test_each_trap_of_the_assignments_is_planted_or_named_as_harmless():
    pages = "".join((REPOSITORY / f"docs/{page}.md").read_text() for page in ("assignment", "kvraft", "shardkv"))
    traps = set(re.findall(r"^- \*([^*]+)\.\*", pages, re.MULTILINE))
    assert traps == {record.trap for record in (*PLANTED.values(), *HARMLESS)} - {""}


def test_each_known_miss_is_planted():
    assert KNOWN_MISSES.keys() <= PLANTED.keys()


def screen_of(name, design=None):
    """Return a mistake's first screen that leads to it, in one line. Most mistakes need only the first seed."""

    def run(seed):
        measured = measure((name, design or next(iter(PLANTED[name].designs))), range(seed, seed + 1))
        assert "internal error" not in measured.fault, measured.screen
        return measured

    measured = first_run(run, lambda measured: measured.is_acceptable, seeds=4)
    return " ".join(measured.screen.split())


@pytest.mark.parametrize(
    ("screen", "fault"),
    [
        ("see replica.py:{changed}", ""),
        ("see replica.py:1", "does not name the function"),
        ("see replica.py:{changed} and raft.py:7", "accuses raft.py of a reference solution"),
        ("replica.py:{changed}; please report this internal\n  error", "has an internal error"),
    ],
)
def test_screen_is_judged(screen, fault, tmp_path):
    planted = PLANTED["waits-only-for-index"]
    solution = planted.designs["queues"](tmp_path)
    lines = (solution / "replica.py").read_text().splitlines()
    changed = next(number for number, line in enumerate(lines, 1) if "self.rf.Start(op)" in line)
    assert reports.fault_of(screen.format(changed=changed), planted, "queues", solution) == fault


@pytest.mark.release
@pytest.mark.timeout(1200)  # a sweep of part 4B takes minutes on a shared core
@pytest.mark.parametrize("name", [planted.name for planted in SAMPLE.values()])
def test_each_scenario_finds_a_mistake(name):
    screen_of(name, list(PLANTED[name].designs)[:2][-1])


@pytest.mark.release
@pytest.mark.parametrize(
    ("names", "cause"),
    [
        (
            ("waits-only-for-index", "controller-waits-only-for-index", "group-waits-only-for-index"),
            r"after another command had taken index \d+",
        ),
        (
            ("waits-for-ever", "controller-waits-for-ever", "group-waits-for-ever"),
            r"a handler of server \d has waited at replica.py:\d+",
        ),
        (
            ("table-only-in-handler", "controller-table-only-in-handler", "group-table-only-in-handler"),
            r"was executed twice: entries \d+ and \d+",
        ),
        (("clerks-share-an-id", "controller-clerks-share-an-id", "group-clerks-share-an-id"), "two clerks"),
    ],
    ids=["another operation at the index", "a hang", "a repeated operation", "the clerk's numbers"],
)
def test_mistake_inside_a_group_has_the_same_cause_in_each_service(names, cause):
    for name in names:
        assert re.search(cause, screen_of(name)), name


@pytest.mark.release
def test_winner_that_does_not_lead_differs_from_a_leader_that_does_not_send():
    assert "had 3 of 4 votes" in screen_of("waits-for-all-votes")
    assert "has led, and sent servers" in screen_of("leads-only-once")


@pytest.mark.release
def test_exception_after_a_broken_rule_does_not_hide_its_lines():
    assert "votedFor: -1 ->" in screen_of("empty-log-votes-for-all")


@pytest.mark.release
def test_inspection_without_a_wrong_step_ends_with_its_warning():
    assert "first warning" in screen_of("draws-once")


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "cause"),
    [
        (
            "fetch-returns-served-shard",
            r"confirmed Append.* \(\S+\); Fetch came from group 100 to group 101 without it",
        ),
        ("installs-shard-twice", r"confirmed Append.* \(\S+\); server \d removed the value at \S+ s \(\S+\)"),
        ("new-leader-resumes-no-transfer", r"group 101 sent Fetch\(.*\) last at .* gave no reply"),
    ],
    ids=["transfer without the value", "overwritten value", "stopped shard"],
)
def test_report_follows_the_shard(name, cause):
    assert re.search(cause, screen_of(name))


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
    screen_of(name, design)


@pytest.mark.release
def test_group_that_logs_a_configuration_late_reaches_each_situation_and_passes(tmp_path):
    target = finding.target_for("4B", CORRECT["4B"]["queues+fetched+offered"](tmp_path))
    results = {name: finding.run(target, name, seed=1) for name in finding.scenarios_of(target)}
    assert results.pop("tells_the_shards_of_a_move_apart") == (
        "",
        False,
    )  # it logs no shard until it can fetch all of them
    assert results.pop(NEEDS_A_CLERK_WITH_A_TIMEOUT) == ("", False)
    assert {name: result for name, result in results.items() if result != ("", True)} == {}


@pytest.mark.release
@pytest.mark.parametrize("part", ["2D", "3B", "4A", "4B"])
@pytest.mark.parametrize("design", [0, 1])
def test_correct_solution_reaches_each_situation_and_passes(part, design, tmp_path):
    target = finding.target_for(part, list(CORRECT[part].values())[design](tmp_path))
    results = {name: finding.run(target, name, seed=1) for name in finding.scenarios_of(target)}
    if part != "2D":
        assert results.pop(NEEDS_A_CLERK_WITH_A_TIMEOUT) == ("", False)
    assert {name: result for name, result in results.items() if result != ("", True)} == {}


def test_log_in_two_parts_is_not_accused_of_removing_entries(tmp_path):
    raft = write_raft(tmp_path, named(["long-timeouts", "pipelining", "chunked-snapshots", "log-in-two-parts"]))
    assert not finding.run(finding.target_for("2D", raft), "keeps_the_entries_after_a_snapshot", seed=1).finding
