"""Tests of how --check runs its queue, and what the next check takes over. Jobs and the clock are imitated."""

import itertools
import math
from dataclasses import dataclass, replace

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test

from labrun.check.results import CodeUnderTest
from labrun.report.scoring import Scoring
from labrun.run.watchers.polling import Polling
from labrun.session.result_store import ResultStore
from test_labrun.check.fake_check import CASES, PARTS, POLICY, Machine, fails, problem, saved_walk

# --- the store ---


def test_second_check_of_the_same_code_runs_nothing_and_says_the_same(tmp_path):
    def check():
        store = ResultStore(tmp_path / "results")
        machine = Machine(lambda *trial: {"unchecked": ("not checked: votes",)} if "X" in trial[1] else {}, store=store)
        return sorted(machine.text().splitlines()), machine.jobs

    (first, _), (second, jobs) = check(), check()
    assert (second, jobs) == (first, [])
    assert "not checked: votes" in second


@pytest.mark.parametrize("change", [{"version": "next"}, {"context": "other"}, {"solution": "other"}])
def test_passes_count_only_for_the_same_code(change):
    machine = Machine()
    machine.check()
    before = len(machine.trials())
    machine.subject = machine.subject._replace(**change)
    machine.check()
    assert len(machine.trials()) == before


@pytest.mark.parametrize("seconds", [2, 5, 9])
def test_interrupted_checks_add_up_to_a_whole_one(seconds):
    policy = replace(POLICY, scoring=Scoring(20))
    whole = Machine(policy=policy)
    whole.check()
    machine = Machine(policy=policy)
    assert "The time is over, and nothing has failed so far" in machine.text(seconds)
    assert "Done" not in machine.last_text
    for _ in range(60):
        if machine.check(seconds).is_done:
            break
    assert "estimate: 90 of 90 points for all graded tests\nDone" in machine.last_text
    assert len(list(machine.store)) >= len(list(whole.store))


def test_ctrl_c_keeps_the_cases_of_a_sweep():
    def interrupt(machine):
        if any(result.situation for result in machine.store):
            machine.interruptions.signal_name = "Ctrl-C"

    machine = Machine(parts=PARTS[:1], meanwhile=interrupt)
    assert machine.check().status == pytest.ExitCode.INTERRUPTED
    machine.meanwhile = lambda machine: None
    assert machine.check().is_done
    assert [job.written for job in machine.jobs if job.written] == [{"sweep 2A": [CASES[0]]}]


def test_trials_that_end_after_a_file_has_changed_do_not_count(tmp_path):
    file = tmp_path / "my.py"
    machine = Machine(fails("", "TestX2A"), meanwhile=lambda machine: machine.now == 1 and file.write_text("new"))
    assert "my.py changed during the check" in machine.text(files=[file])
    assert (machine.screen.status, list(machine.store)) == (pytest.ExitCode.INTERRUPTED, [])


# --- after a failure ---


def test_check_goes_on_after_a_failure_but_leaves_its_test_alone():
    machine = Machine(fails("", "TestY2B"))
    assert machine.check().status == pytest.ExitCode.TESTS_FAILED
    assert [check for check, test, _ in machine.trials() if test == "TestY2B"] == ["tests"]
    assert ("race", "TestZ2C", 1) in machine.trials()


def test_unwritten_part_ends_the_check_with_one_mistake():
    machine = Machine(lambda check, test, seed: {} if "2A" in test else {"cause": "lab", "message": test[:6]}, cores=1)
    text = machine.text()
    assert "the check ends with part 2B" in text
    assert (len(machine.screen.listing.mistakes), text.count("failure in")) == (1, 1)
    assert [test for _, test, _ in machine.trials() if "2A" not in test] == ["rule 2B", "TestX2B"]
    assert ("isolated", "TestZ2A", 1) in machine.trials()


def test_unwritten_part_gets_a_trial_of_each_graded_test_for_the_estimate():
    text = Machine(fails("", "TestX2A"), parts=PARTS[:1], policy=POLICY).text()
    assert "estimate: 20 of 30 points for part 2A" in text


def test_rare_failure_of_the_first_test_does_not_end_its_part():
    machine = Machine(lambda check, test, seed: {"cause": "lab"} if seed == 5000 else {})
    machine.store.add(problem("TestX2A", 5000))
    assert "the check ends" not in machine.text()
    assert ("race", "TestZ2C", 1) in machine.trials()


@pytest.mark.parametrize(("verdict", "end"), [({}, 600), ({"cause": "race"}, 120)])
def test_check_without_a_given_time_has_a_limit(verdict, end):
    machine = Machine(lambda check, test, seed: {"TestY2A": verdict, "TestHunt2C": {"elapsed": 1e6}}.get(test, {}))
    assert not machine.check().is_done
    assert end < machine.now < end + 1


@pytest.mark.parametrize(("unstarted", "is_done"), [("2C", False), ("3A", True)])
def test_unstarted_part_prevents_done_only_if_it_is_graded(unstarted, is_done):
    screen = replace(Machine(parts=PARTS[:1], policy=POLICY).check(), unstarted_parts=[unstarted])
    assert (screen.is_done, screen.status) == (is_done, pytest.ExitCode.OK)


# --- trouble ---


def test_skipped_test_is_tried_once_and_prevents_done():
    machine = Machine(lambda check, test, seed: None if test == "TestY2A" else {})
    assert "could not check TestY2A: it is skipped: not today" in machine.text()
    assert [check for check, test, _ in machine.trials() if test == "TestY2A"] == ["tests"]
    assert (machine.screen.is_done, machine.screen.status) == (False, pytest.ExitCode.INTERNAL_ERROR)


@pytest.mark.parametrize("times", [1, 2])
def test_killed_job_runs_again_once(times):
    def kill(machine):
        for process in machine.open:
            if process.job.items[0].written == "rule 2A" and (times == 2 or not process.job.is_retry):
                process.kill()

    machine = Machine(meanwhile=kill)
    assert ("could not run 2A, hunt: its process got SIGKILL" in machine.text()) == (times == 2)
    assert (machine.screen.is_done, machine.screen.is_wrong) == (times == 1, False)


@pytest.mark.parametrize(("check", "cause", "is_wrong"), [("isolated", "exit", True), ("real", "load", False)])
@pytest.mark.parametrize("times", [1, 2])
def test_trial_for_which_the_machine_may_be_to_blame_runs_again(check, cause, is_wrong, times):
    left = [{"cause": cause}] * times
    machine = Machine(lambda name, test, seed: left.pop() if (name, test) == (check, "TestX2A") and left else {})
    screen = machine.check()
    assert (screen.is_done, screen.is_wrong) == (times == 1, is_wrong and times == 2)
    assert ("too busy to judge 1 trial" in machine.last_text) == (times == 2 and not is_wrong)


def test_failure_on_real_threads_is_a_mistake_without_a_policy():
    assert "failure in TestX2B on real threads" in Machine(fails("real", "TestX2B")).text()


def test_machine_without_isolation_says_so():
    machine = Machine(can_isolate=False, policy=replace(POLICY, mode="real"))
    assert "could not run: isolated servers" in machine.text()
    assert not any("--isolate" in job.options for job in machine.jobs)


@pytest.mark.parametrize(("seconds", "is_shown"), [(3, True), (None, False)])
def test_slow_polling_is_named_only_if_the_time_is_too_short(seconds, is_shown):
    text = Machine(details=lambda job: {"polling": Polling(3, "it polls")}).text(seconds)
    assert ("it polls" in text) == is_shown


def test_options_of_an_earlier_run_do_not_trap_the_student():
    class Strict(Machine):
        def fields_of(self, job, item):
            return {"cause": "lab"} if job.settings else {}

    machine = Strict()
    machine.store.add(problem("TestY2A", 5000, settings=("-W", "error")))
    assert "add --cache-clear once" in " ".join(machine.text().split())


# --- a generated student ---

WAYS = "", "--sim", "--race", "--sim --isolate", "--sim --schedule=pct"
PLACES = [*itertools.product(("TestX2A", "TestY2A", "TestX2B"), WAYS), ("TestHunt2A", ""), ("TestHunt2B", "--race")]


@dataclass
class Mistake:
    """It shows only in one test, in one way, and with a seed that a check never chooses by itself."""

    test: str
    way: str
    seed: int

    @property
    def message(self):
        """Messages that differ only in numbers would count as one failure."""
        return f"mistake {self.seed}".translate(str.maketrans("0123456789", "abcdefghij"))


class StudentsMachine(Machine):
    mistakes = ()

    def fields_of(self, job, item):
        for mistake in self.mistakes:
            if (item.test, " ".join(job.way), item.seed) == (mistake.test, mistake.way, mistake.seed):
                return {"cause": "lab", "message": mistake.message, "elapsed": 5.0}
        return {}


class Student(RuleBasedStateMachine):
    """Sees and fixes mistakes, edits, checks, and interrupts. Only the store can lead a check to her mistakes."""

    def __init__(self):
        super().__init__()
        self.machine = StudentsMachine()
        self.machine.mistakes = self.mistakes = []
        self.numbers = itertools.count(10**7, 1000)
        self.check_to_the_end()  # from now on, only the store can keep a short check from saying "Done"

    def teardown(self):
        self.check_to_the_end()
        self.mistakes.clear()
        self.edit()
        self.check_to_the_end()
        assert self.machine.store.problems_of("mine") == []

    @rule(place=st.sampled_from(PLACES), is_edit=st.booleans())
    def see_a_mistake(self, place, is_edit):
        """On real threads, a seed repeats nothing. So a test has only one mistake there."""
        if place[1] == "" and any((each.test, each.way) == place for each in self.mistakes):
            return
        if is_edit:
            self.edit()
        self.mistakes.append(new := Mistake(*place, next(self.numbers)))
        scenario = saved_walk(new.seed) if "Hunt" in new.test else None
        stored = problem(new.test, new.seed, new.way, self.machine.subject.version, kind=new.message, scenario=scenario)
        self.machine.store.add(stored)

    @precondition(lambda self: self.mistakes)
    @rule(which=st.integers(0, 2), is_edit=st.booleans())
    def fix(self, which, is_edit):
        """Without an edit, the cause lies outside the solution's files."""
        if is_edit:
            self.edit()
        del self.mistakes[which % len(self.mistakes)]

    @rule()
    def edit(self):
        self.machine.subject = CodeUnderTest("mine", str(next(self.numbers)), "context")

    @rule(
        parts=st.sampled_from([PARTS[:1], PARTS[1:2], PARTS[:2]]),
        seconds=st.sampled_from([2, 20, None]),
        ctrl_c_at=st.sampled_from([math.inf, 1, 4]),
        max_mistakes=st.sampled_from([0, 1]),
    )
    def check(self, parts, seconds, ctrl_c_at, max_mistakes):
        self.machine.parts, self.machine.ctrl_c_at = parts, ctrl_c_at
        screen = self.machine.check(seconds, max_mistakes=max_mistakes)
        selected = {each.message for each in self.mistakes if each.test[-2:] in [part.name for part in parts]}
        assert {mistake.best.record.message for mistake in screen.listing.mistakes} <= selected
        assert screen.is_done == ("Done" in self.machine.last_text)
        assert not (screen.is_done and (selected or screen.status))

    @rule()
    def check_to_the_end(self):
        self.check(PARTS[:2], None, math.inf, 0)
        assert (self.machine.screen.status, self.machine.screen.is_done) == (bool(self.mistakes), not self.mistakes)


def test_done_appears_only_after_the_last_fix():
    options = settings(
        max_examples=40,
        stateful_step_count=12,
        derandomize=True,
        database=None,
        deadline=None,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(Student, settings=options)
