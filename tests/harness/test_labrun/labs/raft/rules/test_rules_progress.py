"""Tests of the rules about lost progress. Each has trials that break it, similar ones that do not, and a broken Raft."""

import random
from collections.abc import Callable, Iterable
from dataclasses import make_dataclass
from pathlib import Path

import pytest

from labrun.labs.raft.diagnoses.raft_model import RaftModel
from labrun.labs.raft.diagnoses.rules import broken_rule
from labwatch.findings.evidence import Evidence
from labwatch.source import Source
from raft.raft import AppendEntriesArgs, InstallSnapshotArgs, InstallSnapshotReply, RequestVoteArgs, RequestVoteReply
from support.diagnosis import explain_model, texts_of
from support.fakes.raft_trial import FakeTrial, PlainReply, appending
from support.observed_trial import observe_trial
from support.paths import BROKEN
from support.seeds import first_run

pytestmark = [pytest.mark.quick, pytest.mark.filterwarnings("ignore")]


@pytest.fixture
def trial() -> FakeTrial:
    """Server 0 leads term 1, and has committed entries 1 and 2 with server 1. Server 2 has no entry."""
    trial = FakeTrial()
    trial.step = 0.001
    trial.vote(0, 1, 1)
    trial.vote(0, 2, 1)
    trial.append(0, 1, 1)
    trial.offer(0, "a", 1, 1)
    trial.offer(0, "b", 2, 1)
    trial.append(0, 1, 1, entries="1a 1b")
    trial.append(0, 1, 1, prev=2, commit=2)
    save(trial, 1, 50)
    return trial


def save(trial: FakeTrial, server: int, size: int) -> None:
    trial.journal.saved(server, trial.incarnations[server], bytes(size), b"")


def heartbeats(trial: FakeTrial, to: int, count: int, *, prev: int = 2, success: bool = False, term: int = 1) -> None:
    for _ in range(count):
        trial.call(0, to, appending(0, 1, prev, commit=2), PlainReply(term, success), saves=False)
        trial.now += 0.1


def warned(trial: FakeTrial) -> list[str]:
    return [warning.partition(":")[0] for warning in trial.monitor.warnings]


# --- acknowledged entries ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("retried", "is_broken"), [("1c", False), ("1c 1d", True)], ids=["overtaken", "newest"])
def test_follower_may_refuse_a_retry_that_a_longer_request_has_overtaken(trial, retried, is_broken):
    trial.offer(0, "c", 3, 1)
    trial.offer(0, "d", 4, 1)
    trial.call(0, 1, appending(0, 1, 2, "1c 1d", commit=2), PlainReply(1, True), lost="reply dropped", saves=False)
    save(trial, 1, 40)
    trial.call(0, 1, appending(0, 1, 2, retried, commit=2), PlainReply(1, False), saves=False)
    assert trial.rules == ["loses acknowledged entries"] * is_broken


def test_corrupt_log_is_not_called_another_numbering(trial):
    trial.offer(0, "c", 3, 1)
    trial.append(0, 1, 1, prev=2, entries="1x")
    (line,) = trial.monitor.unchecked
    assert "has sent another entry at an index than its Start had accepted" in line


@pytest.mark.parametrize(
    ("loss", "refusals", "advice"),
    [
        (lambda trial: trial.restart(1), 1, "it was restarted at"),
        (lambda trial: save(trial, 1, 40), 1, "remove only entries that conflict"),
        (lambda trial: (save(trial, 1, 40), trial.restart(1)), 1, "s, and it was restarted at"),
        (lambda trial: None, 5, "keeps the entries that it has acknowledged"),
    ],
    ids=["restart", "smaller state", "both", "never stored"],
)
def test_refusal_of_an_acknowledged_entry_breaks_a_rule(
    trial: FakeTrial, loss: Callable[[FakeTrial], None], refusals: int, advice: str
) -> None:
    loss(trial)
    heartbeats(trial, 1, refusals)
    assert trial.rules == ["loses acknowledged entries"]
    assert advice in trial.broken[0]


def test_likely_cause_names_the_snapshot_after_which_entries_were_lost(trial: FakeTrial, tmp_path: Path) -> None:
    trial.call(0, 1, InstallSnapshotArgs(1, 0, 1, 1, b"s"), InstallSnapshotReply(1))
    heartbeats(trial, 1, 1)
    (tmp_path / "a.py").write_text("def InstallSnapshot(self, args, reply):\n    pass\n")
    evidence = Evidence(trial.journal, Source([tmp_path / "a.py"]), of_rules=trial.monitor.findings)
    (cause,) = texts_of(explain_model(RaftModel(evidence), [broken_rule]))
    assert cause.endswith("; see InstallSnapshot (a.py:1)")


def test_follower_may_refuse_for_a_moment(trial: FakeTrial) -> None:
    for _ in range(5):
        heartbeats(trial, 1, 2)
        heartbeats(trial, 1, 1, success=True)
    assert not trial.broken


def test_follower_may_refuse_an_index_in_its_snapshot_or_an_old_term(trial: FakeTrial) -> None:
    save(trial, 1, 40)
    heartbeats(trial, 1, 5, term=2)
    trial.journal.made_snapshot(1, 1, 2, b"s")
    heartbeats(trial, 1, 5)
    assert "loses acknowledged entries" not in trial.rules


def test_follower_may_refuse_an_overtaken_request(trial: FakeTrial) -> None:
    late = trial.send(0, 1, appending(0, 1, 2, commit=2), PlainReply)
    heartbeats(trial, 1, 1, success=True)
    save(trial, 1, 40)
    trial.arrive(late)
    trial.answer(late, PlainReply(1, False))
    assert not trial.broken


@pytest.mark.parametrize(("has_new_leader", "rules"), [(False, ["loses acknowledged entries"]), (True, [])])
def test_only_a_later_leader_may_shorten_the_log_of_a_candidate(
    trial: FakeTrial, has_new_leader: bool, rules: list[str]
) -> None:
    if has_new_leader:
        trial.append(2, 1, 2)
    trial.send(1, 0, RequestVoteArgs(3, 1, 1, 1), RequestVoteReply)
    assert trial.rules == rules


# --- applying again ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("restarts", "rules"), [(False, ["applies again"]), (True, [])])
def test_entry_may_be_applied_again_only_after_a_restart(trial: FakeTrial, restarts: bool, rules: list[str]) -> None:
    trial.apply(1, 1, "a")
    trial.apply(1, 2, "b")
    if restarts:
        trial.restart(1)
    trial.apply(1, 1, "a")
    assert trial.rules == rules


# --- followers that stay behind ------------------------------------------------------------------------------------


@pytest.mark.parametrize(("prev", "success"), [(2, False), (0, True)], ids=["refused", "never offered"])
def test_follower_that_gets_only_heartbeats_gives_a_warning(trial: FakeTrial, prev: int, success: bool) -> None:
    heartbeats(trial, 2, 9, prev=prev, success=success)
    assert not warned(trial)
    heartbeats(trial, 2, 3, prev=prev, success=success)
    assert warned(trial) == ["follower stays behind"]


@pytest.mark.parametrize(
    ("to", "args"),
    [(2, appending(0, 1, entries="1a 1b")), (2, InstallSnapshotArgs(1, 0, 2, 1, b"s")), (1, appending(0, 1, 2))],
    ids=["entries", "a snapshot", "the rest of the round"],
)
def test_leader_may_wait_for_a_call(trial: FakeTrial, to: int, args: object) -> None:
    trial.send(0, to, args, PlainReply if isinstance(args, AppendEntriesArgs) else InstallSnapshotReply)
    heartbeats(trial, 2, 1)
    for _ in range(20):
        if to == 1:
            trial.send(0, to, args, PlainReply)
        heartbeats(trial, 2, 1)
    assert not warned(trial)


@pytest.mark.parametrize("method", ["AppendEntries", "InstallSnapshot"])
@pytest.mark.parametrize("to", [1, 2])
def test_follower_may_have_a_snapshot_from_unknown_fields(trial: FakeTrial, method: str, to: int) -> None:
    args = make_dataclass("Args", [("Blob", bytes, b"")], bases=(AppendEntriesArgs,))
    trial.call(0, to, args(1, 0, 5, 1, Blob=b"s"), PlainReply(1, True), method=method, lost="reply dropped")
    heartbeats(trial, to, 20)
    assert (trial.broken, warned(trial)) == ([], [])


def test_follower_with_all_entries_may_refuse_heartbeats(trial: FakeTrial) -> None:
    trial.call(0, 2, appending(0, 1, entries="1a 1b", commit=2), PlainReply(1, True), lost="reply dropped")
    trial.apply(2, 2, "b")
    heartbeats(trial, 2, 20)
    assert not warned(trial)


# --- election timeouts ---------------------------------------------------------------------------------------------


def after_elections(*timeouts: Iterable[float]) -> list[str]:
    """The warnings of a trial in which each server, cut off from the others, has these timeouts."""
    trial = FakeTrial()
    trial.step = 0.0
    for server, times in enumerate(timeouts):
        for term, time in enumerate((0.3, *times), 1):
            trial.now += time
            trial.call(server, 2, RequestVoteArgs(term, server), RequestVoteReply(), lost="disabled")
    trial.journal.ended_trial()
    return warned(trial)


def test_constant_timeout_gives_a_warning() -> None:
    assert after_elections([0.43] * 7, [0.435] * 7) == ["constant election timeout"]
    assert after_elections([0.43] * 7, [0.59] * 7) == ["constant election timeout"]
    assert not after_elections([0.43] * 5, [0.43] * 5)
    assert not after_elections([0.43] * 20, [0.43, 0.5])


@pytest.mark.parametrize("tick", [0.01, 0.05, 0.1])
def test_random_timeouts_on_a_tick_give_no_warning(tick: float) -> None:
    rng = random.Random(1)
    for _ in range(100):
        assert not after_elections([-(-rng.uniform(0.15, 0.3) // tick) * (tick + 0.0005) for _ in range(14)])
    assert after_elections([3 * (0.1 + 0.0005)] * 14) == []


# --- saved snapshots -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("made", "saved", "warnings"),
    [
        ({10: 5, 20: 6}, [6, 5], ["older snapshot saved"]),
        ({10: 6, 20: 5}, [6, 5], []),
        ({10: 5, 20: 6, 30: 5}, [6, 5], []),
        ({5: 8, 10: 5, 20: 6}, [9, 6, 5], []),
    ],
    ids=["older", "smaller", "the size of an older one", "with additional bytes"],
)
def test_saved_snapshot_must_not_go_back(
    trial: FakeTrial, made: dict[int, int], saved: list[int], warnings: list[str]
) -> None:
    for index, size in made.items():
        trial.journal.made_snapshot(0, 1, index, bytes(size))
    for size in saved:
        trial.journal.saved(1, 1, b"", bytes(size))
    assert warned(trial) == warnings


# --- the order of rules --------------------------------------------------------------------------------------------


def test_second_vote_comes_before_the_older_term_in_it(trial: FakeTrial) -> None:
    trial.append(1, 2, 2)
    trial.restart(2)
    trial.vote(1, 2, 1, last=(1, 2))
    assert trial.rules == ["two votes", "older term"]


# --- real Rafts in virtual time ------------------------------------------------------------------------------------

LATE_SNAPSHOT = """
def TestLateSnapshot2D(make_config):
    with make_config(3, snapshot=True) as cfg:
        cfg.one(1, 3, True)
        leader = cfg.checkOneLeader()
        follower = (leader + 1) % 3
        cfg.disconnect(follower)
        for command in range(2, 12):
            cfg.one(command, 2, True)
        cfg.delays.hold_requests([leader], [follower], "InstallSnapshot")
        cfg.connect(follower)
        cfg.sleep(0.13)
        cfg.delays.stop_holding()
        for command in range(1000, 1020):
            cfg.one(command, 3, True)
        cfg.delays.release()
        cfg.sleep(0.1)
"""

GALLERY = {
    "older snapshot saved": ("saves_an_outdated_snapshot", "TestLateSnapshot2D"),
    "loses acknowledged entries": ("truncates_on_every_append_entries", "TestUnreliableAgree2C"),
    "applies again": ("lowers_its_commit_index", "TestUnreliableAgree2C"),
    "follower stays behind": ("ignores_refused_heartbeats", "TestFailAgree2B"),
    "constant election timeout": ("draws_its_timeout_once", "TestManyElections2A"),
    "refusal without the term": ("../student_mistakes/refuses_without_its_term", "TestReElection2A"),
    "commits an unsaved entry": ("../student_mistakes/counts_unsaved_entries", "TestPersist12C"),
}


@pytest.mark.parametrize("rule", GALLERY)
def test_raft_of_the_gallery_breaks_its_rule(rule: str, tmp_path: Path) -> None:
    bug, test = GALLERY[rule]
    (file := tmp_path / "late_snapshot.py").write_text(LATE_SNAPSHOT)

    def broken_rules(seed: int) -> set[str]:
        trial = observe_trial(BROKEN / f"{bug}.py", test, seed, file=file if test in LATE_SNAPSHOT else None)
        return {finding.kind for finding in trial.monitor.findings if finding.certainty != "suspected"} & GALLERY.keys()

    assert first_run(broken_rules, bool) == {rule}
