"""Tests of lab 4 in a course: its handouts, its optional tests, and courses that have a lab 4 of their own."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import REPOSITORY, Lab
from labgrade.base.policy import Grading
from labgrade.base.selection import collect, files_of_lab, notes_on_tests
from labgrade.handout.classroom import make_classroom
from labgrade.handout.contents import Handout
from labgrade.submissions.submission import look
from labrun.installation.lab_files import SOLUTIONS
from labrun.installation.version import lab_version
from labrun.labs.kv import description as lab3
from labrun.labs.raft import description as lab2
from labrun.labs.shards import description as lab4
from labrun.solution.lab_of_tests import lab_of_name, lab_of_test, part_of_test
from support.course.shard_pieces import ONE_JOIN, RAFT
from support.course.submissions import folder
from support.fork_server import run_module

OWN_LAB_4 = """
import pytest
from shardctrler.api import NShards
from shardkv import SERVERS

pytestmark = getattr(pytest.mark, "4A")

def TestBasic(make_config):
    with make_config(SERVERS) as cfg:
        assert len(getattr(cfg, "rafts")) == SERVERS < NShards

def TestOther4B(make_config):
    TestBasic(make_config)
"""
OWN_MODULES = {"shardctrler/__init__.py": "", "shardctrler/api.py": "NShards = 10", "shardkv.py": "SERVERS = 2"}


def run_python(tree: Path, *arguments: str) -> str:
    environment = {**os.environ, "PYTHONPATH": str(tree), "PYTEST_ADDOPTS": "-p no:hypothesispytest"}
    return subprocess.run(
        [sys.executable, *arguments], cwd=tree, env=environment, capture_output=True, text=True
    ).stdout


def contents(tree: Path) -> dict[str, bytes]:
    return {file.relative_to(tree).as_posix(): file.read_bytes() for file in tree.rglob("*") if file.is_file()}


# --- handouts ---


@pytest.mark.release
def test_update_adds_lab_4_to_a_handout_that_had_nothing_of_it(tmp_path: Path) -> None:
    mine, new = tmp_path / "mine", tmp_path / "new"
    Handout("3B", harness=False).make(mine)
    assert not [name for name in contents(mine) if name.startswith(("shard", "tests/test_4", "docs/shard"))]
    assert "shard" not in (mine / "pyproject.toml").read_text() + (mine / "README.md").read_text()
    (mine / "kvraft/server.py").write_text("# my service")
    assert "install it again" in Handout("4B").update(mine)[-1]
    Handout("4B", harness=False).make(new)
    assert contents(mine) == contents(new) | {"kvraft/server.py": b"# my service"}
    assert "For lab 4B, hand in the folders `raft`, `shardctrler` and `shardkv`." in (new / "README.md").read_text()
    for solution, skeleton in SOLUTIONS.items():
        assert (new / solution).read_bytes() == (REPOSITORY / skeleton).read_bytes()
    staff = [REPOSITORY / solution for solution in SOLUTIONS]
    staff += (REPOSITORY / "tests/harness/staff/solutions").rglob("*.py")
    assert not {file.read_bytes() for file in staff} & set(contents(new).values()) - {b""}


@pytest.mark.release
def test_skeleton_of_the_controller_fails_in_its_handout(tmp_path: Path) -> None:
    Handout("4A", harness=False).make(tmp_path)
    (tmp_path / "raft/raft.py").write_text(RAFT)
    output = run_python(tmp_path, "-m", "pytest", "-m", "4A", "-k", "TestBasic", "--sim")
    assert "wanted 1 groups, got 0" in output
    assert " 1 failed" in output
    assert lab_version() in run_python(
        tmp_path, "-c", "import labrun.installation.version as v; print(v.lab_version())"
    )


@pytest.mark.release
def test_own_lab_4_stays_in_an_updated_handout(tmp_path: Path) -> None:
    tree = tmp_path / "tree"
    Handout(tests=[folder(tmp_path, {"test_4a.py": OWN_LAB_4}) / "test_4a.py"], harness=False).make(tree)
    folder(tree, {"raft/raft.py": RAFT, **OWN_MODULES})
    assert Handout("2A").update(tree)[1:] == ["nothing has changed"]
    assert " 2 passed" in run_python(tree, "-m", "pytest", "-m", "4A", "--sim")


# --- optional tests ---


def test_only_challenges_with_points_are_graded(tmp_path: Path) -> None:
    grading = Grading(parts="4B", points={"TestChallenge1Delete": 5})
    tests = collect(grading)
    assert [(test, grading.worth(test)) for test in tests if "Challenge" in test] == [("TestChallenge1Delete", 5)]
    make_classroom(tmp_path, grading, tests)
    policy = json.loads((tmp_path / ".github/policy.json").read_text())
    assert policy["left_out"] == ["TestChallenge2Unaffected", "TestChallenge2Partial"]
    assert sum(policy["points"].values()) == 115


@pytest.mark.slow
@pytest.mark.parametrize(("keyword", "is_checked"), [("", False), ("Join or Challenge", True)])
def test_check_leaves_out_a_challenge_unless_it_is_named(lab: Lab, keyword: str, is_checked: bool) -> None:
    source = f"{ONE_JOIN}\ndef TestChallenge1Delete(make_config):\n    make_config(3).fail('too big')\n"
    result = lab.run_quick("--check=3", "-n=1", "-v", "-k", keyword, source=source)
    output = " ".join(result.stdout.str().split())
    assert ("optional, and not checked: TestChallenge1Delete." in output) is not is_checked
    assert is_checked or "too big" not in output


# --- a course's own lab 4 ---


@pytest.mark.parametrize("how", ["--sim", pytest.param("--isolate", marks=pytest.mark.release)])
def test_course_keeps_its_modules_markers_and_names(lab: Lab, how: str) -> None:
    folder(lab.pytester.path, {"test_shards.py": OWN_LAB_4, **OWN_MODULES})
    done = run_module("pytest", "-m", "4A", "-W", "error::pytest.PytestWarning", how)
    assert " 2 passed in " in done.stdout, done.stdout


def test_course_keeps_its_options(lab: Lab) -> None:
    conftest = "def pytest_addoption(parser):\n    parser.addoption('--shardkv', type=int)\n"
    test = (
        "def test_mine(make_config, pytestconfig):\n    make_config(pytestconfig.getoption('shardkv')).checkTerms()\n"
    )
    folder(lab.pytester.path, {"conftest.py": conftest, "test_mine.py": test})
    lab.run_as_given("--shardkv", "2", "--sim").assert_outcomes(passed=1)


@pytest.mark.parametrize("package", ["shardctrler", "shardkv"])
def test_student_keeps_a_module_with_the_name_of_a_package(lab: Lab, package: str) -> None:
    lab.solution("from raft.raft import Make", f"mine/{package}.py")
    lab.solution(f"from {package} import Make", "mine/raft.py")
    lab.run_quick("--raft=mine", "--sim").assert_outcomes(passed=2)


@pytest.mark.parametrize(
    ("markers", "body", "part", "expected"),
    [
        (["4A"], "helper(cfg)", "", lab2.LAB),
        (["4A", "3A"], "cfg.makeClient(cfg.All()).Put('k', 'v')", "3A", lab3.LAB),
        (["4A"], "cfg.makeClient(cfg.All()).Query(-1)", "4A", lab4.CONTROLLER_LAB),
        (["4A"], "join = lambda ck: ck.Join({}); join(cfg.makeClient([0]))", "4A", lab4.CONTROLLER_LAB),
        (["4A"], "import shardctrler.config; cfg.checkOneLeader()", "4A", lab4.CONTROLLER_LAB),
        (["3A"], "from kvraft import api; cfg.checkOneLeader()", "3A", lab3.LAB),
        (["4B"], "thread.join()", "", lab2.LAB),
        (["4B"], "cfg.join(0)", "4B", lab4.SHARDED_LAB),
    ],
)
def test_only_tests_that_use_lab_4_belong_to_it(tmp_path: Path, markers: list, body: str, part: str, expected) -> None:
    file = tmp_path / "test_mine.py"
    file.write_text(f"MARKERS = {markers}\ndef TestBasic(make_config):\n    cfg = make_config(3)\n    {body}\n")
    assert part_of_test(file, "TestBasic", markers) == part
    assert lab_of_test(file, "TestBasic", markers) is lab_of_name("test_mine.py::TestBasic", [file], part) is expected
    assert lab_of_name("TestBasic", [file], "4A") is lab4.CONTROLLER_LAB
    grading = Grading(parts=markers[0], tests=[str(file)])
    assert ("because test_mine.py replaces them" in "".join(notes_on_tests(grading))) is (part != markers[0])
    graded = {file.name for file in files_of_lab(grading)}
    assert (f"test_{markers[0].lower()}.py" in graded) is (part == markers[0])


def test_submission_keeps_the_path_that_a_grades_folder_has_stored(tmp_path: Path) -> None:
    (submission,) = look([folder(tmp_path / "shardkv", {"raft.py": RAFT})])
    assert submission.solution == "shardkv/raft.py"
