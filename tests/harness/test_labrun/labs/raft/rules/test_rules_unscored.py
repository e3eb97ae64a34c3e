"""Tests of the warnings that cost no points, and of the written scenarios about timers."""

import re
from random import Random

import pytest

from labrun import HOME
from labrun.labs.raft.rules import RULES
from labrun.labs.raft.rules.table import TWO_CLAIMS, TWO_LEADERS
from labrun.labs.raft.tools import RaftTools
from labrun.run.watchers.rule_check import RuleCheck
from raft.raft import RequestVoteArgs, RequestVoteReply
from support.fakes.raft_trial import FakeTrial
from tools.correct_rafts.variation import Variation, write_raft
from tools.traps import finding, lab2

pytestmark = pytest.mark.quick

RESTARTS_IN_EACH_TERM = Variation("restarts", first={"observe": "if term > self.currentTerm:\n    self.reset_timer()"})


def warned(trial):
    trial.journal.ended_trial()
    return [warning.partition(":")[0] for warning in trial.monitor.warnings]


def after_timeouts(timeouts):
    trial = FakeTrial(servers=7)
    trial.step = 0.0001
    for term, timeout in enumerate([0.3, *timeouts], 1):
        trial.now += timeout
        trial.call(1, 2, RequestVoteArgs(term, 1), RequestVoteReply(), lost="disabled")
    return trial


def test_no_policy_counts_them():
    journal = FakeTrial().journal
    rules = RuleCheck(journal, RaftTools().rules(), durable=True, virtual=True)
    assert not any(rules.counts(kind) for kind, rule in RULES.items() if not rule.can_cost_points)
    assert rules.counts("postponed election")


@pytest.mark.parametrize(
    ("terms", "requests", "pause", "is_warned"),
    [(1, 6, 0.28, True), (1, 6, 0.2, False), (20, 4, 0.1, True), (40, 1, 0.4, False), (40, 4, 0.07, False)],
    ids=["one term", "short silence", "many terms", "only newer terms", "newer terms before each timeout"],
)
def test_refusals_must_not_hold_a_server_back(terms, requests, pause, is_warned):
    trial = after_timeouts([0.3, 0.6] * 10)
    for term in range(30, 30 + terms):
        for _ in range(requests):
            trial.call(1, 6, RequestVoteArgs(term, 1), RequestVoteReply(term, False))
            trial.now += pause
    assert ("held back by refused votes" in warned(trial)) == is_warned


def test_long_series_of_timeouts_must_vary_by_more_than_jitter():
    assert warned(after_timeouts([0.43, 0.46] * 25)) == ["nearly constant timeout"]
    assert warned(after_timeouts([0.43] * 50)) == ["constant election timeout"]
    assert not warned(after_timeouts([0.43, 0.46] * 24))
    assert not warned(after_timeouts([0.43, 0.47] * 25))


def test_timeouts_from_a_range_of_50_ms_are_not_nearly_constant() -> None:
    rng = Random(1)
    series = [[rng.uniform(0.3, 0.35) for _ in range(50)] for _ in range(10_000)]
    narrowest = min(series, key=lambda timeouts: max(timeouts) - min(timeouts))
    assert not warned(after_timeouts(narrowest))


@pytest.mark.parametrize(
    ("saves", "is_warned"),
    [
        ([(b"old", b"snap"), (b"new", b"snap")], True),
        ([(b"new", b""), (b"new", b"snap")], True),
        ([(b"new", b"snap"), (b"new", b"snap")], False),
        ([(b"old", b"10:snap"), (b"new", b"10:snap")], False),
    ],
    ids=["snapshot first", "state first", "together", "index in the snapshot"],
)
def test_snapshot_must_be_saved_with_its_state(saves, is_warned):
    trial = FakeTrial()
    trial.journal.saved(0, 1, b"old", b"")
    trial.journal.made_snapshot(0, 1, 10, b"snap")
    for state, snapshot in saves:
        trial.journal.saved(0, 1, state, snapshot)
    assert warned(trial) == ["snapshot saved alone"] * is_warned


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("name", ["draws-once", "old-leader-resets-timer", "refused-vote-resets-timer"])
def test_scenario_warns_only_of_the_broken_timer(tmp_path_factory, name):
    planted = next(planted for planted in lab2.PLANTED if planted.name == name)
    broken = planted.designs["at-once"](tmp_path_factory.mktemp("broken"))
    correct = write_raft(tmp_path_factory.mktemp("correct"), variations=[RESTARTS_IN_EACH_TERM])
    assert finding.run(finding.target_for(planted.part, broken), planted.found_by, 1).finding.startswith("warning")
    assert finding.run(finding.target_for(planted.part, correct), planted.found_by, 1) == ("", True)


@pytest.mark.parametrize(
    ("silence", "wait", "is_warned"),
    [(0, 0.1, True), (0, 0.15, False), (1, 0.1, False)],
    ids=["at once", "after a timeout", "leader without a majority"],
)
def test_restarted_follower_must_not_depose_a_healthy_leader(silence, wait, is_warned):
    trial = FakeTrial()
    trial.step = 0.0001
    trial.vote(0, 1, 1)
    trial.append(0, 1, 1)
    trial.now += silence
    trial.restart(2)
    trial.now += wait
    trial.vote(2, 0, 2)
    assert warned(trial) == ["election at restart"] * is_warned


def test_each_rule_and_warning_has_a_row_in_the_table_and_in_the_manual():
    kinds = {TWO_LEADERS, TWO_CLAIMS}
    for file in (HOME / "labrun/labs/raft/rules").glob("*.py"):
        source = file.read_text()
        kinds.update(re.findall(r'(?:\.report|\.warn)\(\s*"(.+?)"', source))
        for constant in re.findall(r"(?:\.report|\.warn)\(\s*([A-Z_]+),", source):
            kinds.update(re.findall(rf'^{constant} = "(.+?)"', source, re.MULTILINE))
    assert kinds == RULES.keys()
    manual = (HOME / "docs/rules.md").read_text()
    assert [kind for kind in RULES if f"*{kind}*" not in manual] == []
