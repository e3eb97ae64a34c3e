"""The sweep of part 4B: what it learns, and how a student meets its failures. tools/traps has the mistakes that it finds."""

import json
import shlex
from pathlib import Path

import pytest

from labrun import HOME
from labrun.hunt.execute import execute
from labrun.hunt.scenario import Scenario
from labrun.hunt.written import Subject
from labrun.labs.shards.scenarios.transfer_messages import SUBJECT
from support.paths import SOLUTIONS
from tools.traps import finding, lab4
from tools.traps.measuring import PLANTED
from tools.traps.services import write
from tools.traps.services.sharded_designs import designs

PLAIN = SOLUTIONS / "plain_shards/shardkv"
LOST = "repeats_a_message_that_is_lost_for_long"
OTHER_SHARD = "tells_the_shards_of_a_move_apart"


def messages_of(solution):
    target = finding.target_for("4B", solution)
    cases = target.cases_of(target.plan.written[LOST])
    return [message for case in cases for message in case.arguments]


@pytest.mark.release
def test_sweep_learns_who_calls_what(tmp_path):
    assert messages_of(lab4.CORRECT["4B"]["clerk-timeout+pushed"](tmp_path)) == [
        "old owner's Push",
        "reply to the old owner's Push",
    ]
    assert messages_of(PLAIN)[::2] == ["new owner's FetchShard", "new owner's DeleteShard"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "solution", [PLAIN, SOLUTIONS / "shard_styles/slow_without_challenges.py"], ids=["plain", "slow"]
)
@pytest.mark.parametrize("scenario", [written.name for written in SUBJECT.scenarios])
def test_correct_service_passes_each_case(solution, scenario):
    target = finding.target_for("4B", solution)
    cases = target.cases_of(target.plan.written[scenario])
    if scenario == OTHER_SHARD and solution != PLAIN:
        assert not cases  # this design moves all shards in one message
    else:
        assert {execute(target, case, 1).message for case in cases} == {""}


@pytest.mark.release
def test_failure_names_the_rpc_and_is_printed_stored_and_repeated(lab):
    solution = PLANTED["confirms-shard-before-commit"].designs["clerk-timeout+pushed"](lab.pytester.mkdir("mine"))
    hunt = "-m4B", "-kconfirms_no_replaced_transfer", "--shardkv=mine", "--hunt=1x"  # a long path takes rows
    output = lab.run_as_given(*hunt, "--seed=1", "--report=out").stdout.str()
    screen = " ".join(output.partition("first failure")[2].split())
    assert "the old owner's Push reaches a replaced leader" in screen
    assert "was never committed: does the handler wait until its own entry is applied?" in screen

    (record,) = json.loads(Path("out/results.json").read_text())["trials"]
    assert record["message"] in lab.run_as_given(*shlex.split(record["repeat"])[1:]).stdout.str()
    lab.solution(record["story"], "test_scenario.py")
    assert record["message"] in lab.run_as_given("test_scenario.py", f"--shardkv={solution}").stdout.str()

    server = solution / "server.py"
    server.write_text(server.read_text().replace("Push", "Send"))
    output = " ".join(lab.run_as_given(*hunt).stdout.str().split())
    assert "cannot be repeated, as the messages or lines that it disturbs did not occur" in output


def test_other_shard_needs_a_request_for_each_shard():
    requests = ["new owner's Fetch", *["new owner's Delete"] * 5]
    (sweep,) = (written for written in SUBJECT.scenarios if written.name == OTHER_SHARD)
    assert list(sweep.learned.cases_of(requests)) == [
        ("new owner's Delete",),
        ("reply to the new owner's Delete",),
    ]


def test_late_transfer_is_found_if_the_sender_calls_all_servers_at_once(tmp_path):
    solution = PLANTED["installs-shard-of-old-configuration"].designs["queues+pushed+calls-all"](tmp_path)
    case = Scenario(name="ignores_a_message_in_a_later_move", arguments=("old owner's Push", "old owner's Push"))
    assert execute(finding.target_for("4B", solution), case, 1).message == "history is not linearizable"


@pytest.mark.release
def test_hunt_says_if_no_group_calls_another(lab):
    never_moves = {"if shard in state.LastOwner:": "if False:"}
    solution = write("4B", designs("queues+fetched")["queues+fetched"], never_moves, None, lab.pytester.mkdir("mine"))
    assert messages_of(solution) == []
    result = lab.run_as_given("-m4B", f"-k{LOST}", f"--shardkv={solution}", "--hunt=1x", "-v")
    result.assert_outcomes(skipped=1)
    assert "no group called another while a shard moved" in " ".join(result.stdout.str().split())


def test_failure_while_the_sweep_learns_is_reported(tmp_path):
    raises = {"def install(self, op):": "def install(self, op):\n        1 / 0"}
    target = finding.target_for("4B", write("4B", {}, raises, None, tmp_path))
    assert "ZeroDivisionError" in finding.run(target, LOST, seed=7).finding


def run(function, monkeypatch, target=None):
    """Run a function as a written scenario."""
    target, subject = target or finding.target_for("4B", PLAIN), Subject("4B", "own")
    subject.scenario("this file")(function)
    monkeypatch.setitem(target.plan.written, function.__name__, subject.scenarios[0])
    return execute(target, Scenario(name=function.__name__), 1)


def test_unknown_name_of_a_message_is_an_error(monkeypatch):
    def names_only_a_method(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            scenario.moving_shard().move_and_hold("FetchShard")

    assert """as in "old owner's PushShard" or""" in run(names_only_a_method, monkeypatch).message


def test_server_that_lags_can_be_elected(monkeypatch):
    def elects_a_server_that_lags(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            leader, follower, lagging = scenario.wait_for_leader()
            cfg.disconnect(lagging)
            scenario.commit([leader, follower], "apple")
            cfg.connect(lagging)
            scenario.elect(lagging)
            assert scenario.leads(lagging)

    target = finding.target_for("2B", SOLUTIONS / "../../tools/correct_rafts/plain_raft.py")
    outcome = run(elects_a_server_that_lags, monkeypatch, target)
    assert (outcome.message, outcome.has_missed_a_state) == ("", False)


def test_clerk_that_avoids_a_server_reaches_it_after_finish(monkeypatch):
    def avoided_server_leads(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            leader, *_ = scenario.wait_for_leader(scenario.one_group())
            scenario.begin(scenario.new_client(avoiding=leader).Put, "a", "apple")
            scenario.finish_and_check("a")

    assert run(avoided_server_leads, monkeypatch).message == ""


@pytest.mark.release
def test_example_of_the_manual_runs_and_says_if_its_message_is_never_sent(lab):
    page = (HOME / "docs/scenarios.md").read_text()
    example = page.partition("### One shard and its messages")[2].partition("```python\n")[2].partition("```")[0]
    for request, is_missed in ("{request}", False), ("new owner's Fetch", True):
        lab.solution(example.replace("{request}", request), "test_example.py")
        result = lab.run_as_given("test_example.py", f"--shardkv={PLAIN}", "--sim", "--seed=1")
        result.assert_outcomes(passed=1)
        assert ("this pass may show nothing" in result.stdout.str()) == is_missed
