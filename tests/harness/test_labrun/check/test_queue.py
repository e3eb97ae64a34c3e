"""Tests of which trials --check runs, and in which order. Jobs and the clock are imitated."""

from collections import Counter
from dataclasses import replace

import pytest

from labrun.report.scoring import Scoring
from test_labrun.check.fake_check import PARTS, POLICY, Machine, problem, saved_walk

pytestmark = pytest.mark.quick

WITH_BROAD_TEST = replace(PARTS[0], broad_tests=("TestZ2A",), narrow_tests=frozenset({"TestX2A", "TestY2A"}))


def counts(machine):
    return Counter((check, test) for check, test, _ in machine.trials())


def test_correct_solution_gets_each_kind_of_run_and_no_trial_twice():
    machine = Machine(parts=PARTS[:1])
    assert machine.check().is_done
    of_tests = {
        (check, test): 3 if check == "tests" else 1
        for check in ("tests", "race", "isolated")
        for test in PARTS[0].tests
    }
    of_hunt = {("hunt", "rule 2A"): 1, ("hunt", "sweep 2A"): 1, ("hunt", "TestHunt2A"): 8}
    assert counts(machine) == of_tests | of_hunt | {("real", "TestX2A"): 1}
    assert len(set(machine.trials())) == len(machine.trials())


def test_scenarios_and_tests_of_all_parts_come_before_races_and_walks():
    machine = Machine(cores=1)
    machine.check()
    order = list(dict.fromkeys((check, test) for check, test, _ in machine.trials() if check != "real"))
    opening = [pair for part in PARTS for pair in (("hunt", f"rule {part.name}"), *(("tests", t) for t in part.tests))]
    assert order[: len(opening) + 3] == [*opening, *(("race", part.tests[0]) for part in PARTS)]
    assert order.index(("hunt", "sweep 2C")) < order.index(("hunt", "TestHunt2A")) < order.index(("race", "TestY2A"))


def test_costly_modes_need_only_the_broad_tests_and_say_so():
    machine = Machine(parts=[WITH_BROAD_TEST])
    assert "data races                1 passed (1 of the 3 tests)" in machine.text()
    assert {test for check, test in counts(machine) if check in ("race", "isolated", "real")} == {"TestZ2A"}


@pytest.mark.parametrize(
    ("reason", "check"), [({"policy": replace(POLICY, mode="race")}, "race"), ({"may_share_state": True}, "isolated")]
)
def test_no_test_is_spared_in_a_mode_in_which_the_grader_could_fail_it(reason, check):
    machine = Machine(parts=[WITH_BROAD_TEST], **reason)
    machine.check()
    assert {test for name, test in counts(machine) if name == check} == set(PARTS[0].tests)


@pytest.mark.parametrize(("mode", "check"), [("sim", "tests"), ("race", "race"), ("real", "real")])
def test_done_has_each_graded_test_as_often_as_the_grader(mode, check):
    policy = replace(POLICY, mode=mode, scoring=Scoring(12), points={"TestY2A": 10}, hunt_cost=0.5, walks=20)
    machine = Machine(parts=PARTS[:1], policy=policy)
    assert machine.check().is_done
    assert (counts(machine)[check, "TestY2A"], counts(machine)["hunt", "TestHunt2A"]) == (12, 20)
    assert counts(machine)[check, "TestZ2A"] <= 3


def test_selected_tests_are_inspected_in_place_of_a_hunt_and_never_done():
    machine = Machine(parts=[replace(PARTS[0], is_whole=False, written=(), walks=0)])
    assert machine.text().endswith("check all tests:\npytest -m 2A --raft my.py --check -x")
    assert {check for check, _ in counts(machine)} == {"tests", "steps", "race", "isolated", "real"}


def test_given_time_goes_to_further_trials_of_each_test_in_each_mode():
    machine = Machine(parts=[WITH_BROAD_TEST])
    assert machine.check(60).is_done
    assert machine.now > 60
    assert min(counts(machine)[check, test] for check in ("race", "isolated", "real") for test in PARTS[0].tests) > 1
    assert len(set(machine.trials())) == len(machine.trials())


def repeated(*problems):
    machine = Machine(parts=PARTS[:1])
    for each in problems:
        machine.store.add(each)
    assert machine.check().is_done
    assert not machine.store.problems_of("mine")
    return [(job.way, item.seed) for job in machine.jobs for item in job.items if item.repeats]


def test_failure_of_this_code_needs_all_its_seeds_and_several_passes():
    assert len(repeated(*(problem("TestY2A", seed) for seed in range(5000, 5010)))) == 10
    assert repeated(problem("TestY2A", 5000, "")) == [((), 5000), ((), 5001), ((), 5002)]


def test_failures_of_older_code_need_the_newest_seed_of_each_message():
    problems = [
        problem("TestY2A", seed, version="old", kind="rare" if seed == 5003 else "") for seed in range(5000, 5010)
    ]
    assert repeated(*problems) == [(("--sim",), 5009), (("--sim",), 5003)]


def test_failure_runs_again_in_its_own_way_before_all_other_trials():
    machine = Machine(cores=1)
    machine.store.add(problem("TestZ2C", 5000, "--race --schedule=pct", "old", settings=("-W", "error")))
    machine.store.add(problem("TestHunt2B", 5001, "", "old", scenario=saved_walk(5001)))
    machine.check()
    first, second, *_ = (job for job in machine.jobs if not job.check.is_real)
    assert first.items[0].stored_scenario == saved_walk(5001)
    assert " ".join(second.options) == "--race --schedule=pct --trials=1 --paper -W error --seed=5000"


def test_passed_repetition_counts_as_a_trial_of_its_test():
    machine = Machine(parts=PARTS[:1], cores=1)
    machine.store.add(problem("TestY2A", 5000, version="old"))
    machine.check()
    assert counts(machine)["tests", "TestY2A"] == PARTS[0].trials
