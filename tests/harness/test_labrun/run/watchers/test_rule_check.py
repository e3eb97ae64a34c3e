"""Tests of which broken rules of the paper fail a trial, even if the lab's own checks pass."""

import json
import re
import shutil
from fnmatch import fnmatch
from typing import Any

import pytest

from conftest import Lab
from labrun.run.trial_run import run_trial
from support.changes import PASSES_ON_A_HEARTBEAT, PLAIN, TWO_LEADERS, changed
from support.paths import BROKEN
from support.seeds import first_run
from support.virtual_trials import trial_of

# The election ends well before checkOneLeader first asks, at 0.45 s. Otherwise that check could find both leaders.
TIMEOUT = "random.uniform(0.4, 0.8)"
EARLY_TWO_LEADERS = changed(TWO_LEADERS, {TIMEOUT: f"(0.2 if self.me == 0 and self.currentTerm == 0 else {TIMEOUT})"})


def seed_with(error: str, raft: str, test: str) -> int:
    """Return a seed with which a Raft of the gallery fails with these words under --paper."""
    return first_run(
        lambda seed: run_trial(trial_of(BROKEN / raft, test, seed, paper="fail")),
        lambda result: error in str(result.error),
    ).settings.seed


def two_votes(lab: Lab, seed: int, *options: str) -> tuple[pytest.RunResult, dict[str, Any]]:
    """Run a trial that may break a rule, and that the lab's test does not fail. Return the run and its first record."""
    shutil.rmtree(lab.pytester.path / "out", ignore_errors=True)
    trial = "-m", "2A", "-k", "Many", "--raft", BROKEN / "forgets_vote.py", "--sim", "--seed", seed
    result = lab.run(*trial, *options, "--report", "out")
    return result, json.loads((lab.pytester.path / "out/results.json").read_text())["trials"][0]


@pytest.mark.quick
@pytest.mark.slow
@pytest.mark.parametrize("how", ["--paper", "--paper-rules=fail -n1"])
def test_paper_option_fails_on_two_votes_in_one_term(lab: Lab, how: str) -> None:
    def has_harm_after_second_vote(run: tuple[pytest.RunResult, dict[str, Any]]) -> bool:
        """In some other runs, the first wrong step is a candidate's vote for its rival."""
        return "both said" in run[1]["message"] and "was a candidate and voted" not in run[0].stdout.str()

    result, trial = first_run(lambda seed: two_votes(lab, seed, *how.split()), has_harm_after_second_vote)
    result.assert_outcomes(failed=1)
    assert (trial["cause"], "two votes" in trial["broken_rules"]) == ("paper", True)
    assert not any("the paper forbids this" in warning for warning in trial["warnings"])
    assert "both said that they lead term" in trial["message"]  # the harm comes first
    assert "voted for" in trial["broken"][0]
    result.stdout.fnmatch_lines(
        [
            "the rule that prevents this: a server votes once*",
            "*likely causes*",
            "server *",
            "*forgets_vote.py:* in RequestVote*",
            f"pytest -m 2A *--paper --seed {trial['seed']}",
        ]
    )
    result.stdout.no_fnmatch_line("the paper forbids this: *")  # the broken rule is an effect of that step

    broken = [line for line in result.outlines if line.startswith("broken: ")]
    assert broken
    for line in broken:  # gives each time once
        times = re.findall(r"[0-9.]+ s\b", line)
        assert len(times) == len(set(times)) > 0


def test_section_on_the_rules_does_not_repeat_the_cause(lab: Lab) -> None:
    raft = BROKEN / "never_resets_its_vote_count.py"

    def causes_in(result: pytest.RunResult) -> set[str]:
        return {line for line in result.outlines if line.startswith("the paper forbids this: ") and "?" in line}

    options = "-m", "2A", "-k", "ReElection", "--raft", raft, "--sim", "--paper"
    result = first_run(lambda seed: lab.run(*options, "--seed", seed), causes_in)
    (cause,) = causes_in(result)
    assert not [line for line in result.outlines if line.startswith("broken: ") and line[8:60] in cause]


@pytest.mark.quick
@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "", "--paper", "--isolate", "--race", "--sim --isolate", "--sim -n1"])
def test_two_leaders_fail_a_trial_in_every_mode(lab: Lab, how: str) -> None:
    lab.solution(EARLY_TWO_LEADERS)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", *how.split())
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*own checks have passed*", "*both said that they lead term*"])


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "", "--isolate", "--sim --isolate"])
def test_messages_of_two_leaders_are_only_a_warning_if_get_state_denies_them(lab: Lab, how: str) -> None:
    lab.solution(PASSES_ON_A_HEARTBEAT)
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", *how.split())
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["  warning: the paper forbids this: servers * both acted as leader*"])


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", ""])
def test_internal_error_while_asking_is_reported_and_not_blamed_on_the_solution(lab: Lab, how: str) -> None:
    lab.allows_internal_errors = True
    lab.solution(PASSES_ON_A_HEARTBEAT)
    lab.pytester.makepyfile(
        defect="from labrun.labs.raft.rules.rival_leaders import RivalLeaders\ndel RivalLeaders._see_leader"
    )
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "-p", "defect", *how.split())
    result.assert_outcomes(passed=1)
    assert "internal error; please report it: AttributeError" in " ".join(result.stdout.str().split())


def test_only_safety_changes_gos_verdict_and_asking_for_two_leaders_leaves_the_run_as_it_is(lab: Lab) -> None:
    lab.solution(EARLY_TWO_LEADERS)
    figures = set()
    for rules, outcome in (("off", "passed"), ("warn", "passed"), ("safety", "failed")):
        result = lab.run("-m2A", "-kInitial", "--raft=raft.py", "--sim", "--seed=1", "--paper-rules", rules)
        result.assert_outcomes(**{outcome: 1})
        figures.add(next(line for line in result.outlines if "... Passed" in line))
    assert len(figures) == 1


def test_failure_of_gos_check_keeps_its_message(lab: Lab) -> None:
    def run(seed: int) -> dict[str, Any]:
        raft, out = BROKEN / "half_the_votes_are_enough.py", lab.pytester.path / f"out{seed}"
        lab.run("-m2A", "-kReElection", "--raft", raft, "--sim", f"--seed={seed}", f"--report={out}")
        (trial,) = json.loads((out / "results.json").read_text())["trials"]
        return trial

    trial = first_run(run, lambda t: t["cause"] == "lab" and t["broken_rules"][:1] == ["leader without a majority"])
    assert trial["message"].startswith("expected no leader")


@pytest.mark.slow
@pytest.mark.parametrize("how", [(), ("--isolate",)], ids=["real", "isolated"])
def test_correct_raft_passes_with_paper_option(lab: Lab, how: tuple[str, ...]) -> None:
    result = lab.run("-m", "2A", "-k", "ReElection", "--paper", *how)
    result.assert_outcomes(passed=1)


def with_unknown_commit_field() -> str:
    """A correct Raft that sends, in place of LeaderCommit, the first index that is not committed."""
    edits = {"entries, self.commitIndex": "entries, self.commitIndex + 1", "args.LeaderCommit": "args.Open - 1"}
    return changed(PLAIN, edits, {"LeaderCommit": "Open"})


def applying_twice() -> str:
    return changed(PLAIN, {"in messages:": "in messages * 2:"})


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim --trials 2", "--hunt 2x", "--sim --paper", "--race", "--isolate"])
def test_unknown_field_is_reported_once_in_every_kind_of_run(lab: Lab, how: str) -> None:
    lab.solution(with_unknown_commit_field())
    result = lab.run(
        "-m",
        "2B",
        "-k",
        "BasicAgree or RPCBytes or applies_a_command or applies_commands",
        *how.split(),
        "--seed",
        "1",
        "--raft",
        "raft.py",
    )
    assert result.ret == pytest.ExitCode.OK
    assert [line for line in result.outlines if "not checked" in line] == [
        "paper: not checked: commitment and saved entries, because no field of AppendEntriesArgs is recognised as LeaderCommit; use this name"
    ]


def test_paper_rules_off_says_nothing_about_unknown_fields(lab: Lab) -> None:
    lab.solution(with_unknown_commit_field())
    result = lab.run("-m", "2B", "-k", "BasicAgree", "--sim", "--paper-rules", "off", "--raft", "raft.py")
    result.assert_outcomes(passed=1)
    result.stdout.no_fnmatch_line("*paper:*")


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--race", "--sim --isolate"])
def test_trials_warn_of_broken_rules_with_their_seeds(lab: Lab, how: str) -> None:
    lab.solution(applying_twice())
    result = lab.run("-m", "2B", "-k", "BasicAgree", "--raft", "raft.py", *how.split(), "--seed", "1", "--trials", "2")
    result.stdout.fnmatch_lines(
        [
            "warning: the paper forbids this: * again at *: 2 of 2 trials of TestBasicAgree2B, seeds 1, 2",
            "*2 passed, *2 broke a rule of the paper in *",
        ]
    )


def test_last_line_counts_trials_with_warnings(lab: Lab) -> None:
    def last_line(seed: int, *options: str) -> str:
        raft = BROKEN / "draws_its_timeout_once.py"
        return lab.run("-m", "2A", "-k", "Many", "--raft", raft, "--sim", "--seed", seed, *options).outlines[-1]

    seed = first_run(lambda seed: seed, lambda seed: fnmatch(last_line(seed), "*1 passed, *1 with a lab warning in *"))
    assert fnmatch(last_line(seed, "--paper-rules=off"), "*1 passed, * deselected in *")


@pytest.mark.slow
@pytest.mark.parametrize(("rules", "warns"), [("off", False), ("warn", True)])
def test_paper_rules_can_be_forgiven(lab: Lab, rules: str, warns: bool) -> None:
    seed = seed_with("both said that they lead term", "forgets_vote.py", "TestManyElections2A")
    _, trial = two_votes(lab, seed, "--paper-rules", rules)
    assert trial["outcome"] == "passed"
    assert any("the paper forbids this" in warning for warning in trial["warnings"]) == warns
    assert ("two votes" in trial["broken_rules"]) == warns
    assert "--paper" not in trial["repeat"].split()


def test_other_broken_rule_is_only_a_warning_by_default(lab: Lab) -> None:
    lab.solution(applying_twice())
    result = lab.run("-m2B", "-kBasicAgree", "--raft=raft.py", "--sim", "--seed=1")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*the paper forbids this*"])


@pytest.mark.parametrize("other", ["--paper", "--hunt=1x"])
def test_paper_rules_must_not_contradict_another_option(lab: Lab, other: str) -> None:
    assert lab.run("-m", "2A", "--paper-rules", "warn", other).ret == pytest.ExitCode.USAGE_ERROR


def test_run_that_passes_with_warnings_ends_with_the_first_one(lab: Lab) -> None:
    source = """
def TestWarns2A(make_config):
    with make_config(1) as cfg:
        cfg.print("warning: the first one")
        cfg.print("warning: the second one")
"""
    *_, title, warning, command, last_line = lab.run_quick("--sim", source=source).outlines
    assert "lab: first warning, TestWarns2A" in title
    assert (warning, command.split()[:3]) == ("the first one", ["repeat", "with:", "pytest"])
    assert "1 passed" in last_line
