"""Tests that the exit status, the terminal, JUnit and --report agree on the outcome of a test."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

pytestmark = pytest.mark.quick

SOURCE = """
import pytest

@pytest.fixture
def untidy():
    yield
    raise ValueError("no broom")

@pytest.mark.xfail
def test_xfail(make_config):
    make_config(1).fail("not written yet")

@pytest.mark.xfail
def test_xpass(make_config):
    make_config(1).end()

@pytest.mark.xfail(strict=True)
def test_strict(make_config):
    make_config(1).end()

def test_teardown(make_config, untidy):
    make_config(1).end()

async def test_coroutine(make_config):
    make_config(1).end()

def TestGenerator(make_config):
    yield make_config(1).end()

def test_failing_subtest(make_config, subtests):
    with make_config(1) as cfg:
        for servers in (1, 2, 1):
            with subtests.test(servers=servers):
                assert cfg.n == servers

def test_skip_after_subtest(make_config, subtests):
    with subtests.test():
        assert False
    pytest.skip()

def test_after_subtest(make_config, subtests):
    with make_config(1) as cfg:
        with subtests.test():
            assert cfg.n == 2
        cfg.fail("a hidden run explains this")
"""


@pytest.mark.parametrize("workers", ["-n0", pytest.param("-n1", marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("test", "last_line", "outcomes"),
    [
        ("test_xfail", "1 xfailed", []),
        ("test_xpass", "1 xpassed", ["passed"]),
        ("test_strict", "1 failed", ["failed"]),
        ("test_teardown", "1 passed, 1 error", ["failed"]),
        ("test_coroutine", "1 failed", ["failed"]),
        ("TestGenerator", "1 failed", ["failed"]),
        ("test_failing_subtest", "2 failed", ["failed"]),
        ("test_skip_after_subtest", "2 failed", ["failed"]),
        ("test_after_subtest", "2 failed", ["failed"]),
    ],
)
def test_all_outputs_agree(lab, workers, test, last_line, outcomes):
    options = ["--sim", "-ra", "--report=out", "--junitxml=out.xml", workers]
    result = lab.run_quick(f"test_quick.py::{test}", *options, source=SOURCE)
    records = json.loads(Path("out/results.json").read_text())["trials"]
    junit_tags = {element.tag for element in ElementTree.parse("out.xml").iter()}
    assert f"= {last_line} in " in result.outlines[-1]
    assert [record["outcome"] for record in records] == outcomes
    assert result.ret == bool(junit_tags & {"failure", "error"}) == ("failed" in outcomes)
