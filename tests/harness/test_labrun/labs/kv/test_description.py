"""Tests of courses with a lab 3 of their own, and of students with a module `kvraft`: both precede the lab's."""

from pathlib import Path

import pytest

from conftest import QUICK_TEST, REPOSITORY, Lab
from labrun import TESTS
from labrun.labs.kv import description as lab3
from labrun.solution.lab_of_tests import lab_of_name
from labrun.solution.package_names import own_packages
from support.fork_server import run_module

OWN_LAB_3 = """
import pytest
from kvraft.store import SERVERS

pytestmark = getattr(pytest.mark, "3A")

def TestStore3A(make_config):
    with make_config(SERVERS) as cfg:
        assert cfg.raft(SERVERS - 1) is not None
        cfg.checkTerms()
"""
HOWS = [
    "--trials=1",
    "--sim",
    *(pytest.param(how, marks=pytest.mark.release) for how in ("--isolate", "--isolate --sim")),
]


@pytest.mark.parametrize("how", HOWS)
def test_course_keeps_its_package_and_its_tests(lab: Lab, how: str) -> None:
    lab.solution("", "kvraft/__init__.py")
    lab.solution("SERVERS = 2", "kvraft/store.py")
    lab.solution(QUICK_TEST, "tests/test_2a.py")
    lab.solution(OWN_LAB_3, "tests/test_3a.py")
    done = run_module("pytest", "-k", "Store or Other", *how.split())
    assert "2 passed, 1 deselected" in done.stdout, done.stdout


@pytest.mark.parametrize("how", HOWS)
def test_student_keeps_a_module_called_kvraft(lab: Lab, how: str) -> None:
    lab.solution("from raft.raft import Make", "mine/kvraft.py")
    lab.solution("from kvraft import Make", "mine/raft.py")
    lab.run_quick("--raft=mine", *how.split()).assert_outcomes(passed=2)


def test_service_for_the_lab_is_no_package_of_its_own(tmp_path: Path) -> None:
    assert not own_packages([REPOSITORY, tmp_path])
    (tmp_path / "kvraft").mkdir()
    (tmp_path / "kvraft/server.py").write_text("from kvraft.api import Make")
    assert not own_packages([tmp_path])
    (tmp_path / "kvraft/api.py").write_text("Make = None")
    assert own_packages([tmp_path])


@pytest.mark.parametrize(
    ("test", "body", "needs"),
    [
        ("TestMine3A", "cfg.one(1, 3, True)", False),
        ("TestMine3A", "cfg.makeClient(cfg.All()), cfg.checkOneLeader()", True),
        ("TestMine3B", "helper(cfg)", True),
        ("TestMine2A", "cfg.makeClient(cfg.All())", False),
    ],
)
def test_service_is_made_for_tests_that_use_it(tmp_path: Path, test: str, body: str, needs: bool) -> None:
    file = tmp_path / "test_mine.py"
    file.write_text(f"def {test}(make_config):\n    cfg = make_config(3)\n    {body}\n")
    assert (lab_of_name(test, [file]) is lab3.LAB) is needs
    assert lab_of_name("TestBasic3A", [file]) is lab3.LAB
    assert lab_of_name("TestBasic3A", [file, TESTS / "test_3a.py"]) is lab3.LAB
