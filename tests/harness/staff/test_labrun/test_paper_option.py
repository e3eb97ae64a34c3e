"""Tests of --paper: a trial that breaks a rule of the paper fails, even if the lab's own checks pass."""

from __future__ import annotations

import json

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
        ["*likely causes*", "the paper forbids this: server * voted for *", "pytest -m 2A *--paper --seed 2"]
    )
    result.stdout.no_fnmatch_line("broken: * voted for *")  # the section on the rules does not repeat the cause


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


@pytest.mark.parametrize("how", ["--sim", "--isolate"])
def test_missing_message_field_is_reported_as_not_checked(lab: Lab, how: str) -> None:
    lab.solution(with_unknown_commit_field())
    result = lab.run("-m", "2B", "-k", "BasicAgree", how, "--paper", "--raft", "raft.py")
    result.assert_outcomes(passed=1)
    reason = "because no field of AppendEntriesArgs is recognised as LeaderCommit; use this name"
    result.stdout.fnmatch_lines([f"  paper: not checked: commitment, {reason}"])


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
