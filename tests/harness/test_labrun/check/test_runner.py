"""Tests of how --check spends its time, adds up results and shows them. Jobs and the clock are imitated."""

from __future__ import annotations

import itertools
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from labrun.check import results as saved_results
from labrun.check.checks import HUNT, ISOLATED, RACE, STEPS, TESTS, Part, checks_for
from labrun.check.entries import Entry
from labrun.check.estimate import estimate
from labrun.check.interruptions import Interruptions
from labrun.check.jobs import Job
from labrun.check.listing import Listing
from labrun.check.results import Results
from labrun.known_failures import KnownFailure, KnownFailures
from labrun.mistakes import failure_in
from labrun.scoring import Scoring
from labrun.trial_id import Key
from labrun.watchers.polling import Polling
from labrun.worded_finding import LEAK, Excerpt, ShownCode, Statement, WordedFinding, warning_of
from labrun.worker.exchange import Outcome
from test_labrun.check.fake_check import (
    PARTS,
    POINTS,
    POLICY,
    VIRTUAL,
    Cache,
    Machine,
    Verdict,
    record_of,
    saved_walk,
    text_of,
)


def fails(where: str, what: str, **fields: Any) -> Verdict:
    """Let the test `what` fail in the check `where`, or in all checks if that is ""."""
    return lambda check, test, seed: ({"cause": "lab"} | fields) if test == what and where in ("", check) else {}


@pytest.fixture
def store(tmp_path: Path) -> KnownFailures:
    return KnownFailures(tmp_path)


# --- time ---


def test_correct_solution_gets_every_check_in_every_part_within_the_time() -> None:
    machine = Machine()
    text = text_of(machine.check())
    assert 110 < machine.now < 125
    assert (machine.most_open, machine.open) == (2, [])
    assert text.count("nothing found") == 3
    assert text.endswith("Next, write part 2D:\npytest -m 2D --raft my.py --sim")
    assert len(set(machine.trials())) == len(machine.trials())


def test_each_check_runs_on_each_test_before_any_trial_is_repeated() -> None:
    machine = Machine()
    machine.check()
    virtual = [(check, test) for check, test, _ in machine.trials() if check != "real"]
    once = {(check.name, test) for part in PARTS for check in VIRTUAL for test in part.tests_of(check)}
    assert sorted(virtual[: len(once)]) == sorted(once)


def test_no_core_is_idle() -> None:
    busy: list[int] = []
    Machine(meanwhile=lambda machine: busy.append(sum(not each.job.is_real for each in machine.open))).check()
    assert set(busy[: 4 * 118]) == {2}


@pytest.mark.release
def test_checks_share_the_remaining_time_by_their_weights_and_tests_share_it_equally() -> None:
    machine = Machine(lambda check, test, seed: {"elapsed": 2} if "Z" in test else {})
    machine.check(1000)
    used = {check: machine.results.of_check(check).seconds for check in VIRTUAL}
    for check in VIRTUAL:
        assert used[check] / check.weight == pytest.approx(used[HUNT] / HUNT.weight, rel=0.1)
    short, long = (machine.results.trials(TESTS, test) for test in ("TestX2C", "TestZ2C"))
    assert short == pytest.approx(4 * long, rel=0.1)


def costs_of(seconds: dict[str, float]) -> Verdict:
    """Let the trials of some tests take these seconds in TESTS, and longer in the slower checks."""
    slowdowns = {check.name: check.slowdown for check in VIRTUAL}
    return lambda check, test, seed: {"elapsed": seconds[test] * slowdowns.get(check, 0)} if test in seconds else {}


def test_long_trials_begin_early_if_they_would_not_fit_as_the_last_ones() -> None:
    machine = Machine(costs_of({"TestZ2C": 75 / ISOLATED.slowdown}))
    assert "Done" in text_of(machine.check())


def test_long_trial_runs_if_shorter_ones_show_that_it_is_cheaper_than_guessed() -> None:
    def little_slower(check: str, test: str, seed: int) -> dict[str, Any]:
        plain = 25 if test == "TestZ2C" else 1
        return {} if check == "hunt" else {"elapsed": plain if check == "tests" else 1.5 * plain}

    assert 25 * ISOLATED.slowdown > 120
    assert "Done" in text_of(Machine(little_slower).check())


def test_short_trials_come_first_if_not_all_can_fit() -> None:
    machine = Machine(costs_of({f"TestZ{part.name}": 18 for part in PARTS}))
    assert "did not fit" in text_of(machine.check())
    assert all(machine.results.trials(check, test) for check in (RACE, ISOLATED) for test in POINTS if "Z" not in test)


def test_next_command_has_the_time_for_the_remaining_trials() -> None:
    first = Machine(costs_of({"TestZ2C": 100}))
    seconds = text_of(first.check()).rpartition(" ")[2]
    assert "Done" in text_of(Machine(first.verdict, first.results).check(float(seconds)))


def test_trial_that_cannot_end_in_time_is_not_started_and_is_named() -> None:
    machine = Machine(lambda check, test, seed: {"elapsed": 40} if test == "TestZ2C" else {})
    text = text_of(machine.check())
    assert ("race", "TestZ2C", 1) not in machine.trials()
    assert "did not fit into the time: 2C race (1 test), isolated (1 test)" in text
    assert text.endswith("Next, run the remaining checks:\npytest --raft my.py --check")


def test_default_check_finishes_its_first_round_and_then_ends() -> None:
    machine = Machine(costs_of({"TestZ2C": 40}))
    assert machine.check(120, 600, uses_all_time=False).is_done
    assert 40 + 200 < machine.now < 300


def test_default_check_waits_for_a_slow_trial_on_real_threads() -> None:
    machine = Machine(lambda check, test, seed: {"elapsed": 200} if check == "real" else {})
    assert machine.check(120, 600, uses_all_time=False).is_done
    assert machine.now < 250


@pytest.mark.parametrize(
    ("trouble", "end"), [({"cause": "lab"}, 120), ({"warnings": ("odd",)}, 120), ({"elapsed": 1e6}, 600)]
)
def test_default_check_lasts_longer_only_without_an_entry_and_only_up_to_its_limit(trouble, end) -> None:
    slow = costs_of({"TestZ2C": 40})
    machine = Machine(lambda *trial: trouble if trial == ("tests", "TestY2A", 1) else slow(*trial))
    assert not machine.check(120, 600, uses_all_time=False).is_done
    assert end - 60 < machine.now < end + 10


def test_default_check_does_not_wait_for_a_machine_that_stays_too_busy() -> None:
    machine = Machine(lambda check, test, seed: {"cause": "load", "elapsed": 10} if check == "real" else {})
    assert "too busy" in text_of(machine.check(120, 600, uses_all_time=False))
    assert machine.now < 130


def test_default_check_waits_for_a_busy_machine_that_gives_some_verdicts() -> None:
    causes = itertools.cycle(["load", "load", ""])
    machine = Machine(policy=replace(POLICY, mode="real"))
    machine.verdict = lambda check, test, seed: {"elapsed": 40, "cause": next(causes)} if check == "real" else {}
    assert machine.check(120, 600, uses_all_time=False).is_done


def test_trial_that_never_ends_is_stopped() -> None:
    machine = Machine(lambda check, test, seed: {"elapsed": 1e6} if test == "TestX2A" else {})
    assert "did not fit into the time: 2A tests" in text_of(machine.check(30))
    assert machine.now < 40
    assert machine.open == []


def test_skipped_test_is_tried_once_and_does_not_hold_up_the_next_part() -> None:
    machine = Machine(lambda check, test, seed: None if test == "TestZ2A" else {})
    text = text_of(machine.check())
    assert (text.count("incomplete"), text.count("nothing found"), "Done" in text) == (1, 2, False)
    assert "could not check TestZ2A: it is skipped: not today" in text
    assert [trial for trial in machine.trials() if "TestZ2A" in trial] == [("tests", "TestZ2A", 1)]


def test_ctrl_c_ends_all_jobs_and_keeps_their_results() -> None:
    machine = Machine(ctrl_c_at=10)
    assert machine.check().title.endswith("until Ctrl-C")
    assert machine.now < 11
    assert machine.open == []
    assert machine.results.trials(TESTS, "TestX2A")


def test_scenarios_count_as_they_finish_and_ctrl_c_keeps_them() -> None:
    shown = []
    first = Machine(
        parts=WITH_CHECKLIST, ctrl_c_at=6, meanwhile=lambda machine: shown.append(machine.screen.progress())
    )
    first.check()
    assert len({line.partition("hunt")[2] for line in shown}) > 3
    passed = set(first.results.tried_in(WITH_CHECKLIST[0]))
    second = Machine(parts=WITH_CHECKLIST, results=reloaded(first.results, "version"))
    assert second.check(300).is_done
    assert passed
    assert not any(passed & set(job.checklist) for job in second.jobs)


def test_stopped_hunt_does_not_replace_the_first_hunt() -> None:
    machine = Machine(parts=PARTS[:1], ctrl_c_at=3)
    screen = machine.check()
    assert machine.results.trials(HUNT, "TestHunt2A")
    assert screen.runner.planner.untried(PARTS[0], HUNT)


# --- tests that the costly checks may spare ---

SPARING = [replace(PARTS[0], spared=frozenset({"TestZ2A"}))]
LONG_TEST = costs_of({"TestZ2A": 10})


def checks_of_long_test(machine: Machine) -> set[str]:
    return {check for check, test, _ in machine.trials() if test == "TestZ2A"} - {"real"}


def test_done_needs_no_costly_trial_of_a_spared_test_and_says_so() -> None:
    machine = Machine(LONG_TEST, parts=SPARING)
    screen = machine.check(120, 600, uses_all_time=False)
    assert screen.is_done
    assert checks_of_long_test(machine) == {"tests"}
    assert "race and isolated ran only some tests" in text_of(screen)
    assert "not run with isolated servers: 1 test of 2A" in text_of(screen, is_verbose=True)


def test_race_detector_gets_a_broad_test_before_the_first_hunt() -> None:
    machine = Machine(parts=[replace(WITH_CHECKLIST[0], broad_tests=("TestY2A",))])
    machine.check(20)
    assert next(trial for trial in machine.trials() if trial[0] == "race") == ("race", "TestY2A", 1)
    assert next(job for job in machine.jobs if job.check == RACE or job.is_first_hunt).check == RACE


def test_check_with_enough_time_runs_each_test_in_each_mode() -> None:
    machine = Machine(LONG_TEST, parts=SPARING)
    assert "only some tests" not in text_of(machine.check(120))
    assert checks_of_long_test(machine) == {"tests", "race", "isolated"}


@pytest.mark.parametrize(
    ("reason", "check"), [({"may_share_state": True}, "isolated"), ({"policy": replace(POLICY, mode="race")}, "race")]
)
def test_no_test_is_spared_in_a_mode_in_which_the_grader_could_fail_it(reason: dict[str, Any], check: str) -> None:
    machine = Machine(LONG_TEST, parts=SPARING, **reason)
    assert machine.check(120, 600, uses_all_time=False).is_done
    assert checks_of_long_test(machine) == {"tests", check}


# --- real threads ---


def test_each_part_gets_real_threads_at_once_and_further_tests_one_at_a_time() -> None:
    machine = Machine(lambda check, test, seed: {"elapsed": 4} if check == "real" else {})
    assert "Done" in text_of(machine.check())
    real = [test for check, test, _ in machine.trials() if check == "real"]
    assert real[:3] == ["TestX2A", "TestX2B", "TestX2C"]
    assert sorted(real) == sorted(POINTS)


def test_failure_on_real_threads_is_a_finding_without_a_policy() -> None:
    assert "1. 2B, failure in TestX2B on real threads" in text_of(Machine(fails("real", "TestX2B")).check())


@pytest.mark.parametrize("trouble", [{"cause": "load"}, {"elapsed": 1e6}], ids=["busy", "endless"])
def test_part_without_a_verdict_on_real_threads_is_not_done(trouble: dict[str, Any]) -> None:
    screen = Machine(lambda check, test, seed: trouble if check == "real" and "2B" in test else {}).check()
    assert not screen.is_wrong
    assert "did not fit into the time: 2B real\n\nNothing failed so far" in text_of(screen)


def test_failure_on_real_threads_costs_no_points_if_the_grader_uses_virtual_time() -> None:
    assert "cost no points" in text_of(Machine(fails("real", "TestX2A"), policy=POLICY).check())


def test_lab_without_hunts_and_rules_gets_neither() -> None:
    part = Part("A", ("test_one",), has_hunt=False, has_rules=False)
    checks = checks_for([part], None, can_isolate=True)
    assert [check.name for check in checks] == ["tests", "steps", "race", "isolated", "real"]
    assert part.tests_of(STEPS) == ["test_one"]
    assert Job(part, TESTS, (Key("test_one", 7),), 1.0).options == ["--sim", "--trials=1", "--seed=7"]


# --- trouble that is not the solution's fault ---


def test_killed_job_runs_again() -> None:
    machine = Machine(meanwhile=lambda machine: machine.open[0].kill() if machine.now == 0.5 else None)
    text = text_of(machine.check())
    (retry,) = [job for job in machine.jobs if job.is_retry]
    assert retry.trials == machine.jobs[0].trials
    assert "1 job restarted" in text
    assert "Done" in text


def test_job_that_is_killed_twice_is_reported_and_leaves_no_finding() -> None:
    def kill_race_detector(machine: Machine) -> None:
        for process in machine.open:
            if process.job.check == RACE:
                process.kill()

    machine = Machine(meanwhile=kill_race_detector)
    text = text_of(machine.check())
    assert "could not run 2A, race: its process got SIGKILL" in text
    assert (machine.results.entries, "Done" in text) == ([], False)


@pytest.mark.parametrize(("times", "is_finding"), [(1, False), (2, True)])
def test_ended_server_process_is_a_finding_only_if_it_ends_again(times: int, is_finding: bool) -> None:
    endings = [{"cause": "exit"}] * times
    unlucky = ("isolated", "TestX2A", 1)
    screen = Machine(lambda *trial: endings.pop() if endings and trial == unlucky else {}).check()
    assert (endings, screen.is_wrong) == ([], is_finding)


def test_trials_that_end_after_a_file_has_changed_do_not_count(tmp_path: Path) -> None:
    file = tmp_path / "my.py"
    file.write_text("correct")
    machine = Machine(
        lambda check, test, seed: {"cause": "import"},
        interruptions=Interruptions([file]),
        meanwhile=lambda machine: file.write_text("half typed") if machine.now == 1.5 else None,
    )
    text = text_of(machine.check())
    assert (machine.now, machine.open, machine.results.entries) == (1.5, [], [])
    assert "my.py changed during the check" in text
    assert text.endswith("check them again:\npytest --raft my.py --check")


# --- findings ---


def test_part_that_is_not_written_shows_its_first_test_and_lets_the_earlier_parts_finish() -> None:
    machine = Machine(lambda check, test, seed: {} if "2A" in test else {"cause": "lab"})
    lines = machine.check().lines(80)
    assert [line.split("  ")[-1] for line in lines[1:4]] == ["nothing found", "FAILED", "not run"]
    assert [line for line in lines if line.startswith("pytest Test")] == ["pytest TestX2B 1"]
    assert machine.now < 45
    assert machine.open == []


def test_single_failure_of_the_first_test_does_not_end_the_part() -> None:
    screen = Machine(lambda *trial: {"cause": "lab"} if trial == ("tests", "TestX2A", 1) else {}).check()
    assert text_of(screen).count("nothing found") == 2


@pytest.mark.parametrize(("check", "test"), [("tests", "TestY2B"), ("race", "TestY2B"), ("hunt", "TestHunt2B")])
def test_check_goes_on_after_a_failure_but_not_for_all_of_its_time(check: str, test: str) -> None:
    machine = Machine(fails(check, test))
    lines = machine.check(3000).lines(80)
    assert [line.split("  ")[-1] for line in lines[1:4]] == ["nothing found", "FAILED", "nothing found"]
    assert lines[-3] == "Not done: 1 failure. Check again after your changes."
    assert machine.now < 300


def test_default_check_lasts_while_it_finds_new_mistakes() -> None:
    def new_each_time(job: Job) -> list[dict[str, Any]]:
        return [{"findings": (replace(VOTE, place=f"my.py:{job.first_seed}"),)}]

    correct, broken = Machine(parts=PARTS[:1]), Machine(parts=PARTS[:1], scenarios=new_each_time)
    assert "Done" in text_of(correct.check(uses_all_time=False))
    broken.check(uses_all_time=False)
    assert correct.now < 40 < 110 < broken.now


def test_some_tests_of_a_part_are_inspected_and_never_done() -> None:
    machine = Machine(parts=[replace(PARTS[1], is_whole=False)])
    assert text_of(machine.check(20)).endswith("Next, check all tests:\npytest -m 2B --raft my.py --check")
    assert ("steps", "TestX2B", 1) in machine.trials()


def test_busy_machine_is_no_finding() -> None:
    machine = Machine(fails("real", "TestX2A", cause="load"), policy=replace(POLICY, mode="real"))
    screen = machine.check()
    assert not screen.is_wrong
    assert "the machine was too busy to judge" in text_of(screen)


def test_real_threads_run_for_all_parts_from_the_beginning() -> None:
    machine = Machine(fails("real", "TestX2C"), policy=replace(POLICY, mode="real"))
    lines = machine.check().lines(80)
    assert [line.endswith("FAILED") for line in lines[1:4]] == [False, False, True]
    assert "estimate: 80 of 90 points for all graded tests" in lines
    assert machine.trials().index(("real", "TestX2C", 1)) < machine.trials().index(("tests", "TestY2B", 1))


def test_warnings_and_unchecked_rules_are_shown_once() -> None:
    found = lambda check, test, seed: {"warnings": (f"server {seed} is odd",), "unchecked": ("not checked: votes",)}  # noqa: E731
    screen = Machine(found).check(20)
    assert not screen.is_wrong
    assert (text_of(screen).count("\nserver 1 is odd"), text_of(screen).count("not checked: votes")) == (1, 1)
    assert "server 2" not in text_of(screen)


def test_hint_is_shown_once_and_does_not_prevent_done() -> None:
    screen = Machine(details=lambda job: {"hint": f"many heartbeats: with seed {job.first_seed}"}).check()
    assert screen.is_done
    assert text_of(screen).count("hint: many heartbeats") == 1


def test_machine_without_isolation_says_so() -> None:
    machine = Machine(can_isolate=False, policy=replace(POLICY, mode="real"))
    assert "could not run: isolated servers" in text_of(machine.check(20))
    assert not any("--isolate" in job.options for job in machine.jobs)


def test_long_finding_fits_on_one_screen() -> None:
    facts = tuple(f"a fact {n}" for n in range(6))
    long = {"message": "word " * 100, "facts": facts, "causes": ("cause " * 50,), "unchecked": ("u " * 99,)}
    lines = text_of(Machine(fails("", "TestX2B", **long), policy=POLICY).check()).split("\n\n")[0].splitlines()[1:]
    assert len(lines) <= 20
    assert max(map(len, lines)) <= 80
    assert "a fact 0" in lines
    assert " ".join(lines).split().count("cause") == 50


WARNINGS = (
    *(replace(warning_of(LEAK, f"a thread in {n}", "python"), lines=(f"my.py:{n}",)) for n in (1, 2, 3)),
    *(warning_of("LabgobWarning", f"field {name}", "python") for name in "ab"),
    warning_of("needless election", "an election"),
)


@pytest.mark.parametrize(
    ("failure", "verdict"), [({}, "Not done, although nothing failed:"), ({"cause": "lab"}, "Not done: 1 failure and")]
)
def test_each_warning_has_an_entry_and_all_leaks_share_one(failure: dict[str, Any], verdict: str) -> None:
    text = text_of(Machine(lambda check, *_: failure if check == "race" else {"all_findings": WARNINGS}).check(30))
    assert f"{verdict} 4 warnings." in text
    assert "also at my.py:2 and my.py:3" in text
    assert all(warning in text for warning in ("warning  my.py:1", "field a", "field b", "an election"))


def test_warnings_of_labgob_about_one_line_share_an_entry() -> None:
    warnings = [replace(warning_of("LabgobWarning", f"field {name}", "python"), lines=("my.py:7",)) for name in "ab"]
    text = text_of(Machine(lambda *trial: {"all_findings": tuple(warnings)}).check(30))
    assert "nothing failed: 1 warning." in text
    assert all(words in text for words in (", at my.py:7", "field a", "also: ", "field b"))


def test_list_calls_a_duty_a_liveness_check() -> None:
    warning = warning_of("slow duty", "server 1 starts no election")
    text = text_of(Machine(lambda *trial: {"all_findings": (warning,)}).check(30))
    assert "slow in a liveness check" in text
    assert "duty" not in text


def test_student_begins_with_a_failure_even_if_an_earlier_part_has_a_warning() -> None:
    def verdict(check: str, test: str, seed: int) -> dict[str, Any]:
        return {"cause": "lab"} if test == "TestX2B" else {"all_findings": WARNINGS[-1:]} if test == "TestX2A" else {}

    text = text_of(Machine(verdict).check(30))
    assert "1. 2A, warning" in text
    assert "Begin with mistake 2; this command shows it again:\npytest TestX2B" in text


# --- the limits of a verdict ---

UNCHECKED = ("not checked: votes, because of a name", "not checked: logs, because of a field")


RULED_OUT = [replace(PARTS[0], checklist=("usual", "ruled out")), *PARTS[1:]]


def test_unchecked_rules_and_unreached_situations_get_one_line_each() -> None:
    machine = Machine(lambda *trial: {"unchecked": UNCHECKED}, parts=RULED_OUT)
    lines = text_of(machine.check(), is_verbose=True).splitlines()
    assert lines[4:7] == [*UNCHECKED, "never reached in 1 scenario of 2A: ruled out"]


def test_limits_and_polling_are_kept_for_the_next_check() -> None:
    polls = {"TestY2A": Polling(3, "three times"), "TestX2C": Polling(2, "twice")}
    first = Machine(parts=RULED_OUT, details=lambda job: {"polling": polls.get(job.trials[0].test)})
    first.check()
    screen = Machine(parts=RULED_OUT, results=reloaded(first.results, "version")).check()
    assert "found\ninfo (more with -v): the hunts did not get to test 1 situation; slow polling\n\nDone" in text_of(
        screen
    )
    whole = text_of(screen, is_verbose=True)
    assert "of 2A: ruled out\nthree times\n\nDone" in whole


# --- written scenarios and hunts ---

WITH_CHECKLIST = [replace(PARTS[0], checklist=("ruled out", *(f"situation {n}" for n in range(199))))]


def test_done_needs_all_written_scenarios_and_the_next_check_continues() -> None:
    first = Machine(parts=WITH_CHECKLIST)
    screen = first.check(7)
    assert not screen.is_done
    assert "written scenarios (19" in " ".join(text_of(screen).split())
    assert next(job for job in first.jobs if job.check == HUNT).checklist
    second = Machine(parts=WITH_CHECKLIST, results=reloaded(first.results, "version"))
    screen = second.check()
    assert screen.is_done
    assert "never reached in 1 scenario of 2A: ruled out" in text_of(screen, is_verbose=True)
    assert not any("situation 0" in job.checklist for job in second.jobs)


def test_warning_of_a_written_scenario_is_stored_for_each_part(tmp_path: Path) -> None:
    warned = {"warnings": ("an election",), "warning_kinds": ("needless election",)}
    parts = [replace(part, checklist=("a situation",)) for part in PARTS]
    machine = Machine(
        parts=parts, scenarios=lambda job: [warned] if job.checklist else [], store=KnownFailures(tmp_path)
    )
    machine.check(60)
    assert len(machine.store.of("mine")) == len(parts)


def test_own_written_scenarios_come_before_other_tests_and_those_of_earlier_parts_last() -> None:
    situations = [f"situation {n}" for n in range(3)]
    parts = [replace(part, checklist=tuple(situations[: n + 1])) for n, part in enumerate(PARTS)]
    machine = Machine(parts=parts)
    assert machine.check().is_done
    jobs = [job for job in machine.jobs if not job.is_real]
    written = [job for job in jobs if job.checklist]
    assert [tuple(job.checklist) for job in written] == [*zip(situations), tuple(situations[:1]), tuple(situations[:2])]
    before = {test for job in jobs[: jobs.index(written[2])] for test, _ in job.trials}
    assert before <= {f"Test{name}{part.name}" for part in parts for name in ("X", "Hunt")}
    assert not any(job.check in (RACE, ISOLATED) and job.first_seed == 1 for job in jobs[jobs.index(written[3]) :])


def test_each_case_of_a_sweep_must_run_once() -> None:
    parts = [replace(PARTS[0], checklist=("late", "without a case"))]
    cases = {"late": [f"late {n}" for n in range(199)], "without a case": []}
    first = Machine(parts=parts, cases=cases)
    assert re.search(r"written scenarios \(\d+ of 199\)", " ".join(text_of(first.check(7)).split()))
    second = Machine(parts=parts, cases=cases, results=reloaded(first.results, "version"))
    assert "\nDone" in text_of(second.check(200))
    assert not any("late 0" in second.cases_of(job) for job in second.jobs)


def test_selected_tests_get_no_written_scenarios() -> None:
    machine = Machine(parts=[replace(WITH_CHECKLIST[0], is_whole=False)])
    machine.check()
    assert not any(job.checklist for job in machine.jobs)


def test_most_of_the_time_goes_to_hunts() -> None:
    machine = Machine(parts=PARTS[:1])
    machine.check()
    assert machine.results.effort(HUNT, "TestHunt2A").seconds > 120  # of two cores' 240 s


def test_failure_does_not_hide_that_a_part_has_had_no_hunt() -> None:
    machine = Machine(
        lambda check, test, seed: (
            {"cause": "lab"} if test == "TestY2A" else {"elapsed": 1 + 99 * (check == "hunt" and test != "TestHunt2A")}
        )
    )
    assert "2C" in text_of(machine.check(20)).partition("did not fit into the time")[2]


# --- the list ---

VOTE_CODE = ShownCode((Excerpt("my.py:10", (Statement(10, ("vote = 1",), 1.0),)),), loose_facts=("a fact",))
VOTE = WordedFinding(
    "vote changed", "proved", "my.py:10", "it voted twice", ("a fact",), "my.py:10 | vote = 1", shown_code=VOTE_CODE
)
OTHER_VOTE = replace(VOTE, place="my.py:20")
WAIT = WordedFinding("long wait", "warning", "my.py:30", "it waits", code="my.py:30 | wait()")
TWO_VOTES = {"cause": "paper", "broken_rules": ("two votes",), "mistake_kind": "two votes", "mistake_place": "my.py:5"}


def listed(scenarios: dict[str, list[dict[str, Any]]]) -> list[tuple[str, str, str]]:
    screen = Machine(scenarios=lambda job: scenarios.get(job.part.name, [])).check(40)
    return [(entry.part, entry.level, entry.finding.place) for entry in screen.mistakes]


def test_each_line_is_listed_once_in_its_earliest_part() -> None:
    found = {"2A": (WAIT,), "2B": (VOTE, WAIT), "2C": (OTHER_VOTE, VOTE)}
    assert listed({part: [{"findings": findings}] for part, findings in found.items()}) == [
        ("2A", "warning", "my.py:30"),
        ("2B", "wrong step", "my.py:10"),
        ("2C", "wrong step", "my.py:20"),
    ]


def test_failure_is_left_out_if_another_trial_shows_its_wrong_step() -> None:
    explained = TWO_VOTES | {
        "mistake_kind": "vote changed",
        "mistake_place": "my.py:10",
        "code": VOTE.code,
        "all_findings": (VOTE, replace(VOTE, found_by="diagnosis")),
    }
    assert listed({"2A": [TWO_VOTES, explained]}) == [("2A", "failure", "my.py:10")]


@pytest.mark.parametrize(("has_effect", "entries"), [(True, 1), (False, 2)])
def test_warning_is_an_effect_only_after_a_harmful_step(has_effect: bool, entries: int) -> None:
    warned = {"warnings": ("an election",), "warning_kinds": ("needless election",)}
    assert len(listed({"2A": [warned | {"findings": (replace(VOTE, has_effect=has_effect),)}]})) == entries
    assert len(listed({"2A": [warned | {"findings": (replace(VOTE, has_effect=has_effect),)}, warned]})) == 2


def test_failure_with_facts_stands_for_one_that_only_refers_to_it() -> None:
    facts = {"TestY2A": {"facts": ("this looks like TestZ2A",)}, "TestZ2A": {"facts": ("a fact",), "fact_ranks": (0,)}}
    screen = Machine(lambda check, test, seed: TWO_VOTES | facts[test] if test in facts else {}).check(30)
    assert [finding.record.test for finding in screen.mistakes] == ["TestZ2A"]


def test_failed_hunt_is_listed_even_if_it_has_reported_no_scenario() -> None:
    results = Results("version", 1)
    results.add_entries(PARTS[0], HUNT, Outcome(record_of("TestHunt2A", cause="lab", story="..."), scenarios=50))
    assert "Not done: 1 failure" in text_of(Machine(results=results).check(30))


def test_listed_rule_hides_no_other_mistake_and_still_costs_points() -> None:
    class BreaksRule(Machine):
        def fields_of(self, job: Job, key: Key) -> dict[str, Any]:
            if "two votes" not in job.reported_rules:
                return TWO_VOTES
            return {"cause": "lab", "message": "a rare one"} if key == ("TestY2A", 3) else {}

    machine = BreaksRule(parts=PARTS[:1], policy=replace(POLICY, paper="fail", scoring=Scoring(20, rule="share")))
    machine.details = lambda job: {"reported_rules": tuple(job.reported_rules)}
    text = text_of(machine.check())
    assert "also seen: a rare one" in text
    assert "estimate: 0 of 30 points for part 2A" in text


def test_rule_that_is_always_broken_after_a_listed_one_has_an_entry() -> None:
    results = Results("version", 1)
    both = record_of("TestY2A", **TWO_VOTES | {"broken_rules": ("two votes", "older term")})
    second = record_of(
        "TestY2A", cause="paper", broken_rules=("older term",), mistake_kind="older term", mistake_place="my.py:9"
    )
    for outcome in (Outcome(both), Outcome(second, reported_rules=("two votes",))):
        results.add_entries(PARTS[0], TESTS, outcome)
    assert [entry.finding.kind for entry in results.mistakes(PARTS)] == ["two votes", "older term"]


@pytest.mark.parametrize(("rule", "entries"), [("vote for an older log", 2), ("two leaders", 1)])
def test_own_decision_keeps_its_entry_beside_a_wrong_step_of_the_same_trial(rule, entries) -> None:
    part, results = replace(PARTS[0], joint_rules=frozenset({"two leaders"})), Results("version", 1)
    broken = {"cause": "paper", "broken_rules": (rule,)}
    at_own_line = {"mistake_kind": rule, "mistake_place": "my.py:9", "code": "my.py:9 | grant()"}
    after_step = {"mistake_kind": VOTE.kind, "mistake_place": VOTE.place, "code": VOTE.code}
    after_step["all_findings"] = (replace(VOTE, found_by="diagnosis"),)
    for fields in (after_step, at_own_line):
        results.add_entries(part, TESTS, Outcome(record_of("TestY2A", **broken, **fields)))
    assert len(results.mistakes([part])) == entries


def test_other_commands_make_no_different_failure() -> None:
    assert len(listed({"2A": [{"cause": "lab", "message": f"one({command}) failed"} for command in (1, "apple")]})) == 1


def test_different_failure_is_no_effect() -> None:
    stuck = {"cause": "lab", "message": "no agreement", "mistake_kind": "follower stays behind"}
    with_warning = TWO_VOTES | {"warnings": ("it lags",), "warning_kinds": ("follower stays behind",)}
    assert len(listed({"2A": [with_warning, stuck, stuck | {"message": "apply error"}]})) == 3


def test_rule_about_several_servers_shares_the_entry_that_has_its_diagnosis() -> None:
    part = replace(PARTS[0], joint_rules=frozenset({"two leaders"}))
    at_one_line = TWO_VOTES | {"code": VOTE.code}
    other_rule = at_one_line | {"broken_rules": ("two leaders",), "message": "both lead"}
    screen = Machine(scenarios=lambda job: [at_one_line, other_rule], parts=[part]).check(30)
    assert len(screen.mistakes) == 1
    assert "also seen at my.py:5: both lead" in text_of(screen)


@pytest.mark.parametrize(
    ("effect", "is_own_entry"),
    [
        ({"cause": "paper", "broken_rules": ("two leaders",)}, False),
        ({"cause": "paper", "broken_rules": ("older term",)}, True),
        ({"cause": "lab", "mistake_kind": "two commands", "mistake_place": "my.py:9", "code": VOTE.code}, False),
        ({"cause": "race"}, True),
        ({"cause": "died", "mistake_kind": "exception", "mistake_place": "my.py:9"}, True),
    ],
)
@pytest.mark.parametrize("also_alone", [False, True])
def test_effect_of_a_listed_rule_joins_its_entry(effect, is_own_entry, also_alone) -> None:
    part, results = replace(PARTS[0], joint_rules=frozenset({"two leaders"})), Results("version", 1)
    record = record_of("TestY2A", message="an effect", **effect)
    outcomes = [Outcome(record_of("TestY2A", **TWO_VOTES)), Outcome(record, reported_rules=("two votes",))]
    for outcome in outcomes + [Outcome(record)] * also_alone:
        results.add_entries(part, TESTS, outcome)
    screen = Machine(results=results, parts=[part]).check(10)
    assert len(screen.mistakes) == 1 + (is_own_entry or also_alone)
    assert ("also seen" in text_of(screen)) == (len(screen.mistakes) == 1)


def test_report_names_each_line_of_its_effects() -> None:
    results = Results("version", 1)
    results.add_entries(PARTS[0], TESTS, Outcome(record_of("TestY2A", **TWO_VOTES)))
    for place in ("my.py:100", "my.py:200"):
        record = record_of("TestZ2A", cause="lab", mistake_kind="stuck", mistake_place=place, code=f"{place} | wait()")
        results.add_entries(PARTS[0], TESTS, Outcome(record, reported_rules=("two votes",)))
    text = text_of(Machine(results=results, parts=PARTS[:1]).check(10))
    assert {"also seen at my.py:100: it broke", "also seen at my.py:200: it broke"} <= set(text.splitlines())


def test_one_wrong_diagnosis_does_not_join_two_mistakes() -> None:
    two_votes = TWO_VOTES | {"code": VOTE.code}
    misread = two_votes | {"broken_rules": ("older term",)}
    older_term = misread | {"code": "", "mistake_kind": "older term", "mistake_place": "my.py:9"}
    assert len(listed({"2A": [two_votes, misread, older_term]})) == 2


def after(finding: WordedFinding, **fields: Any) -> dict[str, Any]:
    """The fields of a failure whose likely causes begin with a guess, and go on with `finding`."""
    guess = WordedFinding("stuck", "suspected", "", "it is stuck", found_by="diagnosis")
    findings = guess, replace(finding, found_by="diagnosis")
    return {"cause": "lab", "mistake_kind": "stuck", "mistake_place": "my.py:1", "all_findings": findings} | fields


CYCLE = WordedFinding("lock cycle", "suspected", "my.py:3", "they wait", lines=("my.py:3", "my.py:7"))


@pytest.mark.parametrize(
    ("first", "second", "entries"),
    [
        (after(VOTE), after(VOTE, mistake_kind="slow", message="too slow"), 1),
        (after(VOTE), after(OTHER_VOTE, message="too slow"), 2),
        (after(CYCLE), after(replace(CYCLE, place="my.py:7", lines=CYCLE.lines[::-1]), mistake_kind="slow"), 1),
        (after(CYCLE), after(replace(CYCLE, lines=("my.py:3", "my.py:8")), message="too slow"), 2),
        (after(VOTE), after(VOTE, cause="died", mistake_kind="exception", mistake_place="my.py:2"), 2),
        (TWO_VOTES, TWO_VOTES | {"mistake_kind": "slow", "mistake_place": "my.py:6"}, 1),
        (after(VOTE), {"cause": "lab", "message": "a wrong result without a diagnosis"}, 1),
    ],
)
def test_facts_decide_the_entries_whatever_the_diagnoses_say(first, second, entries) -> None:
    assert len(listed({"2A": [first, second]})) == entries


def test_several_unchecked_rules_take_one_line() -> None:
    reasons = ("not checked: votes, because of X", "not checked: votes, because of Y")
    lines = text_of(Machine(lambda *trial: {"unchecked": reasons}).check(30)).splitlines()
    assert [line for line in lines if "not checked" in line] == [f"{reasons[0]} (1 more such line with -v)"]


def test_wrong_step_without_a_line_joins_a_failure_of_its_part() -> None:
    wrong_result = {"findings": (WordedFinding("wrong history", "proved", "", "a wrong result"),)}
    assert listed({"2A": [wrong_result, TWO_VOTES]}) == [("2A", "failure", "my.py:5")]
    assert len(listed({"2A": [wrong_result], "2B": [TWO_VOTES]})) == 2


def test_last_screen_has_an_index_of_nine_entries_and_the_command_for_the_first() -> None:
    steps = [replace(VOTE, place=f"my.py:{n}", text=f"step {n} " * 30) for n in range(1, 10)]
    screen = Machine(scenarios=lambda job: [{"findings": tuple(steps)}], policy=POLICY).check(40)
    lines = screen.lines(80)
    assert len(lines) + len([screen.title, "the prompt"]) <= 24
    assert max(map(len, lines)) <= 80
    index = [line.split()[:5] for line in lines if "my.py:" in line]
    assert index == [[f"{n}.", "2A", "wrong", "step", f"my.py:{n}"] for n in range(1, 10)]
    assert "(for 2B and 2C, see mistake 1)" in lines
    assert lines[-1] == screen.mistakes[0].record.repeat


def test_warning_never_hides_a_failure() -> None:
    scenarios = [{"findings": (replace(WAIT, kind="two votes"),)}, TWO_VOTES]
    assert ("2A", "failure", "my.py:5") in listed({"2A": scenarios})


def test_wrong_step_prevents_done_and_costs_no_points() -> None:
    text = text_of(Machine(scenarios=lambda job: [{"findings": (VOTE,)}], policy=POLICY).check())
    assert "FAILED" not in text
    for said in (
        "estimate: 90 of 90",
        "\nit voted twice",
        "   10 | vote = 1",
        "a fact",
        "1.  2A  wrong step  my.py:10  vote changed",
        "Not done: 1 wrong",
    ):
        assert text.count(said) == 1, said


def test_short_check_begins_with_the_tests() -> None:
    machine = Machine()
    machine.check(10)
    assert machine.jobs[0].check == TESTS


# --- the next check ---


def reloaded(results: Results, version: str, **fields: Any) -> Results:
    cache: Any = Cache()
    saved_results.save(cache, "key", results)
    return saved_results.load(cache, "key", Results(version, first_seed=500, **fields))


def test_unchanged_solution_continues_with_new_seeds_and_adds_up() -> None:
    first = Machine()
    first.check(30)
    second = Machine(results=reloaded(first.results, "version"))
    second.check(120)
    assert set(first.trials()).isdisjoint(second.trials())
    assert second.results.trials(TESTS, "TestX2A") > first.results.trials(TESTS, "TestX2A")


@pytest.mark.parametrize(("changed", "continues"), [("debug.txt", True), ("timeouts.json", False)])
def test_file_that_changes_during_a_check_is_no_part_of_the_solution(changed: str, continues: bool) -> None:
    results = Results("version", 1, runs=1, data={"timeouts.json": "a"})
    at_the_end = {"timeouts.json": "a", "debug.txt": "a"}
    results.note_outputs(at_the_end)
    assert reloaded(results, "version", data=at_the_end | {changed: "b"}).runs == continues


def test_check_in_which_nothing_has_run_is_not_done() -> None:
    first = Machine()
    assert first.check().is_done
    screen = Machine(results=reloaded(first.results, "version")).check(0.1)
    assert (screen.status, screen.colour, "Done" in text_of(screen)) == (3, "yellow", False)


@pytest.mark.parametrize("version", ["version", "another"])
@pytest.mark.parametrize("is_repaired", [False, True])
def test_check_first_repeats_what_failed(store: KnownFailures, version: str, is_repaired: bool) -> None:
    first = Machine(fails("race", "TestY2B"), store=store)
    first.check()
    second = Machine(results=reloaded(first.results, version), store=store)
    if not is_repaired:
        second.verdict = first.verdict
    text = text_of(second.check())
    assert second.trials()[0] == ("race", "TestY2B", 1)
    assert ("Done" in text, "1 earlier failure gone" in text) == (is_repaired, is_repaired)
    assert ("FAILED" in text, bool(store.of("mine"))) == (not is_repaired, not is_repaired)


def test_newest_quick_failure_from_before_an_edit_runs_first(store: KnownFailures) -> None:
    for test, way, seed in [("TestX2A", ("--sim",), 7000), ("TestZ2C", ("--race",), 8000), ("TestY2A", (), 9000)]:
        store.add(KnownFailure("mine", test, way), seed, version="before")
    machine = Machine(store=store)
    machine.check()
    assert (machine.trials()[0], machine.jobs[1].repeats) == (("race", "TestZ2C", 8000), None)


def test_failure_that_a_seed_keeps_from_running_prevents_done_after_an_edit(store: KnownFailures) -> None:
    store.add(KnownFailure("mine", "TestX2A", ("--sim",)), 7000, version="before")
    text = text_of(Machine(store=store).check(starts_afresh=True))
    assert "failed earlier, and is not repeated with --seed: TestX2A" in text
    assert "Done" not in text


def test_failure_that_does_not_fit_into_the_time_stays_stored(store: KnownFailures) -> None:
    store.add(KnownFailure("mine", "TestZ2C", ()), 7000)
    screen = Machine(lambda check, test, seed: {"elapsed": 1e6} if seed == 7000 else {}, store=store).check()
    assert "failed earlier, and needs more trials: TestZ2C on real threads" in text_of(screen)
    assert (screen.status, screen.is_done, len(store.of("mine"))) == (3, False, 1)
    assert screen.runner.seconds_until_done() > 2 * 120


@pytest.mark.parametrize(("without_option", "advice"), [(None, "Done"), ({"cause": "died"}, "--cache-clear")])
def test_options_of_an_earlier_run_do_not_trap_the_student(store, without_option, advice) -> None:
    store.add(KnownFailure("mine", "TestY2A", ("--sim",)), 7000)
    machine = Machine(store=store)
    machine.fields_of = lambda job, key: {} if job.settings else without_option
    assert advice in text_of(machine.check(settings=("--runslow",)))


@pytest.mark.parametrize("is_written", [True, False])
def test_only_new_seeds_show_that_a_part_is_not_written(store: KnownFailures, is_written: bool) -> None:
    for seed in (7000, 9000):
        store.add(KnownFailure("mine", "TestX2A", ("--sim",)), seed)
    machine = Machine(lambda check, test, seed: {} if is_written and seed < 7000 else {"cause": "lab"}, store=store)
    assert ("not run" in text_of(machine.check())) != is_written


def test_scenario_is_repeated_after_a_change_and_replaces_no_hunt(store: KnownFailures) -> None:
    first = Machine(scenarios=lambda job: [{"findings": (VOTE,)}] * (job.first_seed == 2), parts=PARTS[:1], store=store)
    assert first.check(40).is_wrong
    assert replace(first, results=reloaded(first.results, "another")).check(40).is_wrong
    repaired = Machine(results=reloaded(first.results, "another"), parts=PARTS[:1], store=store)
    assert "Done" in text_of(repaired.check(40))
    assert repaired.jobs[0].scenarios[0] == saved_walk(2)
    assert any(job.is_first_hunt for job in repaired.jobs)
    assert store.of("mine") == []


def test_results_are_not_kept_for_another_test_of_the_same_name() -> None:
    cache: Any = Cache()
    saved_results.save(cache, "key", Results("version", 1, addresses={"test_x": "test_a.py::test_x"}))
    fresh = Results("version", 1, addresses={"test_x": "test_b.py::test_x"})
    assert saved_results.load(cache, "key", fresh) is fresh


def test_damaged_cache_is_ignored() -> None:
    fresh, cache = Results("version", 1), Cache(key={"version": "version", "first_seed": "x"})
    assert saved_results.load(cache, "key", fresh) is fresh  # type: ignore[arg-type]


# --- points ---


def test_failing_part_gets_a_trial_of_each_test_for_the_estimate() -> None:
    text = text_of(Machine(fails("", "TestX2B"), policy=POLICY).check())
    assert "estimate: 50 of 60 points for the tests that have run" in text
    assert re.search(r"\n2C +\? of 30 ", text)
    assert "not run yet, and worth 30 more points: 2C" in text
    assert "cost no points" not in text


@pytest.mark.parametrize(
    ("parts", "line"),
    [
        (PARTS[:1], "30 of 30 points for part 2A"),
        (PARTS[1:], "60 of 60 points for parts 2B and 2C"),
        ([replace(PARTS[0], tests=("TestX2A",), is_whole=False)], "10 of 10 points for the selected tests"),
    ],
)
def test_estimate_covers_only_the_selection(parts: list[Part], line: str) -> None:
    machine = Machine(policy=POLICY)
    machine.check()  # its results for the other tests stay
    text = text_of(Machine(results=machine.results, parts=parts, policy=POLICY).check())
    assert f"estimate: {line}\n" in text
    assert "not run yet" not in text


def test_check_without_a_trial_gives_no_estimate() -> None:
    text = text_of(Machine(parts=PARTS[:1], policy=POLICY, ctrl_c_at=0).check())
    assert "estimate" not in text
    assert "not run yet, and worth 30 points: 2A" in text


def test_harmless_finding_does_not_hide_a_failure_with_isolated_servers() -> None:
    verdicts = {"tests": {"cause": "paper"}, "isolated": {"cause": "lab"}}
    assert "estimate: 0 of 90" in text_of(Machine(lambda check, *_: verdicts.get(check, {}), policy=POLICY).check())


@pytest.mark.parametrize(("cost", "points"), [(0, 90), (0.2, 72)])
def test_harmless_finding_does_not_hide_a_hunt_that_costs_points(cost: float, points: int) -> None:
    machine = Machine(lambda *_: {"cause": "paper"}, policy=replace(POLICY, hunt_cost=cost))
    assert f"estimate: {points} of 90" in text_of(machine.check())


def test_saved_scenario_that_fails_again_is_not_called_forgiven(store: KnownFailures) -> None:
    first = Machine(fails("hunt", "TestHunt2A"), store=store)
    first.check(30)
    second = Machine(results=reloaded(first.results, "another"), policy=replace(POLICY, hunt_cost=0.2), store=store)
    second.scenarios = lambda job: [{"cause": "lab"}] * bool(job.repeats)
    text = text_of(second.check())
    assert ("leaves out a failing scenario" in text, "forgives" in text) == (True, False)


@pytest.mark.parametrize("parts", [PARTS, PARTS[1:]], ids=["selected", "not selected"])
def test_next_check_keeps_the_points_of_a_rare_failure(store: KnownFailures, parts: list[Part]) -> None:
    policy = replace(POLICY, scoring=Scoring(20, rule="share"))
    first = Machine(lambda *trial: {"cause": "lab"} if trial == ("tests", "TestY2A", 4) else {}, store=store)
    first.check(300)
    second = Machine(first.verdict, reloaded(first.results, "version"), parts=parts, store=store)
    second.check(10)
    before, after = (estimate(policy, machine.results, "2A", ["TestY2A"]).points for machine in (first, second))
    assert 7 < before == after < 10


def test_finding_that_costs_no_points_says_so() -> None:
    assert "cost no points" in text_of(Machine(fails("hunt", "TestHunt2A", cause="paper"), policy=POLICY).check())


@pytest.mark.parametrize(
    ("check", "cause", "changes", "points"),
    [
        (TESTS, "lab", {}, 0),
        (TESTS, "lab", {"scoring": Scoring(20, rule="share")}, 7.5),
        (ISOLATED, "lab", {"scoring": Scoring(20, rule="share")}, 0),
        (TESTS, "paper", {}, 10),
        (TESTS, "paper", {"paper": "fail"}, 0),
        (TESTS, "paper", {"scoring": Scoring(20, warning_cost=0.1)}, 9),
        (TESTS, "paper", {"scoring": Scoring(20, warning_cost=0.1), "paper": "off"}, 10),
        (RACE, "race", {}, 10),
        (RACE, "race", {"mode": "race"}, 0),
        (HUNT, "paper", {}, 10),
        (HUNT, "paper", {"hunt_cost": 0.2}, 8),
        (HUNT, "duty", {"hunt_cost": 0.2}, 8),
    ],
)
def test_finding_costs_what_the_policy_says(check: Any, cause: str, changes: dict[str, Any], points: float) -> None:
    results = Results("version", 1)
    for seed in range(2, 5):
        results.count(PARTS[0], TESTS, Outcome(record_of("TestX2A", seed)))
    results.count(PARTS[0], check, Outcome(record_of("TestHunt2A" if check == HUNT else "TestX2A", cause=cause)))
    assert estimate(replace(POLICY, **changes), results, "2A", ["TestX2A"]).points == points


def race_on(field: str, place: str) -> dict[str, Any]:
    message = f"data race on Raft.{field}: read in ticker, line 5 / write at {place}"
    return {"cause": "race", "message": message, "mistake_kind": f"data race on Raft.{field}", "mistake_place": place}


def test_races_on_one_field_are_one_entry_whatever_their_lines() -> None:
    races = {
        "TestX2A": race_on("deadline", "my.py:5"),
        "TestY2A": race_on("deadline", "my.py:9"),
        "TestZ2A": race_on("votes", "my.py:5"),
    }
    machine = Machine(lambda check, test, seed: races[test] if check == "race" else {}, parts=PARTS[:1])
    kinds = [entry.finding.kind for entry in machine.check(30).mistakes]
    assert kinds == ["data race on Raft.deadline", "data race on Raft.votes"]


def test_index_has_the_first_excerpt_and_the_kind_without_a_cut() -> None:
    def entry(function: str, kind: str) -> list[Entry]:
        code = ShownCode((Excerpt("a title", (), "my.py:7", function),))
        record = record_of("TestX2A", cause="lab", mistake_kind=kind, mistake_place="my.py:99", shown_code=code)
        failure = failure_in(record)
        return [Entry(failure.finding, record, failure.symptom, part="2A", check="tests")]

    long_name = "handle_the_reply_to_append_entries"
    listing = Listing([entry("vote", "two votes"), entry(long_name, "leader lacks a committed entry")])
    assert listing.index(80) == [
        f"1.  2A  failure  my.py:7  {'vote':{len(long_name)}}  two votes",
        f"2.  2A  failure  my.py:7  {long_name}",
        "    leader lacks a committed entry",
    ]


@pytest.mark.parametrize(
    ("cause", "message", "text"),
    [
        ("lab", "expected one leader, got none: connected servers said ...", "expected one leader, got none"),
        ("died", "thread 'Thread-8 (ask)' died: KeyError: 'vote'", "KeyError: 'vote'"),
        ("import", "cannot load my.py: invalid syntax", "cannot load my.py: invalid syntax"),
    ],
)
def test_index_has_the_point_of_a_message_without_a_diagnosis(cause: str, message: str, text: str) -> None:
    failure = failure_in(record_of("TestX2A", cause=cause, message=message))
    entry = Entry(failure.finding, failure.record, failure.symptom, part="2A", check="tests")
    assert Listing([[entry]]).index(80)[0].endswith(f"  {text}")
