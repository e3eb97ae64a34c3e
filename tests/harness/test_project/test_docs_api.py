"""Each method of `cfg` in docs/api.md works in each lab for which the page promises it."""

import re

import pytest

from conftest import REPOSITORY
from support.course.own_lab_example import FILES, write_example

EVERY_LAB = """
def test_methods_of_every_lab(make_config):
    with make_config(3) as cfg:
        cfg.begin("Test: the manual")
        cfg.setunreliable(True)
        cfg.setlongreordering(True)
        cfg.sleep(1 + cfg.rng.random())
        assert cfg.seconds() >= 1
        assert cfg.bytesTotal() >= cfg.rpcTotal() >= 0
        cfg.end()


def test_failure(make_config):
    with make_config(3) as cfg:
        cfg.fail("failed on purpose", "with facts")
"""

SERVERS = """
def test_methods_for_servers(make_config):
    with make_config(3) as cfg:
        for group in [cfg.groups[0], cfg.controller] if PART == "4B" else [cfg]:
            cfg.sleep(1)
            group.crash1(0)
            group.start1(0)
            assert group.rpcCount(0) == 0
            assert group.connected[0] == (PART == "4B" and group in cfg.groups)
            group.disconnect(1)
            assert not group.connected[1]
            group.connect(1)
            assert group.connected[1]
            group.partition([0, 1], [2])
"""

CLERKS = """
def test_clerk_reaches_disconnected_servers(make_config):
    with make_config(3) as cfg, cfg.scenario as scenario:
        scenario.one_group()
        client = scenario.new_client()
        client.read("a")
        group = cfg.groups[0] if PART == "4B" else cfg
        for i in range(3):
            group.disconnect(i)
        cfg.sleep(0.1)
        before = sum(map(group.rpcCount, range(3)))
        scenario.begin(client.read, "a")
        cfg.sleep(1)
        assert sum(map(group.rpcCount, range(3))) > before
        scenario.finish()
"""

RAFT = """
def test_methods_for_raft(make_config):
    with make_config(3, snapshot=True) as cfg:
        leader = cfg.checkOneLeader()
        index = cfg.one("x", expectedServers=3, retry=True)
        assert cfg.GetState(leader) == cfg.rafts[leader].GetState() == (cfg.checkTerms(), True)
        assert cfg.nCommitted(index) == (3, "x")
        assert cfg.wait(index, 3, startTerm=-1) == "x"
        assert cfg.wait(index + 1, 3, startTerm=0) == -1
        assert cfg.LogSize() > 0
        cfg.disconnect(leader)
        cfg.checkNoLeader()
"""

OWN_LAB = """
def test_methods_of_an_own_lab(make_config):
    with make_config(3) as cfg:
        client = cfg.make_client()
        cfg.disconnect_client(client)
        assert not client.store(0)
        cfg.connect_client(client, [0])
        assert client.store(0) and not client.store(1)
        assert cfg.servers[0].read() == "x"
        cfg.disconnect(0)
        assert not client.store(0)
        cfg.crash1(0)
        assert cfg.servers[0] is None
        group = cfg.add_group(2)
        client.use(group.ends_for(client))
        assert client.store(1) and group.servers[1].read() == "x"
"""

CLIENT = """
class Client:
    def __init__(self, ends):
        self.use(ends)

    def use(self, ends):
        self.ends = ends

    def store(self, i):
        return self.ends[i].Call("Replica.Store", StoreArgs(1, "x"), StoreReply())


def MakeClient(ends):
    return Client(ends)
"""


def test_each_documented_method_is_used() -> None:
    page = (REPOSITORY / "docs/api.md").read_text()
    tables = re.findall(r"^\| call \| effect \|\n((?:\|.*\n)+)", page, re.MULTILINE)
    method = re.compile(r"\b(?:cfg|group)\.(\w+)")
    for table, source in zip(tables, [EVERY_LAB, SERVERS, RAFT, OWN_LAB], strict=True):
        assert set(method.findall(table)) <= set(method.findall(source))


def assert_methods_work(lab, file: str, source: str) -> None:
    (lab.pytester.path / file).write_text(source)
    result = lab.run_as_given(file, "--sim", "--seed=1")
    result.assert_outcomes(failed=1, passed=source.count("\ndef test_") - 1)
    result.stdout.fnmatch_lines(["failed on purpose*with facts*"])


@pytest.mark.parametrize(
    ("part", "package"), [("2D", "raft"), ("3B", "kvraft"), ("4A", "shardctrler"), ("4B", "shardkv")]
)
def test_methods_work(lab, part: str, package: str) -> None:
    header = f"import pytest\nimport {package}.config\nPART = {part!r}\npytestmark = getattr(pytest.mark, PART)\n"
    assert_methods_work(lab, "test_api.py", header + EVERY_LAB + SERVERS + (RAFT if package == "raft" else CLERKS))


def test_methods_work_in_an_own_lab(lab) -> None:
    folder = lab.pytester.path
    write_example(folder)
    (folder / "backup.py").write_text(FILES["backup.py"] + CLIENT)
    (folder / "lab.toml").write_text(FILES["lab.toml"].replace("[lab]", '[lab]\nclient = "MakeClient"'))
    assert_methods_work(lab, "test_backup.py", 'PART = "A"\n' + EVERY_LAB + SERVERS + OWN_LAB)
