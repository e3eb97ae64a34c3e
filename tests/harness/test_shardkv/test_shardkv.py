"""Tests of lab 4's harness and reference solutions: whole trials, and the ends between groups."""

import re
import warnings
from pathlib import Path

import pytest

from conftest import needs_fork
from labrun import HOME, TESTS
from labrun.labs.shards.description import CONTROLLER_LAB, SHARDED_LAB
from labrun.run.isolated.judge import run as isolated_run
from labrun.run.trial_settings import TrialSettings
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
from shardkv.api import key2shard
from support.changes import write_service
from support.virtual_trials import run_failing, run_or_raise

pytestmark = pytest.mark.quick

BANNERS = {
    "TestStaticShards": "static shards ...",
    "TestRejection5A": "rejection of foreign keys ...",
    "TestJoinLeave": "join then leave ...",
    "TestSnapshot": "snapshots, join, and leave ...",
    "TestMissChange": "servers miss configuration changes...",
    "TestConcurrent1": "concurrent puts and configuration changes...",
    "TestConcurrent2": "more concurrent puts and configuration changes...",
    "TestConcurrent3": "concurrent configuration change and restart...",
    "TestUnreliable1": "unreliable 1...",
    "TestUnreliable2": "unreliable 2...",
    "TestUnreliable3": "unreliable 3...",
    "TestChallenge1Delete": "shard deletion (challenge 1) ...",
    "TestChallenge2Unaffected": "unaffected shard access (challenge 2) ...",
    "TestChallenge2Partial": "partial migration shard access (challenge 2) ...",
}
STEPS_OF_4A = {"TestBasic": 6, "TestMulti": 5, "TestMinimalAgain": 1}
HANG = """
def TestHang(make_config):
    with make_config(3) as cfg:
        ck = cfg.makeClient()
        cfg.join(0)
        cfg.ShutdownServer(0, 1)
        cfg.ShutdownServer(0, 2)
        ck.Put("a", "b")
"""
PLAIN = TESTS / "harness/staff/solutions/plain_shards"


@pytest.fixture(autouse=True, scope="module")
def fork_server():
    yield
    isolated_run.close()


def run(test, *, file=None, isolate=False, seed=1, **folders):
    """Run a test with the reference solutions, or with `folders` by package. Return what it printed."""
    lab = CONTROLLER_LAB if test in STEPS_OF_4A else SHARDED_LAB
    pieces = [find(str(folders.get(piece.package, piece.default)), HOME, piece) for piece in lab.pieces]
    lines = []
    with warnings.catch_warnings():
        warnings.simplefilter("error")  # such as a leak
        settings = TrialSettings(Solutions.of(*pieces), file or TESTS / lab.parts[0].file, test, seed, isolate=isolate)
        run_or_raise(settings, out=lines.append)
    return lines


def own_test(folder: Path, body: str) -> Path:
    file = folder / "test_own.py"
    file.write_text(f"def TestOwn(make_config):\n    with make_config(3) as cfg:\n{body}")
    return file


def test_all_tests_of_the_lab_are_listed_here() -> None:
    assert re.findall(r"def (Test\w+)", (TESTS / "test_4b.py").read_text()) == list(BANNERS)
    assert re.findall(r"def (Test\w+)", (TESTS / "test_4a.py").read_text()) == list(STEPS_OF_4A)


@pytest.mark.parametrize("test", STEPS_OF_4A)
def test_reference_controller_passes(test: str) -> None:
    assert run(test)[1::2] == ["  ... Passed"] * STEPS_OF_4A[test]


@pytest.mark.parametrize(
    "test",
    [
        test if test == "TestJoinLeave" else pytest.param(test, marks=[pytest.mark.ci, pytest.mark.slow])
        for test in BANNERS
    ],
)
def test_reference_service_passes(test: str) -> None:
    assert run(test) == [f"Test: {BANNERS[test]}", "  ... Passed"]


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("package", ["shardctrler", "shardkv"])
def test_plain_piece_works_with_the_other_reference(package: str) -> None:
    assert run("TestSnapshot", **{package: PLAIN / package})[-1] == "  ... Passed"


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("test", ["TestMinimalAgain", "TestMissChange"])
def test_isolated_servers_pass(test: str) -> None:
    assert run(test, isolate=True)[-1] == "  ... Passed"


@pytest.mark.release
@needs_fork
def test_hang_lists_the_same_threads_with_isolated_servers(tmp_path: Path) -> None:
    file = tmp_path / "test_hang.py"
    file.write_text(HANG)
    lists = []
    for isolate in (False, True):
        pieces = [find(piece.default, HOME, piece) for piece in SHARDED_LAB.pieces]
        settings = TrialSettings(Solutions.of(*pieces), file, "TestHang", 1, isolate=isolate)
        result = run_failing(settings, match="has not returned")
        threads = [step.split(None, 2)[2] for step in result.trial.events if step.kind == "thread"]
        # The two runs differ, and so do the requests for votes that are under way at their ends.
        lists.append([line for line in threads if "server 3" in line and "askForVote" not in line])
        assert not any("MainThread" in line for line in threads)
        assert threads[-1].endswith("more threads, at lines where each server of its group waits")
    assert any(line.startswith("server 3 applier: in ShardKV.applier") for line in lists[1])
    assert {line.partition(",")[0] for line in lists[0]} == {line.partition(",")[0] for line in lists[1]}


def test_skeleton_of_the_controller_fails_at_once() -> None:
    with pytest.raises(AssertionError, match=r"^wanted 1 groups, got 0: Query returned Config\(Num=0"):
        run("TestBasic", shardctrler="shardctrler/skeleton")
    with pytest.raises(AssertionError, match="^wanted 2 groups, got 0"):
        run("TestMinimalAgain", shardctrler="shardctrler/skeleton")


def test_server_that_was_shut_down_sends_nothing(tmp_path: Path) -> None:
    """The server asks the controller in StartServer, and then in a thread that ignores Kill, which is no leak."""
    poll = (
        "self.mck.Query(-1)\n"
        "        mck = MakeCtrlerClerk(ctrlers)\n"
        "        threading.Thread(target=lambda: [mck.Query(0) and time.sleep(0.05) for _ in range(10**6)]).start()\n"
        "        self.dead ="
    )
    service = write_service(tmp_path, "shardkv", {"self.dead =": f"import time\n        {poll}"})
    body = """
        for g in range(3):
            cfg.ShutdownGroup(g)
        for i in range(3):
            cfg.controller.ShutdownServer(i)
        cfg.sleep(0.2)
        before = cfg.rpcTotal()
        cfg.sleep(1)
        assert cfg.rpcTotal() == before
"""
    run("TestOwn", file=own_test(tmp_path, body), shardkv=service.parent)


def test_make_end_has_one_end_for_each_name(tmp_path: Path) -> None:
    body = """
        import pytest
        from shardkv.common import GetArgs, GetReply

        make_end = cfg.groups[0].servers[0].make_end
        assert make_end("server-101-0") is make_end("server-101-0") is not make_end("server-101-1")
        cfg.ShutdownServer(1, 0)
        assert not make_end("server-101-0").Call("ShardKV.Get", GetArgs("a"), GetReply())
        cfg.StartServer(1, 0)
        assert make_end("server-101-0").Call("ShardKV.Get", GetArgs("a"), GetReply())
        assert not make_end("unknown").Call("ShardKV.Get", GetArgs("a"), GetReply())
        with pytest.raises(TypeError, match="the name of one server"):
            make_end(101)
"""
    run("TestOwn", file=own_test(tmp_path, body))


def test_reference_keeps_its_data_while_no_group_has_joined(tmp_path: Path) -> None:
    body = """
        ck = cfg.makeClient()
        cfg.join(0)
        ck.Put("a", "1")
        cfg.leave(0)
        cfg.join(1)
        ck.check("a", "1")
"""
    run("TestOwn", file=own_test(tmp_path, body))


@pytest.mark.ci
def test_one_process_runs_several_trials_on_real_threads(lab) -> None:
    source = """
import pytest

@getattr(pytest.mark, "4B")
def TestOwn(make_config):
    with make_config(3) as cfg:
        cfg.makeClient()
"""
    lab.run_quick("-m", "4B", "-k", "TestOwn", "--trials", 2, source=source).assert_outcomes(passed=2)


def test_key2shard_takes_the_first_byte() -> None:
    assert [key2shard(key) for key in ("", "0", "1", "2", "29", "é")] == [0, 8, 9, 0, 0, 0xC3 % 10]
