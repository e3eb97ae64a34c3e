"""Tests of the warnings of labrun.labs.raft.rules. Each has a trial that gets it, and similar ones of correct Rafts."""

from dataclasses import make_dataclass

import pytest

from raft.raft import InstallSnapshotArgs, InstallSnapshotReply, RequestVoteArgs, RequestVoteReply
from support.fakes.raft_trial import FakeTrial, PlainReply, appending, apply_snapshot

pytestmark = pytest.mark.quick


@pytest.fixture
def trial() -> FakeTrial:
    """A trial in which events take no time."""
    trial = FakeTrial()
    trial.step = 0.0
    return trial


def kinds(trial: FakeTrial) -> list[str]:
    assert not trial.broken
    return [warning.partition(":")[0] for warning in trial.monitor.warnings]


def stand(trial: FakeTrial, server: int, term: int) -> None:
    """Start an election whose request is lost."""
    trial.call(server, 2, RequestVoteArgs(term, server), RequestVoteReply(), lost="request dropped")


def send_heartbeats(trial: FakeTrial, count: int, interval: float = 0.1) -> None:
    for _ in range(count):
        trial.now += interval
        trial.append(0, 1, term=1)


# --- needless elections ---


@pytest.mark.parametrize(
    ("count", "interval", "wait", "is_warned"),
    [(5, 0.1, 0.05, True), (5, 0.1, 0.15, False), (3, 0.1, 0.05, False), (5, 0.2, 0.05, False)],
    ids=["steady heartbeats", "the paper's shortest timeout", "a pause after the timeout", "rare heartbeats"],
)
def test_election_during_heartbeats(
    trial: FakeTrial, count: int, interval: float, wait: float, is_warned: bool
) -> None:
    send_heartbeats(trial, count, interval)
    trial.now += wait
    stand(trial, 1, term=2)
    assert kinds(trial) == ["needless election"] * is_warned


def test_request_of_an_election_may_leave_after_refused_heartbeats(trial: FakeTrial) -> None:
    """It has waited for a thread of a pool."""
    for _ in range(5):
        trial.now += 0.1
        trial.call(0, 1, appending(0, 1), PlainReply(2, False))
    stand(trial, 1, term=2)
    assert not kinds(trial)


def test_election_may_follow_a_prevote_from_before_the_heartbeats(trial: FakeTrial) -> None:
    prevote = trial.send(1, 2, RequestVoteArgs(2, 1), RequestVoteReply, "PreVote")
    trial.arrive(prevote)
    send_heartbeats(trial, 5)
    trial.answer(prevote, RequestVoteReply(2, True))
    stand(trial, 1, term=2)
    assert not kinds(trial)


@pytest.mark.parametrize(("wait", "is_warned"), [(0.005, False), (0.1, True), (0.15, False)])
def test_election_after_a_vote(trial: FakeTrial, wait: float, is_warned: bool) -> None:
    trial.vote(0, 1, term=1)
    trial.now += wait
    stand(trial, 1, term=2)
    assert kinds(trial) == ["needless election"] * is_warned


@pytest.mark.parametrize(("count", "interval", "is_warned"), [(21, 0.02, True), (10, 0.02, False), (21, 0.15, False)])
def test_elections_in_a_row(trial: FakeTrial, count: int, interval: float, is_warned: bool) -> None:
    for term in range(1, count + 1):
        trial.now += interval
        trial.send(0, 1, RequestVoteArgs(term, 0), RequestVoteReply)
    assert kinds(trial) == ["needless election"] * is_warned


def test_leader_that_steps_down_without_a_reason_is_warned_of(trial: FakeTrial) -> None:
    send_heartbeats(trial, 5)
    trial.state(0, 1, False)
    assert kinds(trial) == ["needless election"]
    assert "its followers had answered and it had seen no newer term" in trial.monitor.warnings[0]


@pytest.mark.parametrize("reason", ["lost", "unanswered", "newer term"])
def test_leader_may_step_down_for_a_reason(trial: FakeTrial, reason: str) -> None:
    send_heartbeats(trial, 5)
    if reason == "lost":
        trial.call(0, 2, appending(0, 1), PlainReply(), lost="disabled")
    elif reason == "unanswered":
        trial.send(0, 2, appending(0, 1), PlainReply)
    else:
        trial.call(2, 0, RequestVoteArgs(2, 2), RequestVoteReply(2, False))
    trial.now += 0.5
    stand(trial, 0, term=3)
    assert not kinds(trial)


# --- postponed elections ---


@pytest.mark.parametrize(
    ("timeout", "term", "waits_for_call", "is_warned"),
    [(0.5, 1, False, True), (1.0, 1, False, False), (0.5, 5, False, False), (0.5, 1, True, False)],
    ids=["outdated requests", "long timeouts", "requests of its term", "a Call in progress"],
)
def test_silence_during_requests(
    trial: FakeTrial, timeout: float, term: int, waits_for_call: bool, is_warned: bool
) -> None:
    for own_term in range(2, 6):
        trial.now += timeout
        stand(trial, 1, own_term)
    if waits_for_call:
        trial.send(1, 0, RequestVoteArgs(5, 1), RequestVoteReply)
    for _ in range(30):
        trial.now += 0.1
        trial.call(0, 1, RequestVoteArgs(term, 0), RequestVoteReply(5, False))
    assert kinds(trial) == ["postponed election"] * is_warned


# --- terms ---


def test_vote_for_an_older_term_is_warned_of(trial: FakeTrial) -> None:
    trial.call(2, 1, RequestVoteArgs(3, 2), RequestVoteReply(3, True))
    trial.call(0, 1, RequestVoteArgs(2, 0), RequestVoteReply(3, True))
    assert kinds(trial) == ["accepts an older term"]


def test_vote_may_have_a_term_that_came_during_its_handler(trial: FakeTrial) -> None:
    request = trial.send(0, 1, RequestVoteArgs(2, 0), RequestVoteReply)
    trial.arrive(request)
    trial.call(2, 1, RequestVoteArgs(3, 2), RequestVoteReply(3, True))
    trial.answer(request, RequestVoteReply(3, True))
    assert not kinds(trial)


@pytest.mark.parametrize(("second_term", "is_warned"), [(1, True), (2, False)])
def test_term_of_a_leader_must_be_adopted(trial: FakeTrial, second_term: int, is_warned: bool) -> None:
    trial.call(0, 1, appending(0, 2), PlainReply(1, True))
    trial.now += 0.4
    trial.call(0, 1, appending(0, 2), PlainReply(second_term, True))
    assert kinds(trial) == ["ignores a newer term"] * is_warned


@pytest.mark.parametrize(
    ("takes", "waits_for_call", "next_term", "is_warned"),
    [(0, False, 2, True), (0, False, 6, False), (0.2, False, 2, False), (0, True, 2, False)],
    ids=["ignored", "adopted", "a late reply", "a round in progress"],
)
def test_term_of_a_refusal_must_be_adopted(
    trial: FakeTrial, takes: float, waits_for_call: bool, next_term: int, is_warned: bool
) -> None:
    if waits_for_call:
        trial.send(0, 2, RequestVoteArgs(1, 0), RequestVoteReply)
    trial.call(0, 1, RequestVoteArgs(1, 0), RequestVoteReply(5, False), takes=takes)
    trial.now += 0.5
    stand(trial, 0, next_term)
    assert kinds(trial) == ["ignores a newer term"] * is_warned


def test_method_whose_replies_have_no_term_is_warned_of(trial: FakeTrial) -> None:
    trial.append(1, 2, term=3)
    trial.call(0, 1, InstallSnapshotArgs(2, 0, 9, 1, b"s"), InstallSnapshotReply(0))
    trial.journal.ended_trial()
    assert kinds(trial) == ["no term in replies"]
    assert "answered a Raft.InstallSnapshot of term 2 with Term 0" in trial.monitor.warnings[0]


def test_reply_need_not_have_a_field_for_the_term(trial: FakeTrial) -> None:
    trial.append(1, 2, term=3)
    trial.call(0, 1, InstallSnapshotArgs(2, 0, 9, 1, b"s"), make_dataclass("Reply", [("Done", bool, False)])())
    trial.journal.ended_trial()
    assert not kinds(trial)


# --- snapshots ---


@pytest.mark.parametrize(
    ("then", "is_warned"),
    [
        ("nothing", True),
        ("applies it", False),
        ("restarts", False),
        ("is busy with older entries", False),
        ("hears nothing for long", False),
        ("has not saved it", False),
    ],
)
def test_saved_snapshot_must_be_applied(trial: FakeTrial, then: str, is_warned: bool) -> None:
    trial.offer(0, "a", 1, 1)
    trial.append(0, 2, 1, entries="1a")
    trial.journal.made_snapshot(0, 1, 20, b"s")
    request = trial.send(0, 1, InstallSnapshotArgs(1, 0, 20, 1, b"s"), InstallSnapshotReply)
    trial.arrive(request)
    if then != "has not saved it":
        trial.journal.saved(1, 1, b"state", b"s")
    trial.answer(request, InstallSnapshotReply(1))
    if then == "applies it":
        apply_snapshot(trial, 1, 20)
    if then == "restarts":
        trial.restart(1)
    for index in range(1, 15):
        trial.now += 0.1
        if then == "is busy with older entries":
            trial.apply(1, index, "a")
        if then != "hears nothing for long" or index > 10:
            trial.append(0, 1, 1, prev=20, commit=20, saves=False)
    assert kinds(trial) == ["snapshot not applied"] * is_warned
