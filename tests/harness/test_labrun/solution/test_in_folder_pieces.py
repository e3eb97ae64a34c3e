"""Tests that pytest and the grader find the three pieces of lab 4, let them import each other, and compare them."""

from pathlib import Path

import pytest

from conftest import Lab
from labgrade.__main__ import main
from labgrade.commands import settings
from labgrade.handout.contents import Handout
from labgrade.submissions.find_solution import folder_of
from labgrade.submissions.safe_copy import Refused
from labgrade.submissions.submission import look
from labrun.explain.which_half import compare_pieces
from labrun.labs.kv.description import SERVICE
from labrun.labs.shards.description import CONTROLLER, SHARDED_LAB, SHARDED_SERVICE
from labrun.solution.locate import SolutionError, find
from support.course.grading import grades_of
from support.course.shard_pieces import ONE_JOIN, RAFT, all_pieces, piece, with_package_imports
from support.course.speedups.fixed_costs import low_fixed_costs as low_fixed_costs
from support.course.submissions import folder, zipped

pytestmark = pytest.mark.quick

BAD_CLERK = "\n\nClerk.Append = Clerk.Put\n"
LAYOUTS = {
    "usual": ({**all_pieces(), **piece("kvraft", "kvraft")}, "shardctrler", "shardkv"),
    "renamed": ({**all_pieces("b", "c"), **piece("kvraft", "a")}, "b", "c"),
    "swapped": (all_pieces("shardkv", "shardctrler"), "shardkv", "shardctrler"),
    "flat service": (all_pieces(service=""), "shardctrler", "."),
    "nested": (all_pieces("src/4a", "src/4b"), "src/4a", "src/4b"),
    "with a backup": ({**all_pieces(), **piece("shardkv", "backup")}, "shardctrler", "shardkv"),
    "syntax error": ({**all_pieces("b", "a"), **piece("shardkv", "a", server="def (")}, "b", "a"),
    "without imports": ({**all_pieces(), "shardkv/server.py": "from .main import *"}, "shardctrler", "shardkv"),
}


def graded_folder(piece, path: Path) -> str:
    (submission,) = look([path])
    return folder_of(submission.work[piece.key])


@pytest.mark.parametrize(("files", "controller", "service"), LAYOUTS.values(), ids=LAYOUTS)
def test_grader_and_options_find_the_same_folders(tmp_path: Path, files: dict, controller: str, service: str) -> None:
    folder(tmp_path, files)
    for wanted, expected in ((CONTROLLER, controller), (SHARDED_SERVICE, service)):
        assert graded_folder(wanted, tmp_path) == expected
        assert find(".", tmp_path, wanted).root == tmp_path / expected


def test_service_of_lab_3_is_found_among_the_pieces_of_lab_4(tmp_path: Path) -> None:
    folder(tmp_path, {**all_pieces("a", "b"), **piece("kvraft", "c")})
    assert graded_folder(SERVICE, tmp_path) == "c"


@pytest.mark.ci
def test_own_work_is_preferred_to_the_skeleton_in_a_whole_handout(tmp_path: Path) -> None:
    Handout("4B", harness=False).make(tmp_path)
    assert graded_folder(SHARDED_SERVICE, tmp_path) == "shardkv"
    folder(tmp_path, piece("shardkv", "work"))
    assert graded_folder(SHARDED_SERVICE, tmp_path) == "work"


@pytest.mark.parametrize(
    "files",
    [piece("shardkv", "shardkv"), piece("shardkv", ""), {**all_pieces(), "shardctrler/client.py": None}],
    ids=["missing", "flat", "incomplete"],
)
def test_grader_says_that_the_controller_is_missing(tmp_path: Path, files: dict) -> None:
    folder(tmp_path, {name: text for name, text in files.items() if text})
    with pytest.raises(Refused, match=r"there is no controller, .*: hand in the folders raft and shardctrler"):
        graded_folder(CONTROLLER, tmp_path)


def test_grader_says_that_the_raft_is_missing(tmp_path: Path) -> None:
    (ann,) = look([folder(tmp_path / "ann", {**piece("shardctrler", "a"), **piece("shardkv", "b")})])
    assert ann.reason.startswith("the folder ann holds no file that defines Make, only a/client.py")


def test_option_with_the_folder_of_another_piece_names_the_right_option(tmp_path: Path) -> None:
    folder(tmp_path, piece("shardctrler", "mine"))
    with pytest.raises(SolutionError, match="to a controller, not to a sharded service: name it with --shardctrler"):
        find("mine", tmp_path, SHARDED_SERVICE)


@pytest.mark.release
@pytest.mark.parametrize("how", ["--sim", "--trials=1", "--isolate --sim"])
def test_one_folder_has_all_pieces_and_they_import_each_other(lab: Lab, how: str) -> None:
    folder(lab.pytester.path / "mine", with_package_imports(all_pieces("a", "b"), "a", "b"))
    result = lab.run_quick("--shardkv=mine", *how.split(), source=ONE_JOIN)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["lab: --raft mine *"])


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.parametrize("how", ["--sim", "--trials=1"])
def test_import_from_lab_3_is_refused(lab: Lab, how: str) -> None:
    folder(lab.pytester.path, piece("shardkv", "mine", client="\nfrom kvraft.common import OK\n"))
    result = lab.run_quick("--shardkv=mine", how, source=ONE_JOIN)
    result.stdout.fnmatch_lines(["*client.py imports kvraft.common, but a sharded service runs without kvraft: copy *"])


@pytest.mark.release
def test_pytest_compares_only_the_own_pieces(lab: Lab) -> None:
    folder(lab.pytester.path / "mine", {**piece("shardctrler", "a"), **piece("shardkv", "b", client=BAD_CLERK)})
    result = lab.run_quick("--shardkv=mine", "--sim", "--seed=3", "--which-half", source=ONE_JOIN)
    verdict = (
        "the sharded service makes the difference: with the reference solutions for the other pieces, your controller "
        "passes 5 trials, and your sharded service fails with seed 3"
    )
    result.stdout.fnmatch_lines(["*- likely causes -*", verdict])


@pytest.mark.parametrize(
    ("failing", "verdict"),
    [
        ((), "no piece fails by itself"),
        ((CONTROLLER, SHARDED_SERVICE), "the controller and the sharded service fail: "),
    ],
)
def test_verdict_about_three_pieces(failing: tuple, verdict: str) -> None:
    assert compare_pieces(SHARDED_LAB, lambda piece: 7 if piece in failing else None).startswith(verdict)


@pytest.mark.ci
def test_class_is_graded_and_explained(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(settings, "collect", lambda grading: {"TestMinimalAgain": "4A", "TestOneJoin": "4B"})
    Path("test_own.py").write_text(ONE_JOIN)
    zipped(tmp_path / "ann.zip", with_package_imports(all_pieces("shardkv", "b"), "shardkv", "b"))
    folder(tmp_path / "ben", {**all_pieces(), **piece("shardkv", "shardkv", client=BAD_CLERK)})
    folder(tmp_path / "cem", {"raft.py": RAFT, **piece("shardkv", "")})
    options = "--out grades --with test_own.py --policy lab4 --seed 3 -n 1"
    assert main(["grade", "ann.zip", "ben", "cem", *options.split()]) == 0
    grades = grades_of(tmp_path / "grades")
    assert [grades[name]["score"] for name in ("ann", "ben")] == [20, 10]
    assert grades["cem"]["reason"].startswith("there is no controller")
    monkeypatch.setattr("labgrade.commands.which_half.TRIALS", 1)
    assert main(["explain", "grades", "ben", "--which-half"]) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith("TestOneJoin: the sharded service makes the difference")
