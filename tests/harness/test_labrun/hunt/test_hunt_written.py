"""Tests of the written scenarios as students and graders meet them."""

import builtins
import inspect
import itertools
import json
import shlex
import symtable
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest

from labrun.hunt.execute import Outcome, Target, execute
from labrun.hunt.plan import hunts_of
from labrun.hunt.printing import as_test
from labrun.hunt.scenario import Scenario
from labrun.installation.labs import LABS
from labrun.session.command_line.collection import lab_of_named_scenario
from support.raft_hunts import run_function
from support.solutions import solutions
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding, lab3
from tools.traps.measuring import PLANTED

PLANS = {part: plan for lab in LABS for part, plan in hunts_of(lab).items()}
HUNT = "-m2B", "--raft=myraft.py", "--hunt=1x", "--seed=1"
SITUATION = "this scenario aims at: a heartbeat arrives after a newer entry is committed"


def global_names(table):
    own = {symbol.get_name() for symbol in table.get_symbols() if symbol.is_global()}
    return own.union(*map(global_names, table.get_children()))


def cases_of(written):
    """Return the cases of a written scenario. A sweep that learns its cases has its first run, and two invented ones."""
    if not (learned := written.learned):
        return [Scenario(name=written.name, arguments=arguments) for arguments in written.cases]
    _, *parameters = inspect.signature(written.function).parameters
    return [
        Scenario(name=written.name, arguments=learned.arguments, learns=True),
        *(Scenario(name=written.name, arguments=(word,) * len(parameters)) for word in ('a "quoted" word', "another")),
    ]


@pytest.mark.parametrize("part", PLANS)
def test_printed_scenario_needs_no_name_of_its_module(part):
    plan = PLANS[part]
    target = SimpleNamespace(plan=plan, part=part, test="TestHunt", race_share=None, schedule="random")
    for case in itertools.chain.from_iterable(map(cases_of, plan.written.values())):
        names = global_names(symtable.symtable(as_test(target, Outcome(case, 1)), "test", "exec"))
        assert names - set(dir(builtins)) == {"pytest", "TestHunt"}, case


@pytest.mark.parametrize("part", PLANS)
def test_each_case_has_a_situation_of_its_own(part):
    """A check tells by the situations which cases must still run."""
    scenarios = [written for subject in PLANS[part].subjects for written in subject.scenarios]
    counts = Counter(
        written.situation_of(case) for written in scenarios for case in cases_of(written) if not case.learns
    )
    assert len(counts) >= len(scenarios) == len(PLANS[part].written) > 0
    assert [situation for situation, count in counts.items() if count > 1] == []


def test_no_name_of_a_scenario_is_a_part_of_another():
    """A printed command selects its scenario with -k, which matches any part of a name."""
    names = {name for plan in PLANS.values() for name in plan.written}
    assert [(short, long) for short, long in itertools.permutations(names, 2) if short in long] == []


@pytest.mark.parametrize("part", PLANS)
def test_whole_name_of_a_scenario_is_enough_for_option_k(part):
    configs = {name: SimpleNamespace(option=SimpleNamespace(keyword=name)) for name in PLANS[part].written}
    assert [name for name, config in configs.items() if not lab_of_named_scenario(config)] == []


@pytest.mark.parametrize(("part", "later_part"), [("3A", "4A"), ("3B", "4B")])
def test_scenarios_of_lab_3_run_in_lab_4(part, later_part):
    assert [name for name in PLANS[part].written.keys() - PLANS[later_part].written.keys() if "stall" not in name] == []


def run_with_a_service(function, folder):
    return run_function(finding.target_for("3A", lab3.CORRECT["3A"]["queues"](folder)), function)


def test_scenario_of_a_service_goes_on_after_a_wait_in_vain(tmp_path):
    def waits_once(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            scenario.wait_until("pigs fly", lambda: False, 0.1)
            cfg.fail("the last check")

    outcome = run_with_a_service(waits_once, tmp_path)
    assert (outcome.message, outcome.has_missed_a_state) == ("the last check", True)


def test_waits_in_vain_never_reach_the_time_limit(tmp_path):
    def waits_for_ever(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            while True:
                scenario.wait_until("pigs fly", lambda: False)

    outcome = run_with_a_service(waits_for_ever, tmp_path)
    assert (outcome.kind, outcome.has_missed_a_state) == (None, True)


def test_check_of_answers_waits_for_operations_that_have_just_begun(tmp_path):
    def checks_at_once(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            scenario.wait_for_leader()
            for _ in range(20):  # the scheduler decides whether the new thread runs first
                client = scenario.new_client()
                scenario.begin(client.read, "a")
                cfg.check_answers()
                assert scenario.has_returned(client)

    assert run_with_a_service(checks_at_once, tmp_path).kind is None


def run_with_a_raft(function, variations, folder):
    return run_function(finding.target_for("2B", write_raft(folder, variations)), function)


def test_waits_leave_out_a_server_that_is_down(tmp_path):
    def crashes_leader(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            leader, *followers = scenario.wait_for_leader()
            cfg.crash1(leader)
            assert not scenario.leads(leader)
            assert sorted(scenario.wait_for_leader()) == followers

    outcome = run_with_a_raft(crashes_leader, [], tmp_path)
    assert (outcome.message, outcome.has_missed_a_state) == ("", False)


TRIPS_OVER_THE_HARNESS = '''
from labrun.hunt.written import Subject
from labrun.labs.raft.hunt.parts import PLANS

SUBJECT = Subject("2B", "own")
PLANS["2B"].subjects[:] = [SUBJECT]

@SUBJECT.scenario("this test")
def asks_crashed_server(make_config):
    """A scenario has a mistake."""
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.commit(scenario.wait_for_leader(), "apple")
        cfg.crash1(1)
        scenario.term(1)
'''


def test_assertion_of_the_harness_blames_no_line_of_the_solution(lab):
    slip = Variation("slip", last={"commit_up_to": "self.commitIndex == index"})  # any diagnosis would mention it
    raft = write_raft(lab.pytester.path / "solution", [slip])  # the scenario must lie outside the solution's folder
    lab.solution(TRIPS_OVER_THE_HARNESS, "wrong_scenario.py")
    output = lab.run_as_given(*HUNT, f"--raft={raft}", "-pwrong_scenario", "-x", "--report=out").stdout.str()
    (record,) = json.loads(Path("out/results.json").read_text())["trials"]
    assert (record["cause"], record["causes"], record["facts"]) == ("harness", [], [])
    assert "internal error in the lab's scenario" in output.partition("first failure")[2]
    assert "myraft.py:" not in output


def test_assertion_of_the_solution_is_its_own_failure(tmp_path):
    def starts(make_config):
        with make_config(3) as cfg, cfg.scenario as scenario:
            scenario.commit(scenario.wait_for_leader(), "apple")

    asserts = Variation("asserts", first={"Start": "assert command == 0"})
    assert run_with_a_raft(starts, [asserts], tmp_path).kind[0] == "died"


@pytest.mark.parametrize(
    ("scenario", "edits", "words"),
    [
        (
            "counts_only_the_entries_that_it_sent",
            {"matches[len(matches) // 2]": "matches[len(self.peers) // 2]"},
            "only 2 of 4 servers",
        ),
        (
            "wins_without_a_silent_peer",
            {"count > len(self.peers) // 2": "count > (len(self.peers) - 2) * 3 // 2"},
            "got none",
        ),
    ],
)
def test_four_servers_show_a_majority_that_is_right_only_for_three(scenario, edits, words, tmp_path):
    target = finding.target_for("2B", write_raft(tmp_path, [Variation("wrong-majority", edits=edits)]))
    three, four = (execute(target, Scenario(name=scenario, arguments=(servers,)), 1) for servers in (3, 4))
    assert (three.message, three.has_missed_a_state) == ("", False)
    assert words in four.message


def test_printed_scenario_has_its_own_situation_and_number_of_servers():
    case = Scenario(name="counts_only_the_entries_that_it_sent", arguments=(4,))
    test = as_test(Target(solutions(), "2B"), Outcome(case, 1))
    assert 'no majority of 4 servers."""\n    servers = 4\n    with make_config(servers)' in test


@pytest.fixture
def truncates(lab):
    return PLANTED["always-truncates"].designs["with-heartbeats"](lab.pytester.path)


def test_failure_names_its_situation_and_prints_a_test_that_fails_alike(lab, truncates, monkeypatch):
    monkeypatch.setenv("LINES", "30")  # below a history, the code gets its room first
    result = lab.run_as_given(*HUNT, "-k", "keeps_entries_after_a_late_heartbeat", "--report=out")
    assert SITUATION in result.stdout.str().partition("first failure")[2]
    (record,) = json.loads(Path("out/results.json").read_text())["trials"]
    lab.solution(record["story"], "test_scenario.py")
    assert record["message"] in lab.run_as_given("test_scenario.py", "--raft=myraft.py").stdout.str()
    Path("myraft.py").unlink()
    lab.run_as_given("test_scenario.py").assert_outcomes(passed=1)


@pytest.mark.release
def test_check_lists_a_written_scenario_with_a_command_that_shows_it(lab):
    """With a second worker, a walk might show the mistake first."""
    PLANTED["counts-old-votes"].designs["at-once"](lab.pytester.path)
    output = lab.run_as_given("-m2A", "--raft=myraft.py", "--check", "--seed=1", "-n1").stdout.str()
    command = next(line for line in output.partition("= 1. 2A, ")[2].splitlines() if line.startswith("pytest "))
    assert "cfg.scenario as scenario" in lab.run_as_given(*shlex.split(command)[1:]).stdout.str()


IMPATIENT = Variation(
    "gives-up-on-calls",
    imports="import queue",
    methods="""
        def call(self, peer, *request):
            answer = queue.Queue()
            self.spawn(lambda: answer.put(self.peers[peer].Call(*request)))
            try:
                return answer.get(timeout=0.1)
            except queue.Empty:
                return False

        def lead(self):
            pass

        def beat(self):
            while not self.dead.wait(HEARTBEAT):
                with self.mu:
                    if self.role == LEADER:
                        self.broadcast()
    """,
    edits={
        'self.peers[peer].Call("': 'self.call(peer, "',
        "    return rf\n": "    rf.spawn(rf.beat)\n    return rf\n",
        "HEARTBEAT = 0.1": "HEARTBEAT = 0.2",
        "MIN_TIMEOUT = 0.3": "MIN_TIMEOUT = 0.6",
    },
)
BACKS_UP_BY_ONE = Variation(
    "backs-up-by-one", edits={"reply.ConflictIndex = self.commitIndex + 1": "reply.ConflictIndex = args.PrevLogIndex"}
)


def test_held_replies_do_not_keep_step_with_the_heartbeats(tmp_path: Path) -> None:
    target = finding.target_for("2C", write_raft(tmp_path, [IMPATIENT]))
    assert {finding.run(target, "backs_up_many_entries_at_once", seed) for seed in range(1, 9)} == {("", True)}


def test_impatient_leader_must_still_back_up_quickly(tmp_path: Path) -> None:
    target = finding.target_for("2C", write_raft(tmp_path, [IMPATIENT, BACKS_UP_BY_ONE]))
    assert "has not repaired a follower's log" in finding.run(target, "backs_up_many_entries_at_once", seed=1).finding
