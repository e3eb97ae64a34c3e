"""Tests of which broken rules are harm, and of designs whose messages only look unsafe."""

from contextlib import nullcontext
from dataclasses import dataclass

import pytest

from labrun.labs.raft.tools import RaftTools
from labrun.run.watchers.rule_check import PaperBroken, RuleCheck
from raft.raft import AppendEntriesArgs, RequestVoteArgs, RequestVoteReply
from support.fakes.raft_trial import FakeTrial, PlainReply, appending

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]


@pytest.fixture
def trial():
    """Server 0 leads term 1, and has accepted the command "a"."""
    trial = FakeTrial()
    trial.vote(0, 1, 1)
    trial.vote(0, 2, 1)
    trial.append(0, 1, 1)
    trial.offer(0, "a", 1, 1)
    return trial


def two_leaders(trial):
    trial.append(2, 1, 1)


def two_leaders_in_get_state(trial):
    trial.state(0, 1, True)
    trial.state(1, 1, True)


def overwrites_its_log(trial):
    trial.append(0, 1, 1, entries="1a")
    trial.append(1, 2, 3, entries="1a 2b")
    trial.append(1, 2, 3, entries="1a 3c")


def two_commands(trial):
    trial.append(0, 1, 1, entries="1a")
    trial.append(1, 2, 3, entries="1x")


def lacks_a_committed_entry(trial):
    trial.append(0, 1, 1, entries="1a 1b")
    trial.apply(1, 2, "b")
    trial.append(2, 0, 2, entries="1a 2c")


def leads_without_votes(trial):
    for voter in (0, 2):
        trial.call(1, voter, RequestVoteArgs(2, 1), RequestVoteReply(2, False))
    trial.append(1, 2, 2)


def commits_alone(trial):
    trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    trial.append(0, 2, 1, commit=1)


def applies_alone(trial):
    trial.send(0, 1, appending(0, 1, entries="1a"), PlainReply)
    trial.apply(0, 1, "a")


UNSAFE = {
    "two leaders": two_leaders,
    "two leaders in GetState": two_leaders_in_get_state,
    "overwrites its log": overwrites_its_log,
    "two commands": two_commands,
    "leader lacks a committed entry": lacks_a_committed_entry,
    "leader without a majority": leads_without_votes,
    "commits too early": commits_alone,
    "applies too early": applies_alone,
}


@pytest.mark.parametrize("rule", UNSAFE)
def test_only_the_answers_of_get_state_fail_a_trial_by_default(trial, rule):
    UNSAFE[rule](trial)
    rules = RuleCheck(trial.journal, RaftTools().rules(), durable=True, virtual=True).read()
    assert [broken.kind for broken in rules.broken] == [rule]
    assert rules.suggests_harm == (rule == "two leaders")
    with pytest.raises(PaperBroken) if rule == "two leaders in GetState" else nullcontext():
        rules.check("safety")
    with pytest.raises(PaperBroken):
        rules.check("fail")


def test_dismissal_hides_a_rule_but_no_harm(trial):
    two_leaders(trial)
    rules = RuleCheck(trial.journal, RaftTools().rules(), durable=True, virtual=True, is_dismissed=lambda rule: True)
    rules.read().check("fail")
    rules.confirm("both said so")
    with pytest.raises(PaperBroken, match="both said so"):
        rules.check("safety")


def test_leader_commit_may_count_the_receiver_of_its_entries(trial):
    trial.send(0, 1, appending(0, 1, entries="1a", commit=1), PlainReply)
    assert trial.rules == []


@pytest.mark.parametrize("applies_first", [True, False])
def test_leader_must_not_count_the_receiver_for_itself(trial, applies_first):
    trial.append(0, 1, 1, entries="1a")
    trial.offer(0, "b", 2, 1)
    steps = [
        lambda: trial.send(0, 1, appending(0, 1, prev=1, entries="1b", commit=2), PlainReply),
        lambda: trial.apply(0, 2, "b"),
    ]
    for step in reversed(steps) if applies_first else steps:
        step()
    assert "commits too early" in trial.rules


def test_entry_may_have_another_command_on_the_apply_channel(trial):
    trial.append(0, 1, 1, entries="1a 1b")
    trial.apply(1, 2, "no-op")
    trial.append(2, 0, 2, entries="1a 1b")
    assert trial.rules == []


@dataclass
class WithExtras(AppendEntriesArgs):
    Ping: bool = False
    Packed: bytes = b""
    Round: int = 0


def test_flag_that_a_follower_has_sent_proves_no_leader(trial):
    trial.call(1, 2, WithExtras(1, 1, Ping=True), PlainReply(1, False), method="AppendEntries")
    assert trial.rules == []
    assert "not checked: AppendEntries with Ping" in trial.monitor.unchecked[0]


def test_counter_in_a_request_hides_no_second_leader(trial):
    trial.call(1, 2, WithExtras(1, 1, Round=7), PlainReply(1, False), method="AppendEntries")
    assert trial.rules == ["two leaders"]


@pytest.mark.parametrize(("extra", "rules"), [({"Packed": b"zip"}, []), ({"Round": 7}, ["applies too early"])])
def test_only_a_field_that_can_hold_entries_may_have_brought_them(trial, extra, rules):
    trial.send(0, 2, appending(0, 1, entries="1a"), PlainReply)
    trial.call(0, 1, WithExtras(1, 0, **extra), PlainReply(1, True), method="AppendEntries")
    trial.apply(0, 1, "a")
    assert trial.rules == rules
