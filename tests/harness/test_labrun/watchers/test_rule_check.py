"""Tests of --paper: a trial that breaks a rule of the paper fails, even if the lab's own checks pass."""

from __future__ import annotations

import json
from typing import Any

import pytest

from conftest import REPOSITORY, Lab

BROKEN = REPOSITORY / "tests/harness/staff/solutions/broken"


@pytest.mark.parametrize("how", [("--sim",), ("--sim", "-n", "1"), ("--race",)], ids=" ".join)
def test_paper_option_fails_on_two_votes_in_one_term(lab: Lab, how: tuple[str, ...]) -> None:
    common = ("-m", "2A", "-k", "Many", "--raft", BROKEN / "forgets_vote.py", "--seed", "2")
    lab.run(*common, "--sim").assert_outcomes(passed=1)
    result = lab.run(*common, *how, "--paper", "--report", "out")
    result.assert_outcomes(failed=1)
    (trial,) = json.loads((lab.pytester.path / "out/results.json").read_text())["trials"]
    if how == ("--race",):  # --race gives another schedule, and so other votes
        assert trial["cause"] in ("paper", "race")
        return
    assert trial["cause"] == "paper"
    assert "voted for" in trial["message"]
    assert trial["message"].endswith("RequestVote, rule 2)")
    result.stdout.fnmatch_lines(
        ["*likely causes*", "server * See RequestVote (forgets_vote.py:*", "pytest -m 2A *--paper --seed 2"]
    )
    result.stdout.no_fnmatch_line("the paper forbids this: *")  # the broken rule is an effect of that step


def test_section_on_the_rules_does_not_repeat_the_cause(lab: Lab) -> None:
    raft = BROKEN / "never_resets_its_vote_count.py"
    result = lab.run("-m", "2A", "-k", "ReElection", "--raft", raft, "--seed", "1", "--sim", "--paper")
    (cause,) = {
        line for line in result.outlines if line.startswith("the paper forbids this: ") and "see " in line.lower()
    }
    assert not [line for line in result.outlines if line.startswith("broken: ") and line[8:60] in cause]


@pytest.mark.parametrize("how", [["--trials", "2", "-n", "2"], ["--isolate"]], ids=["threads", "isolated"])
def test_paper_option_works_in_real_time(lab: Lab, how: list[str]) -> None:
    lab.variant(
        "    passedOn = False\n"
        "    def AppendEntries(self, args, reply):\n"
        "        super().AppendEntries(args, reply)\n"
        "        if not self.passedOn:  # so two servers send in one term, whatever the threads do\n"
        "            self.passedOn = True\n"
        "            self.peers[(self.me + 1) % len(self.peers)].Call('Raft.AppendEntries', args, type(reply)())\n"
    )
    result = lab.run("-m", "2A", "-k", "Initial", "--raft", "raft.py", "--paper", *how)
    result.assert_outcomes(failed=1 if how == ["--isolate"] else 2)
    assert "(section 5.2, Figure 3, Election Safety)" in result.stdout.str()


@pytest.mark.parametrize("how", [("--sim", "--trials", "10"), (), ("--isolate",)], ids=["virtual", "real", "isolated"])
def test_correct_raft_passes_with_paper_option(lab: Lab, how: tuple[str, ...]) -> None:
    result = lab.run("-m", "2A", "-k", "ReElection", "--paper", *how)
    result.assert_outcomes(passed=10 if "--sim" in how else 1)


def with_unknown_commit_field() -> str:
    """A correct Raft that sends, in place of LeaderCommit, the first index that is not committed."""
    source = (BROKEN / "_plain.py").read_text().replace("entries, self.commitIndex", "entries, self.commitIndex + 1")
    source = source.replace("args.LeaderCommit", "args.Open - 1").replace("LeaderCommit", "Open")
    return f"{source}\n\ndef Make(*args):\n    return make(Raft, *args)\n"


def applying_twice() -> str:
    source = (BROKEN / "_plain.py").read_text().replace("in messages:", "in messages * 2:")
    return f"{source}\n\ndef Make(*args):\n    return make(Raft, *args)\n"


def slow(*options: str) -> list[Any]:
    return [pytest.param(how, marks=pytest.mark.slow) for how in options]


@pytest.mark.parametrize("how", ["--sim --trials 2", "--hunt 2x", *slow("--sim --paper", "--race", "--isolate")])
def test_unknown_field_is_reported_once_in_every_kind_of_run(lab: Lab, how: str) -> None:
    lab.solution(with_unknown_commit_field())
    result = lab.run(
        "-m", "2B", "-k", "BasicAgree or RPCBytes or Hunt", *how.split(), "--seed", "1", "--raft", "raft.py"
    )
    assert result.ret == pytest.ExitCode.OK
    assert [line for line in result.outlines if "not checked" in line] == [
        "paper: not checked: commitment and saved entries, because no field of AppendEntriesArgs is recognised as LeaderCommit; use this name"
    ]


def test_paper_rules_off_says_nothing_about_unknown_fields(lab: Lab) -> None:
    lab.solution(with_unknown_commit_field())
    result = lab.run("-m", "2B", "-k", "BasicAgree", "--sim", "--paper-rules", "off", "--raft", "raft.py")
    result.stdout.no_fnmatch_line("*paper:*")


@pytest.mark.parametrize("how", ["--sim", *slow("--race", "--sim --isolate")])
def test_trials_warn_of_broken_rules_with_their_seeds(lab: Lab, how: str) -> None:
    lab.solution(applying_twice())
    result = lab.run("-m", "2B", "-k", "BasicAgree", "--raft", "raft.py", *how.split(), "--seed", "1", "--trials", "2")
    result.stdout.fnmatch_lines(
        [
            "warning: the paper forbids this: * again at *: 2 of 2 trials of TestBasicAgree2B, seeds 1, 2",
            "*2 passed, *2 broke a rule of the paper in *",
        ]
    )


@pytest.mark.slow
@pytest.mark.parametrize(("extended", "outcome"), [("count", "failed"), ("list", "passed")])
def test_hunt_fails_for_an_extended_rule_only_if_it_counts(lab: Lab, extended: str, outcome: str) -> None:
    lab.solution(applying_twice())
    result = lab.run("-m", "2B", "--hunt", "2x", "--seed", "1", "--raft", "raft.py", "--extended-rules", extended)
    result.assert_outcomes(**{outcome: 1})


@pytest.mark.parametrize(
    ("how", "last_line"),
    [("", "*1 passed, *1 got a warning in *"), ("--paper-rules=off", "*1 passed, * deselected in *")],
)
def test_last_line_counts_trials_with_warnings(lab: Lab, how: str, last_line: str) -> None:
    raft = BROKEN / "draws_its_timeout_once.py"
    lab.run("-m", "2A", "-k", "Many", "--raft", raft, "--sim", "--seed", "1", *how.split()).stdout.fnmatch_lines(
        [last_line]
    )


@pytest.mark.parametrize("trials", [1, 2])
@pytest.mark.parametrize(
    ("rules", "outcome", "warns"), [("off", "passed", False), ("warn", "passed", True), ("fail", "failed", False)]
)
def test_paper_rules_have_three_settings(lab: Lab, rules: str, outcome: str, warns: bool, trials: int) -> None:
    raft = BROKEN / "forgets_vote.py"
    how = ("--sim", "--seed", "2", "--trials", trials, "--paper-rules", rules, "--report", "out")
    lab.run("-m", "2A", "-k", "Many", "--raft", raft, *how)
    first = json.loads((lab.pytester.path / "out/results.json").read_text())["trials"][0]
    assert first["outcome"] == outcome
    assert any("the paper forbids this" in warning for warning in first["warnings"]) == warns
    assert ("two votes" in first["broken_rules"]) == (rules != "off")
    assert ("--paper" in first["repeat"].split()) == (rules == "fail")


@pytest.mark.parametrize("other", ["--paper", "--hunt=1x"])
def test_paper_rules_must_not_contradict_another_option(lab: Lab, other: str) -> None:
    assert lab.run("-m", "2A", "--paper-rules", "warn", other).ret == pytest.ExitCode.USAGE_ERROR
