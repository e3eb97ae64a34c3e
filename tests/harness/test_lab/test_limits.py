"""Each of the lab's tests takes its released steps, and each of its own checks is tried on both sides of its limit."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from labrpc.harness import LabFailure
from shardctrler.api import Config
from test_lab.dry_run import TESTS, DryRun

pytestmark = pytest.mark.quick

STEPS = dict(re.findall(r"(?m)^(Test\w+): (.*)", Path(__file__).with_name("steps.txt").read_text()))

REFUSED = (-1, 1, False)


def accepted(index, term=1):
    return index, term, True


def refusals(count):
    return {f"Start {number + 1}": REFUSED for number in range(count)}


def owners(*configurations, first=1):
    """Answers to Queries in a row. A digit is the gid of a shard."""
    return {f"Query {n}": Config(n, list(map(int, gids))) for n, gids in enumerate(configurations, first)}


def swapped(value):
    return value.replace("x 0 0 yx 0 1 y", "x 0 1 yx 0 0 y")


LIMITS = [  # a test, answers with which it passes, answers with which it fails, and its message then
    ("TestInitialElection2A", {"checkTerms": 1}, {"checkTerms": 0}, "term is 0, but should be at least 1"),
    ("TestBasicAgree2B", {}, {"nCommitted 3": (1, 7)}, "some have committed before Start()"),
    ("TestBasicAgree2B", {}, {"one 1": 0}, "got index 0 but expected 1"),
    ("TestBasicAgree2B", {}, {"one 3": 4}, "got index 4 but expected 3"),
    ("TestRPCBytes2B", {}, {"one 11": 12}, "got index 12 but expected 11"),
    ("TestRPCBytes2B", {"bytesTotal 1": 5, "bytesTotal 2": 200_005}, {"bytesTotal 2": 200_001}, "too many RPC bytes; got 200001, expected 150000"),
    ("TestFollowerFailure2B", {}, {"Start": REFUSED}, "leader rejected Start()"),
    ("TestFollowerFailure2B", {}, {"Start": accepted(5)}, "expected index 4, got 5"),
    ("TestFollowerFailure2B", {}, {"nCommitted": (1, 104)}, "1 committed but no majority"),
    ("TestLeaderFailure2B", {}, {"nCommitted": (1, 104)}, "1 committed but no majority"),
    ("TestFailNoAgree2B", {}, {"Start 1": REFUSED}, "leader rejected Start()"),
    ("TestFailNoAgree2B", {}, {"Start 1": accepted(3)}, "expected index 2, got 3"),
    ("TestFailNoAgree2B", {}, {"nCommitted": (1, 20)}, "1 committed but no majority"),
    ("TestFailNoAgree2B", {}, {"Start 2": REFUSED}, "leader2 rejected Start()"),
    ("TestFailNoAgree2B", {"Start 2": accepted(2)}, {"Start 2": accepted(1)}, "unexpected index 1"),
    ("TestFailNoAgree2B", {"Start 2": accepted(3)}, {"Start 2": accepted(4)}, "unexpected index 4"),
    ("TestConcurrentStarts2B", refusals(4), refusals(5), "term changed too often"),
    ("TestConcurrentStarts2B", {"GetState 3": (2, False)}, {"GetState": (2, False)}, "term changed too often"),
    ("TestConcurrentStarts2B", {"wait 5": -1}, {"wait": -1}, "term changed too often"),
    ("TestConcurrentStarts2B", {}, {"wait 1": 100.0}, "value 100.0 is not an int"),
    ("TestConcurrentStarts2B", {}, {"Start 6": REFUSED}, "cmd 104 missing in [100 101 102 103]"),
    ("TestConcurrentStarts2B", {}, {"Start 2": accepted(2, term=2)}, "cmd 100 missing in [101 102 103 104]"),
    # The test adds up the counts of three servers, four times. Each ideal count is 1.
    ("TestCount2B", {"rpcCount 1": 28}, {"rpcCount 1": 29}, "too many or few RPCs (31) to elect initial leader"),
    ("TestCount2B", {"rpcCount": 0, "rpcCount 1": 1}, {"rpcCount": 0}, "too many or few RPCs (0) to elect"),
    ("TestCount2B", {"rpcCount 7": 43}, {"rpcCount 7": 44}, "too many RPCs (43) for 10 entries"),
    ("TestCount2B", {"rpcCount 10": 61}, {"rpcCount 10": 62}, "too many RPCs (61) for 1 second of idleness"),
    ("TestCount2B", refusals(4), refusals(5), "term changed too often"),
    ("TestCount2B", {"GetState 3": (2, False), "rpcCount 7": 44}, {"GetState": (2, False)}, "term changed too often"),
    ("TestCount2B", {"Start 2": REFUSED}, {"Start 2": accepted(3)}, "Start() failed"),
    ("TestCount2B", {"Start 12": accepted(13, term=2)}, {"Start 12": accepted(13)}, "Start() failed"),
    ("TestCount2B", {"wait 10": -1}, {"wait 10": 7}, "wrong value 7 committed for index 11"),
    ("TestCount2B", {}, {"wait 1": float}, "wrong value"),
    ("TestReliableChurn2C", {"nCommitted 1": (0, None)}, {"nCommitted 1": (1, "7")}, "wrong command type"),
    ("TestReliableChurn2C", {"raft": None}, {"start 3": None}, "client failed"),
    ("TestReliableChurn2C", {}, {"wait 1": float}, "not an int"),
    ("TestReliableChurn2C", {"nCommitted 1": (1, 7), "wait 1": 7}, {"wait 1": 7}, "didn't find a value"),
    ("TestSnapshotBasic2D", {"LogSize": 1999}, {"LogSize 30": 2000}, "Log size too large"),
    ("TestSnapshotAllCrash2D", {}, {"one": 7}, "index decreased from 7 to 7"),
    ("TestBasic3A", {}, {"Get 1": "?"}, "get wrong value, key 0"),
    ("TestBasic3A", {"is_set": True}, {"Append": None, "Get": "", "is_set": True, "is_set 1": False}, "0 missing element x 0 0 y"),
    ("TestBasic3A", {}, {"SnapshotSize 3": 1}, "snapshot too large (1), should not be used when maxraftstate = -1"),
    ("TestSpeed3A", {"seconds": 50, "seconds 1001": 83.33}, {"seconds": 50, "seconds 1001": 83.34}, "Operations completed too slowly 33.34"),
    ("TestSpeed3A", {"seconds 1001": 33.33}, {"seconds 1001": 33.34}, "Operations completed too slowly 33.340000ms/op > 33.333333ms/op"),
    ("TestSpeed3A", {}, {"Append 1000": None}, "0 missing element x 0 999 y"),
    ("TestUnreliableOneKey3A", {}, {"Append 50": None}, "4 missing element x 4 9 y"),
    ("TestUnreliableOneKey3A", {}, {"Get": lambda value: value + "x 2 0 y"}, "duplicate element x 2 0 y"),
    ("TestUnreliableOneKey3A", {}, {"Get": swapped}, "wrong order for element x 0 1 y"),
    ("TestOnePartition3A", {}, {"is_alive 1": False}, "Put in minority completed"),
    ("TestOnePartition3A", {}, {"is_alive 2": False}, "Get in minority completed"),
    ("TestOnePartition3A", {}, {"is_alive 3": True}, "Put did not complete"),
    ("TestOnePartition3A", {}, {"is_alive 4": True}, "Get did not complete"),
    ("TestSnapshotSize3B", {"SnapshotSize": 500}, {"SnapshotSize": 501}, "snapshot too large (501 > 500)"),
    ("TestBasic", {"Query 24": lambda config: Config(config.Num)}, {"Query 24": lambda config: Config(config.Num + 1)}, "Move should increase Config.Num"),
    ("TestBasic", {}, {"Query 34": lambda config: replace(config, Shards=[503] * 10)}, "expected shard 5 on gid 504 actually 503"),
    ("TestBasic", owners("1", "1", "1", first=35), owners("2", "1", "1", first=35), "non-minimal transfer after Join()s"),
    ("TestBasic", owners("0", "0", "2", first=35), owners("1", "1", "2", first=35), "non-minimal transfer after Leave()s"),
    ("TestMulti", {"Query 6": Config(1, [11])}, {"Query 6": Config(1, [10])}, "non-minimal transfer after Join()s"),
    ("TestMulti", owners("1", "1", "1", first=5), owners("1", "1", "2", first=5), "non-minimal transfer after Leave()s"),
    ("TestMulti", {}, {"Leader": None}, "Leader not found"),
    ("TestMinimalAgain", owners("1111122222", "1113333222", "2233333222"), owners("1111122222", "1133333222"), "non-minimal transfer after Join()s"),
    ("TestMinimalAgain", {}, owners("1111122222", "1111222333"), "non-minimal transfer after Join()s"),
    ("TestMinimalAgain", owners("1111122222", "1111322233", "2233322233"), owners("1111122222", "1111122233", "2233322233"), "non-minimal transfer after Leave()s"),
    ("TestMinimalAgain", {}, owners("1111122222", "1113333222", "2223333322"), "non-minimal transfer after Leave()s"),
    ("TestStaticShards", {}, {"acquire 5": False}, "expected 5 completions with one shard dead; got 4"),
    ("TestStaticShards", {}, {"acquire 6": True}, "expected 5 completions with one shard dead; got 6"),
    ("TestRejection5A", {}, {"acquire 5": False}, "expected 5 completions from a group that owns 5 shards; got 4"),
    ("TestRejection5A", {}, {"acquire": True}, "expected 5 completions from a group that owns 5 shards; got 10"),
    ("TestChallenge1Delete", {"saved_bytes": 117_000}, {"saved_bytes": 117_001}, "snapshot + persisted Raft state are too big: 117001 > 117000"),
]  # fmt: skip


@pytest.mark.parametrize("test", TESTS | STEPS)
def test_lab_test_takes_its_released_steps(test):
    steps = str(DryRun(test))
    released = STEPS.get(test)
    assert steps == released, f"if this change is intended, the line for steps.txt is:\n{test}: {steps}"


@pytest.mark.parametrize(("test", "within", "beyond", "message"), LIMITS, ids=[f"{row[0]}: {row[3]}" for row in LIMITS])
def test_check_passes_within_its_limit_and_fails_beyond_it(test, within, beyond, message):
    DryRun(test, within)
    with pytest.raises(LabFailure, match=f"^{re.escape(message)}"):
        DryRun(test, beyond)


def test_new_term_without_a_failure_is_only_a_warning():
    calls = DryRun("TestInitialElection2A", {"checkTerms 2": 2}).calls
    assert ".print('warning: term changed even though there were no failures')" in calls


@pytest.mark.parametrize("test", ["TestConcurrentStarts2B", "TestCount2B"])
def test_cluster_gets_three_seconds_before_each_further_attempt(test):
    assert DryRun(test, refusals(2)).calls.count(".sleep(3)") == 2


@pytest.mark.parametrize(("leader", "follower"), [(2, 3), (4, 2)])
def test_backup_disconnects_a_follower_of_the_second_leader(leader, follower):
    calls = DryRun("TestBackup2B", {"checkOneLeader 2": leader}).calls
    assert [call for call in calls if call.startswith(".disconnect")][5] == f".disconnect({follower})"


@pytest.mark.parametrize(("answers", "pause"), [({"Start": REFUSED}, 0.079), ({"nCommitted": (0, None)}, 0.2)])
def test_client_of_churn_pauses_without_progress(answers, pause):
    assert f".sleep({pause})" in DryRun("TestReliableChurn2C", answers).calls
