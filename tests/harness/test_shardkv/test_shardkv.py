"""Tests of lab 4's harness and reference solutions: the lab's words, each check, and the ends between groups."""

from __future__ import annotations

import random
import re
import shutil
import warnings
from pathlib import Path

import pytest

from conftest import needs_fork
from labrun import HOME, TESTS
from labrun.catalog.lab4 import CONTROLLER_LAB, SHARDED_LAB
from labrun.isolated.judge import trial as isolated_run
from labrun.isolated.judge.trial import IsolatedTrial
from labrun.solution.locate import find
from labrun.solution.solutions import Solutions
from labrun.trials.virtual_time import VirtualTrial
from shardctrler.api import Config, NShards
from shardctrler.common import JoinArgs, LeaveArgs, MoveArgs
from shardctrler.server import changed
from shardkv.api import key2shard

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


def run(test, *, file=None, kind=VirtualTrial, seed=1, **folders):
    """Run a test with the reference solutions, or with `folders` by package. Return what it printed."""
    lab = CONTROLLER_LAB if test in STEPS_OF_4A else SHARDED_LAB
    pieces = [find(str(folders.get(piece.package, piece.default)), HOME, piece) for piece in lab.pieces]
    lines = []
    with warnings.catch_warnings():
        warnings.simplefilter("error")  # such as a leak
        kind(Solutions.of(*pieces), file or TESTS / lab.parts[0].file, test, seed, lines.append).run()
    return lines


def reference_with(folder: Path, package: str, old: str, new: str) -> dict[str, Path]:
    """Copy a reference solution, replace a text in its server, and return the argument for `run`."""
    for name in ("server.py", "client.py", "common.py"):
        shutil.copy(HOME / package / name, folder)
    source = (folder / "server.py").read_text()
    assert source.count(old) == 1
    (folder / "server.py").write_text(source.replace(old, new))
    return {package: folder}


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
    "test", [test if test == "TestJoinLeave" else pytest.param(test, marks=pytest.mark.slow) for test in BANNERS]
)
def test_reference_service_passes(test: str) -> None:
    assert run(test) == [f"Test: {BANNERS[test]}", "  ... Passed"]


@pytest.mark.slow
@pytest.mark.parametrize("package", ["shardctrler", "shardkv"])
def test_plain_piece_works_with_the_other_reference(package: str) -> None:
    assert run("TestSnapshot", **{package: PLAIN / package})[-1] == "  ... Passed"


@pytest.mark.parametrize("test", ["TestMinimalAgain", pytest.param("TestMissChange", marks=pytest.mark.slow)])
def test_isolated_servers_pass(test: str) -> None:
    assert run(test, kind=IsolatedTrial)[-1] == "  ... Passed"


@pytest.mark.slow
def test_isolated_server_ignores_a_reply_that_arrives_after_kill() -> None:
    """With this seed, such a reply reaches server 2 during clean-up."""
    run("TestChallenge2Partial", kind=IsolatedTrial, seed=3)


@needs_fork
def test_hang_lists_the_same_threads_with_isolated_servers(tmp_path: Path) -> None:
    file = tmp_path / "test_hang.py"
    file.write_text(HANG)
    lists = []
    for kind in (VirtualTrial, IsolatedTrial):
        pieces = [find(piece.default, HOME, piece) for piece in SHARDED_LAB.pieces]
        trial = kind(Solutions.of(*pieces), file, "TestHang", 1, lambda line: None)
        with pytest.raises(AssertionError, match="has not returned"):
            trial.run()
        threads = [step.split(None, 2)[2] for step in trial.trial.events if step.kind == "thread"]
        lists.append([line for line in threads if "server 3" in line])
        assert not any("MainThread" in line for line in threads)
        assert threads[-1].endswith("threads at places where all servers of their group have one")
    assert any(line.startswith("server 3 applier: in ShardKV.applier") for line in lists[1])
    assert {line.partition(",")[0] for line in lists[0]} == {line.partition(",")[0] for line in lists[1]}


def test_skeleton_of_the_controller_fails_at_once() -> None:
    with pytest.raises(AssertionError, match=r"^wanted 1 groups, got 0: Query returned Config\(Num=0"):
        run("TestBasic", shardctrler="shardctrler/skeleton")
    with pytest.raises(AssertionError, match="^wanted 2 groups, got 0"):
        run("TestMinimalAgain", shardctrler="shardctrler/skeleton")


@pytest.mark.parametrize(
    ("old", "new", "test", "message"),
    [
        ("config.Groups.pop(gid, None)", "config.Groups.pop(2, None)", "TestBasic", "missing group 2"),
        ("None)\n            balance(config)", "None)", "TestBasic", r"shard \d -> invalid group 1"),
        ("if room.get(gid, 0) > 0:", "if room.get(gid, 0) > 0 and gid == 3:", "TestMinimalAgain", "non-minimal"),
        (
            "config.Groups.update(op.Servers)\n            balance(config)",
            "config.Groups.update(op.Servers)\n            config.Shards = [1] * NShards",
            "TestBasic",
            "max 10 too much larger than min 0",
        ),
        (
            "update(op.Servers)",
            "update({gid: names[::-1] for gid, names in op.Servers.items()})",
            "TestBasic",
            r"wrong servers for gid 1: \[z y x\]\n",
        ),
        ("args.Num if args.Num < len(self.configs) else -1", "-1", "TestBasic", "Num wrong"),
        (
            "config.Shards[op.Shard] = op.GID",
            "config.Shards[op.Shard] = 503",
            "TestBasic",
            "expected shard 5 on gid 504 actually 503",
        ),
        ("config.Shards[op.Shard] = op.GID", "return Config(old.Num)", "TestBasic", "Move should increase Config.Num"),
        ("[Config()]", "[Config(0, [0])]", "TestBasic", "Query must return a Config with a list of 10 gids as Shards"),
        ("changed(self.configs[-1], op))", "self.dead.wait())", "TestBasic", r"Join\(.*\) has not returned"),
    ],
)
def test_each_check_of_4a_can_fail(tmp_path: Path, old: str, new: str, test: str, message: str) -> None:
    with pytest.raises(AssertionError, match=f"^{message}"):
        run(test, **reference_with(tmp_path, "shardctrler", old, new))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "test", "message"),
    [
        ("0 < self.maxraftstate * FULL <", "False and 0 <", "TestSnapshot", r"persister.RaftStateSize\(\) \d+, but"),
        ("0 < self.maxraftstate * FULL <", "500 <", "TestJoinLeave", "maxraftstate is -1, but snapshot is non-empty!"),
        (
            "self.Shards.get(shard) if self.owner(shard) == self.Gid else None",
            "self.Shards.get(shard, Shard())",
            "TestRejection5A",
            r"Get\(\d\): expected:\n[\w-]{20}\nreceived:\n",
        ),
        (
            "e.Encode(self.state)",
            "e.Encode(self.state)\n            e.Encode(self.state)",
            "TestChallenge1Delete",
            r"snapshot \+ persisted Raft state are too big: \d+ > 117000\n",
        ),
    ],
)
def test_each_check_of_4b_can_fail(tmp_path: Path, old: str, new: str, test: str, message: str) -> None:
    with pytest.raises(AssertionError, match=f"^{message}"):
        run(test, **reference_with(tmp_path, "shardkv", old, new))


def test_server_that_was_shut_down_sends_nothing(tmp_path: Path) -> None:
    """The server asks the controller in StartServer, and then in a thread that ignores Kill, which is no leak."""
    poll = (
        "self.mck.Query(-1)\n"
        "        mck = MakeCtrlerClerk(ctrlers)\n"
        "        threading.Thread(target=lambda: [mck.Query(0) and time.sleep(0.05) for _ in range(10**6)]).start()\n"
        "        self.dead ="
    )
    service = reference_with(tmp_path, "shardkv", "self.dead =", f"import time\n        {poll}")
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
    run("TestOwn", file=own_test(tmp_path, body), **service)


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


def test_reference_balances_with_the_fewest_moves() -> None:
    rng, config = random.Random(1), Config()
    for _ in range(2000):
        gids = rng.sample(range(1, 15), rng.randint(1, 4))
        if config.Groups and rng.random() < 0.3:
            config = changed(config, MoveArgs(rng.randrange(NShards), rng.choice(list(config.Groups))))
            continue
        op = JoinArgs({gid: ["a"] for gid in gids}) if rng.random() < 0.5 else LeaveArgs(gids)
        old, config = config, changed(config, op)
        if not config.Groups:
            continue
        counts = sorted(map(config.Shards.count, config.Groups))
        assert sum(counts) == NShards
        assert counts[-1] - counts[0] <= 1
        most_that_stay = sum(map(min, counts, sorted(map(old.Shards.count, config.Groups))))
        assert sum(a == b for a, b in zip(old.Shards, config.Shards, strict=True)) == most_that_stay
