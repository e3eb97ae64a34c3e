"""Tests of when --check prints its checklist and its mistakes. Jobs and the clock are imitated."""

import re
from dataclasses import replace

import pytest

from labrun.stored_finding import warning_of
from test_labrun.check.fake_check import PARTS, POLICY, Machine, fails, problem

ELECTION = {"all_findings": (warning_of("needless election", "an election"),)}


def time_of(machine, words):
    return next(at for at, text in machine.output if words in text)


def test_mistake_is_printed_with_its_command_long_before_the_end():
    machine = Machine(fails("", "TestY2A"))
    assert machine.text().count("failure in TestY2A") == 1
    assert time_of(machine, "pytest TestY2A 1") < 4 < machine.now / 5


def test_checklist_has_a_line_for_each_subject_when_it_ends():
    machine = Machine(fails("", "rule 2A"), parts=PARTS[:1])
    assert "  2A  votes                     1 FAILED, 1 passed" in machine.text()
    assert time_of(machine, "2A  tests") < time_of(machine, "2A  walks") < machine.now


@pytest.mark.parametrize("cores", [1, 2, 16])
def test_x_shows_only_the_simplest_of_simultaneous_mistakes(cores):
    def verdict(check, test, seed):
        return {"cause": "died", "mistake_place": f"{test}:1", "elapsed": 1.0 if test == "rule 2A" else 0.1}

    machine = Machine(verdict, cores=cores, policy=replace(POLICY, hunt_cost=0.1))
    text = machine.text(max_mistakes=1)
    assert (text.count("failure in"), "failure in a hunt" in text) == (1, True)
    assert text.endswith("Not done. This mistake costs points. Fix it, and check again.")
    assert (machine.now < 3, machine.screen.status) == (True, pytest.ExitCode.TESTS_FAILED)


def test_mistake_does_not_wait_for_a_slow_trial_before_it():
    machine = Machine(
        lambda check, test, seed: {"rule 2A": {"elapsed": 100}, "TestY2A": {"cause": "lab"}}.get(test, {})
    )
    machine.check(max_mistakes=1)
    assert machine.now < 5


def test_failure_of_another_job_does_not_cut_an_explanation_short():
    slow = {"cause": "lab", "causes": ("its cause",), "mistake_kind": "stuck", "elapsed": 1.0}
    machine = Machine(lambda check, test, seed: slow if seed == 5000 else {"cause": "lab"}, explaining=10)
    machine.store.add(problem("TestY2A", 5000, version="old"))
    assert "its cause" in machine.text(max_mistakes=1)


def test_time_limit_does_not_cut_an_explanation_short():
    machine = Machine(fails("", "TestY2A", causes=("its cause",), elapsed=15), explaining=14)
    assert "its cause" in machine.text(10)
    assert machine.now < 20


def test_x_shows_the_same_mistake_at_once_after_an_edit_that_fixes_nothing():
    machine = Machine(fails("race", "TestZ2C", cause="race"))
    machine.check(max_mistakes=1)
    assert machine.now > 10
    machine.subject = machine.subject._replace(version="next")
    assert "failure in TestZ2C with the race detector" in machine.text(max_mistakes=1)
    assert machine.now < 2


@pytest.mark.parametrize(("last", "shown"), [({"cause": "lab"}, "failure in TestZ2B"), ({}, "warning in TestX2A")])
def test_x_prefers_a_failure_of_the_opening_stages_to_an_earlier_warning(last, shown):
    machine = Machine(lambda check, test, seed: {"TestX2A": ELECTION, "TestZ2B": last}.get(test, {}))
    machine.store.add(problem("TestX2A", 5000, version="old", verdict="warning"))
    assert shown in machine.text(max_mistakes=1)
    assert len(machine.screen.listing.mistakes) == 1


def test_mistake_keeps_its_number_when_a_later_trial_explains_it_better():
    rule = {"cause": "paper", "broken_rules": ("two votes",), "mistake_kind": "two votes"}
    with_line = rule | {"mistake_place": "my.py:5", "code": "my.py:5 | vote()"}
    text = Machine(lambda check, test, seed: {"TestY2A": rule, "TestHunt2C": with_line}.get(test, {})).text()
    assert "1. 2A, failure in TestY2A" in text
    assert "1. 2C, failure in a hunt, with more evidence" in text
    assert "\n1.  2C  failure  my.py:5" in text


def test_progress_shows_the_time_that_is_left_once_walks_have_run():
    estimates = {}

    def note(machine):
        if found := re.search(r"about (\d+) s left", machine.view.progress()):
            estimates[machine.now] = int(found[1])

    machine = Machine(parts=[replace(PARTS[0], walks=200)], meanwhile=note)
    machine.check()
    assert 2 < min(estimates) < machine.now / 4
    for now, seconds in estimates.items():
        assert seconds == pytest.approx(machine.now - now, rel=0.3, abs=10)
