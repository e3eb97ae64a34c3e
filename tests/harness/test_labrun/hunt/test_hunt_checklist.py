"""Tests of the checklist, and of the written scenarios as items of pytest."""

import json
import math
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labgrade.handout.contents import Handout
from labrun.labs.raft.hunt.parts import PLANS
from labrun.session.hunts import budget
from support.changes import INHERITED, PLAIN, changed
from support.paths import BROKEN, SOLUTIONS

HUNT = "-m2A", "--hunt=2x", "--seed=1"
VOTES_TWICE = f"--raft={BROKEN / 'forgets_vote.py'}"
FAILING = "votes_once_in_a_term"
VOTES = FAILING, "refuses_a_candidate_of_an_older_term", "ignores_votes_of_an_earlier_term"
TERMS = "steps_down_for_a_newer_leader", "adopts_a_newer_term_from_a_reply"
SHORT_PLAN = """
from labrun.labs.raft.hunt.parts import PLANS

for subject in PLANS["{part}"].subjects:
    subject.scenarios[:] = [written for written in subject.scenarios if written.name in {names}]
"""


def only(lab: Lab, part: str, *names: str) -> str:
    """Return an option that leaves a part only some scenarios. With -k, the hunt would run each of them in any case."""
    lab.solution(SHORT_PLAN.format(part=part, names=names), "short_plan.py")
    return "-pshort_plan"


def rows(result: pytest.RunResult) -> dict[str, str]:
    """Return the last result that the output has for each subject."""
    return dict(re.findall(r"^  \d[A-D]  (.+?)  +(.+)$", result.stdout.str(), re.MULTILINE))


def collected(result: pytest.RunResult) -> list[str]:
    return [line.partition("::")[2] for line in result.outlines if "::" in line]


# --- the list ---


def test_each_subject_has_one_line(lab: Lab) -> None:
    result = lab.run_as_given(*HUNT)
    subjects = {subject.name: f"{len(subject.scenarios)} passed" for subject in PLANS["2A"].subjects}
    assert list(rows(result).items()) == [*subjects.items(), ("walks", "2 passed")]
    assert result.stdout.str().count("  2A  ") == len(subjects) + 1
    result.assert_outcomes(passed=len(PLANS["2A"].written) + 1)


def test_verbose_list_has_each_scenario_with_its_source(lab: Lab) -> None:
    result = lab.run_as_given(
        "-m2A", "--hunt", "-k", f"wins_without_a_silent_peer or {FAILING}", "--seed=1", "-v", VOTES_TWICE
    )
    result.stdout.re_match_lines(
        [
            r"  2A  elections +1 passed",
            r"      passed: wins_without_a_silent_peer",
            r"          assignment 2A, Waiting for one peer; 2 of 2 cases",
            r"  2A  votes +1 FAILED",
            rf"      FAILED: {FAILING}",
            r"          Figure 2, RequestVote",
        ],
        consecutive=True,
    )


def test_failure_is_the_next_thing_to_fix_and_ends_the_hunt_before_its_walks(lab: Lab) -> None:
    result = lab.run_as_given(*HUNT, VOTES_TWICE, only(lab, "2A", *TERMS, *VOTES[:2]))
    assert rows(result) == {"terms": "2 passed", "votes": "1 FAILED, 1 passed", "walks": "not run"}
    assert 'lab: 3 of 4 scenarios pass. Next: fix the mistake "vote changes"' in result.outlines[-3:]


def test_solution_that_cannot_be_loaded_fails_once_and_gets_no_list(lab: Lab) -> None:
    result = lab.run_as_given(*HUNT, f"--raft={lab.solution('def Make(:')}")
    assert (result.parseoutcomes()["failed"], rows(result)) == (1, {})
    result.stdout.no_fnmatch_line("*Next:*")


@pytest.mark.release
def test_missing_election_restriction_is_not_blamed_on_the_repairs(lab: Lab) -> None:
    raft = lab.solution(changed(PLAIN, {" and self.isUpToDate(args)": ""}))
    for seed in range(1, 6):
        result = lab.run_as_given("-m2B", "--hunt", "-k", "repairing or up-to-date", f"--raft={raft}", f"--seed={seed}")
        assert rows(result)["repairing logs"] == "3 passed"
        result.stdout.fnmatch_lines(['*Next: fix the mistake "vote for an older log"'])


@pytest.mark.slow
@pytest.mark.parametrize("part", ["-m2A", "-k2A"])
def test_list_goes_on_only_for_a_while_after_a_failure(lab: Lab, part: str) -> None:
    lab.solution("from labrun.session.hunts import budget\nbudget.WORK_AFTER_FAILURE = 0\n", "hasty.py")
    plan = only(lab, "2A", *VOTES, "times_out_after_stepping_down")
    result = lab.run_as_given(part, "--hunt=2x", "--seed=1", VOTES_TWICE, plan, "-phasty")
    assert rows(result) == {"votes": "1 FAILED, 2 not run", "election timer": "not run", "walks": "not run"}


def test_scenario_that_the_design_rules_out_is_no_mistake(lab: Lab) -> None:
    raft = f"--raft={SOLUTIONS}/right/prevote_by_method.py"
    result = lab.run_as_given(*HUNT, raft, only(lab, "2A", *VOTES), "-v")
    assert result.ret == pytest.ExitCode.OK
    result.stdout.fnmatch_lines(
        [
            "      not reached: ignores_votes_of_an_earlier_term",
            "          not reached: a vote arrives when its candidate *; it waited in vain until *",
            "lab: * not reached: no mistake *",
        ]
    )


@pytest.mark.release
def test_warning_of_the_last_hunt_is_not_called_a_failure(lab: Lab) -> None:
    stale = "if args.Term < self.currentTerm:\n                return"
    raft = lab.solution(changed(PLAIN, {stale: f"self.resetElectionTimer()\n            {stale}"}))
    for _ in range(2):
        result = lab.run_as_given("-k", "times_out_despite_an_old_leader", f"--raft={raft}")
        assert rows(result) == {"election timer": "1 with a warning"}
    result.stdout.no_fnmatch_line("*earlier failure*")


def test_sweep_without_cases_does_not_stop_the_hunt(lab: Lab) -> None:
    raft = lab.solution(changed(INHERITED, methods="    def Snapshot(self, index, snapshot):\n        pass\n"))
    sweep = only(lab, "2D", "installs_a_snapshot_in_any_state")
    result = lab.run_as_given("-m2D", "--hunt=1x", "--seed=1", f"--raft={raft}", sweep, "-v")
    assert rows(result) == {"arrivals of a snapshot": "1 not reached", "walks": "1 passed"}
    assert "your leader sent no snapshot" in " ".join(result.stdout.str().split())


def test_sweeps_share_a_part_of_the_time_and_leave_some_to_the_walks() -> None:
    shares = budget.Budget()
    shares.count("2D", 10, work=0, has_failed=False)
    assert shares.for_sweep("2D", 60, sweeps_left=2) == (budget.WRITTEN_SHARE * 60 - 10) / 2
    assert shares.for_sweep("2D", None, sweeps_left=2) == math.inf
    assert [shares.for_walks(*each) for each in [("2D", 60), ("2C", 60), ("2D", 6)]] == [
        50,
        60,
        budget.MIN_WALKS_SHARE * 6,
    ]


# --- pytest's options ---


def test_part_without_a_hunt_has_only_the_labs_tests(lab: Lab) -> None:
    names = collected(lab.run_as_given("-m2A", "--collect-only", "-q"))
    assert names == ["TestInitialElection2A", "TestReElection2A", "TestManyElections2A"]


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--hunt",), ("-m2C",)], ids=str)
def test_name_selects_one_scenario(lab: Lab, options: tuple[str, ...]) -> None:
    result = lab.run_as_given("-k", FAILING, "--seed=1", VOTES_TWICE, *options)
    result.assert_outcomes(failed=1)
    assert rows(result) == {"votes": "1 FAILED"}


def test_name_selects_a_students_own_test_before_a_scenario(tmp_path: Path) -> None:
    handout = tmp_path / "lab"
    Handout("2A").make(handout)
    (handout / "tests/test_mine.py").write_text("def test_elects_one_leader(make_config):\n    make_config(1).end()\n")
    command = [sys.executable, "-mpytest", "-k", "elects_one_leader", "--collect-only", "-q"]
    output = subprocess.run(command, cwd=handout, capture_output=True, text=True).stdout
    assert [line for line in output.splitlines() if "::" in line] == ["tests/test_mine.py::test_elects_one_leader"]


def test_option_x_stops_at_the_failure(lab: Lab) -> None:
    result = lab.run_as_given(*HUNT, VOTES_TWICE, only(lab, "2A", *TERMS, *VOTES), "-x")
    result.assert_outcomes(passed=2, failed=1)
    assert rows(result) == {"terms": "2 passed", "votes": "1 FAILED, 2 not run", "walks": "not run"}


@pytest.mark.slow
@pytest.mark.parametrize("options", [HUNT, ("-m2A",), ()], ids=str)
def test_option_lf_repeats_only_the_failed_scenario(lab: Lab, options: tuple[str, ...]) -> None:
    lab.run_as_given(*HUNT, VOTES_TWICE, only(lab, "2A", *VOTES), "-x")
    lab.run_as_given("-m2A", "--seed=failed").stderr.fnmatch_lines(["*For a scenario, use --lf*"])
    again = lab.run_as_given(*options, VOTES_TWICE, "--lf")
    again.assert_outcomes(failed=1)
    assert rows(again) == {"votes": "1 FAILED"}


def test_workers_of_xdist_share_the_scenarios_and_each_has_walks(lab: Lab) -> None:
    result = lab.run_as_given(*HUNT, "-k", " or ".join([*TERMS, *VOTES, "TestHunt"]), "-n2")
    result.assert_outcomes(passed=5 + 2)
    assert list(rows(result).items()) == [("terms", "2 passed"), ("votes", "3 passed"), ("walks", "4 passed")]


def test_editor_lists_the_scenarios_and_runs_one(tmp_path: Path) -> None:
    handout = tmp_path / "lab"
    Handout("2A").make(handout)
    (tmp_path / "vscode_pytest.py").touch()  # the editor's plugin only listens
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(handout), str(tmp_path)])}
    options = json.loads((handout / ".vscode/settings.json").read_text())["python.testing.pytestArgs"]

    def click(*arguments: object) -> pytest.RunResult:
        command = [sys.executable, "-mpytest", "-pvscode_pytest", *options, f"--rootdir={handout}", *arguments]
        done = subprocess.run(command, cwd=handout, env=environment, capture_output=True, text=True)
        return pytest.RunResult(done.returncode, done.stdout.splitlines(), done.stderr.splitlines(), 0)

    listed = click("--collect-only", "-q")
    assert len(collected(listed)) == 3 + len(PLANS["2A"].written)
    (node,) = (line for line in listed.outlines if line.endswith("::elects_one_leader[2A]"))
    assert rows(click(handout / node)) == {"elections": "1 FAILED"}  # the skeleton
    shutil.copy(REPOSITORY / "raft/raft.py", handout / "raft/raft.py")
    click(handout / node).assert_outcomes(passed=1)
