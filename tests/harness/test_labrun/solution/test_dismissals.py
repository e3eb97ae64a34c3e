"""Tests of the comments that dismiss a rule or a wrong step."""

import re
from pathlib import Path

import pytest

from conftest import Lab
from labrun.solution.dismissals import comment_for, dismissals_in
from support.changes import PASSES_ON_A_HEARTBEAT, TWO_LEADERS, changed
from support.seeds import first_run
from support.unsafe_rafts import UNSAFE

INITIAL = "-m2A", "-kInitial", "--raft=raft.py", "--sim", "--seed=1"
DISMISSED = "  # lab: ignore[two-leaders]\n"


@pytest.mark.quick
@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("x = 1  # lab: ignore[two-votes]\n", [("two-votes", [1])]),
        ("x = 1  # noqa  # Lab:ignore[Two votes, older_term] why", [("two-votes", [1]), ("older-term", [1])]),
        ("x = 1\n# lab: ignore[a]\n\ny = f(\n    1,\n)\nz = 2\n", [("a", [4, 5, 6])]),
        ("if x:  # lab: ignore[a]\n    y = 1\n", [("a", [1])]),
        ("\ufeffx = 1\r\ny = 2  # lab: ignore[a]\r\n", [("a", [2])]),
        ('x = "# lab: ignore[a]"\n', []),
        ("x = 1  # lab: ignore\n", []),
        ("x = (  # lab: ignore[a]\n", []),
    ],
    ids=["plain", "as typed", "above", "block", "from Windows", "string", "no name", "syntax error"],
)
def test_comment_belongs_to_its_statement(tmp_path: Path, source, found):
    file = tmp_path / "raft.py"
    file.write_bytes(source.encode())
    assert [(each.name, list(each.lines)) for each in dismissals_in([file])] == found


def test_dismissed_rule_is_silent_unless_the_trial_runs_as_in_grading(lab: Lab):
    lab.solution(PASSES_ON_A_HEARTBEAT + DISMISSED)
    lab.run(*INITIAL, "--paper").assert_outcomes(passed=1)
    lab.run(*INITIAL, "--paper", "--isolate").assert_outcomes(failed=1)


def test_harm_ignores_a_dismissal(lab: Lab):
    lab.solution(TWO_LEADERS + DISMISSED + "# lab: ignore[two-leaders-in-GetState]\n")
    lab.run(*INITIAL).assert_outcomes(failed=1)


def test_wrong_step_is_dismissed_only_at_its_lines(lab: Lab):
    def is_reported(line, seed):
        source = UNSAFE["matches-its-own-last-index"].source
        lab.solution(changed(source, {line: f"{line}  {comment_for('matchIndex too high')}"}))
        scenario = "-m2B", "-kcommits_while_commands_keep_arriving"
        result = lab.run_as_given(*scenario, "--raft=raft.py", "--inspect", f"--seed={seed}")
        return "set matchIndex of server" in result.stdout.str()

    seed = first_run(lambda seed: seed, lambda seed: is_reported("self.dead.set()", seed))
    assert not is_reported("self.matchIndex[peer] = max(self.matchIndex[peer], index)", seed)  # its line
    assert not is_reported("self.acknowledge(peer, self.last_index())", seed)  # its caller


@pytest.mark.release
@pytest.mark.timeout(1200)  # its four checks take minutes on a shared core
def test_check_offers_the_comment_and_done_lists_it(lab: Lab):
    check = "-m2A", "--raft=raft.py", "--check", "-x", "--seed=1"
    source = PASSES_ON_A_HEARTBEAT
    # All three take each sender of entries for a leader.
    for name in ("two-leaders", "leader-without-a-majority", "needless-election"):
        lab.solution(source)
        (comment,) = re.findall(r"(?m)^  (# lab: ignore.*)", lab.run_as_given(*check).stdout.str())
        assert name in comment
        source = changed(source, {"type(reply)())": f"type(reply)())  {comment}"})
    lab.solution(source)
    lab.run_as_given(*check).stdout.fnmatch_lines(["dismissed: two-leaders at raft.py:*", "Done*"])
