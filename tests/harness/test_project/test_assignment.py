"""Tests that the assignment (docs/assignment.md, kvraft.md and shardkv.md) is in step with the lab's tests."""

import inspect
import re
import runpy
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

import pytest

import labrpc
from conftest import REPOSITORY
from kvraft import config as service_config
from kvraft import workload
from labgrade.__main__ import main
from labrpc.harness.config import KILL_PATIENCE
from labrun import TESTS
from labrun.installation.labs import PARTS
from labrun.labs.kv import description as lab3
from labrun.labs.raft import description as lab2
from labrun.labs.shards import description as lab4
from raft import config

PAGES = ("assignment.md", "kvraft.md", "shardkv.md")


def read_assignment(folder: Path = REPOSITORY) -> str:
    return "\n".join(page.read_text() for name in PAGES if (page := folder / "docs" / name).exists())


def section_of(part: str) -> str:
    return read_assignment().partition(f"\n## Part {part}: ")[2].partition("\n## ")[0]


def rows_of(part: str) -> list[tuple[str, str, str]]:
    """Return the name, the number of servers and the description of each test in a part's table."""
    return re.findall(r"^\| `(Test\w+)` \| (\d+) \| (.+) \|$", section_of(part), re.MULTILINE)


def load_tests_of(part: str) -> dict[str, Any]:
    return runpy.run_path(str(TESTS / PARTS[part].file))


def lab_tests_of(part: str) -> dict[str, Callable[..., None]]:
    return {name: test for name, test in load_tests_of(part).items() if name.startswith("Test")}


class ClusterRequested(Exception):
    """Ends a lab test at its call of make_config."""


def requested_cluster(test: Callable[..., None]) -> dict[str, Any]:
    """Return the arguments of a test's call of make_config."""

    def make_config(servers: int, **options: object) -> NoReturn:
        raise ClusterRequested({"servers": servers, **options})

    with pytest.raises(ClusterRequested) as requested:
        test(make_config)
    return requested.value.args[0]


@pytest.mark.parametrize("part", [part.name for part in (*lab2.LAB.parts, *lab3.LAB.parts)])
def test_part_describes_each_of_its_tests_in_order(part: str) -> None:
    described = [(name, int(servers)) for name, servers, _ in rows_of(part)]
    assert described == [(name, requested_cluster(test)["servers"]) for name, test in lab_tests_of(part).items()]
    assert re.findall(r"^\*\*(\w+)\*\*", section_of(part), re.MULTILINE) == ["Build", "Read", "Limits", "Traps"]


def test_part_4a_describes_each_of_its_tests_in_order() -> None:
    assert re.findall(r"^\| `(Test\w+)` \|", section_of("4A"), re.MULTILINE) == list(lab_tests_of("4A"))


def test_part_4b_describes_each_of_its_tests_with_its_limit_and_network() -> None:
    rows = re.findall(r"^\| `(Test\w+)` \| (-?\d+) \| (.+) \|$", section_of("4B"), re.MULTILINE)
    clusters = {name: requested_cluster(test) for name, test in lab_tests_of("4B").items()}
    assert [(name, int(limit)) for name, limit, _ in rows] == [
        (n, c.get("maxraftstate", -1)) for n, c in clusters.items()
    ]
    unreliable = [name for name, _, text in rows if "unreliable" in f"{name} {text}".lower()]
    assert unreliable == [name for name, cluster in clusters.items() if cluster.get("unreliable")]
    challenges = section_of("4B").partition("### The challenges")[2]
    assert tuple(re.findall(r"`(Test\w+)`", challenges)) == lab4.SHARDED_LAB.optional_tests


def test_limits_of_lab_4_match_the_code() -> None:
    controller, groups = (" ".join(section_of(part).split()) for part in ("4A", "4B"))
    assert f"must return within {service_config.PATIENCE:g} s" in controller
    assert f"must return within {service_config.PATIENCE:g} s" in groups
    limit = re.search(r"limit = (.*)", inspect.getsource(lab_tests_of("4B")["TestChallenge1Delete"]))[1]
    assert f"may save {eval(limit):,} bytes" in groups


def test_assignment_names_no_other_test() -> None:
    named = set(re.findall(r"\bTest[A-Z]\w+", read_assignment()))
    assert named == {name for part in PARTS for name in lab_tests_of(part)}


@pytest.mark.parametrize("part", [part.name for part in lab3.LAB.parts])
def test_workloads_have_the_described_clients_and_faults(part: str, monkeypatch: pytest.MonkeyPatch) -> None:
    words = {"unreliable": "unreliable network", "partitions": "partitions", "crash": "restarts"}
    descriptions = {name: description for name, _, description in rows_of(part)}
    monkeypatch.setattr(workload, "GenericTest", lambda *arguments, **options: calls.append(options))
    generic = {name: test for name, test in lab_tests_of(part).items() if "GenericTest" in test.__code__.co_names}
    assert generic
    for name, test in generic.items():
        calls: list[dict[str, Any]] = []
        test(None)
        (options,) = calls
        assert re.search(rf"\b{options['clients']} client", descriptions[name]), name
        assert {fault for fault, word in words.items() if word in descriptions[name]} == words.keys() & options, name


def test_limits_match_the_code() -> None:
    text = " ".join(read_assignment().split())
    interval = config.SnapShotInterval
    for statement in (
        f"takes more than {config.TIME_LIMIT:g} s",
        f"if one of them takes {KILL_PATIENCE:g} s",
        f"after up to {labrpc.LONG_DELAY_MS / 1000:g} s",
        f"delayed by up to {labrpc.SHORT_DELAY_MS - 1} ms",
        f"index {interval - 1}, {2 * interval - 1}, {3 * interval - 1} and so on",
        f"smaller than {load_tests_of('2D')['MAX_LOG_SIZE']:,} bytes",
        f"rounds of at least {workload.PHASE:g} s",
        f"must return within {service_config.PATIENCE:g} s",
        f"`maxraftstate` is {load_tests_of('3B')['MAXRAFTSTATE']:,} bytes",
    ):
        assert statement in text


@pytest.mark.release
def test_handout_describes_only_its_parts_also_after_an_update(tmp_path: Path) -> None:
    def check(*arguments: str, last: str) -> None:
        assert main(["handout", str(tmp_path), "--without-harness-tests", *arguments]) == 0
        parts = [part for part in PARTS if part <= last]
        text = read_assignment(tmp_path)
        assert re.findall(r"^## Part (\w+):", text, re.MULTILINE) == parts
        assert set(re.findall(r"\bTest[A-Z]\w+", text)) == {name for part in parts for name in lab_tests_of(part)}

    check("--part", "2B", last="2B")
    check("--update", last="2B")
    check("--update", "--part", "3A", last="3A")
    assert "\n## Common mistakes\n" in read_assignment(tmp_path)  # it follows the section of part 3B
    check("--update", "--part", "4A", last="4A")
    check("--update", last="4A")
    check("--update", "--part", "4B", last="4B")
