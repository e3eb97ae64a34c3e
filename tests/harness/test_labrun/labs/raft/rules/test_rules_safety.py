"""Tests of which broken rules count as a proved violation of safety."""

import pytest

from labrun.labs.raft.rules import RULES, Monitor
from raft.raft import RequestVoteArgs, RequestVoteReply
from support.fake_raft_trial import FakeTrial, PlainReply, appending
from support.observed_trial import observe_trial
from support.paths import BROKEN
from support.renamed_messages import Naming

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]


def violations(monitor):
    """Return whether each broken rule is a violation of safety."""
    return {finding.kind: finding.breaks_safety for finding in monitor.findings if finding.certainty == "proved"}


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


@pytest.mark.parametrize("rule", [name for name, rule in RULES.items() if rule.is_safety])
def test_rule_of_safety_is_proved(trial, rule):
    UNSAFE[rule](trial)
    assert violations(trial.monitor) == {rule: True}


def test_second_vote_alone_is_no_violation_of_safety(trial):
    trial.vote(2, 1, 1)
    assert violations(trial.monitor) == {"two votes": False}


def test_commit_of_an_older_term_on_a_majority_is_no_violation_of_safety(trial):
    trial.append(0, 1, 1, entries="1a")
    trial.append(1, 2, 2)
    trial.append(1, 2, 2, entries="1a")
    trial.append(1, 2, 2, prev=1, commit=1)
    assert violations(trial.monitor) == {"commits an older term": False}


def test_inferred_convention_is_no_proof():
    """The messages count from 0, which the lab can only infer."""
    trial = FakeTrial()
    trial.append(0, 1, 1, prev=-1, commit=-1)
    trial.offer(0, "a", 1, 1)
    trial.append(0, 1, 1, prev=-1, entries="1a", commit=-1)
    trial.append(1, 2, 3, prev=-1, entries="1x", commit=-1)
    assert violations(trial.monitor) == {"two commands": False}


@pytest.mark.parametrize(
    ("naming", "is_proof"),
    [
        (Naming(methods={"RequestVote": "Canvass"}), False),
        (Naming({"RequestVote reply": "term granted"}), True),
        (Naming({"AppendEntries reply": "Term Fine"}), True),
    ],
    ids=["inferred", "synonym", "inferred, but not needed"],
)
def test_inferred_name_is_no_proof(naming, is_proof):
    events = observe_trial(BROKEN / "half_the_votes_are_enough.py", "TestManyElections2A", 1).journal.events
    monitor = Monitor(durable=False, virtual=True)
    monitor.see(naming.rename(events))
    assert violations(monitor)["leader without a majority"] is is_proof
